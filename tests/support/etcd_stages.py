"""The stages for a patch release of etcd, as earlier releases wrote them."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.planfile.plan import Plan, Stage, planned_steps
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.steps.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.etcd import PullEtcd
from kubectl_upgrade.steps.kubelet import KubeletViaEndpoint, KubeletViaOwnApiserver
from kubectl_upgrade.steps.released import MoveEtcd, PinEtcd, UnpinEtcd

FIRST = "  - stage: first-control-plane\n"


def with_etcd_stages(text: str, version: str, tag: str, nodes: Sequence[str]) -> str:
    """Add the stages to the first hop, before kubeadm runs. `version` is where that hop starts."""
    targets = f"[{', '.join(nodes)}]"
    stages = f"""\
  # {", ".join(nodes)}: pull etcd's image.
  - stage: prepare-etcd
    targets: {targets}
    parallel: true
    steps:
    - {{do: pull-etcd, with: {{version: {version}, tag: {tag}}}}}
  # The cluster: set etcd.local.imageTag.
  - stage: pin-etcd
    targets: cluster
    steps:
    - {{do: pin-etcd, with: {{tag: {tag}}}}}
  # {", ".join(nodes)}, one at a time: move etcd to the tag.
  - stage: etcd-members
    targets: {targets}
    steps:
    - {{do: mark-node}}
    - {{do: kubelet-via-endpoint}}
    - {{do: move-etcd, with: {{version: {version}, tag: {tag}}}}}
    - {{do: kubelet-via-own-apiserver}}
    - {{do: wait-control-plane, with: {{version: {version}, timeoutSeconds: 600}}}}
    - {{do: wait-etcd, with: {{members: {len(nodes)}, timeoutSeconds: 300}}}}
    - {{do: unmark-node}}
  # The cluster: put etcd.local.imageTag back.
  - stage: unpin-etcd
    targets: cluster
    steps:
    - {{do: unpin-etcd}}
"""
    before, found, after = text.partition(FIRST)
    if not found:
        raise ValueError("this plan has no first-control-plane")
    # together with the comment above that stage
    at = before.rindex("\n  - ") if "\n  - " in before else len(before)
    lines = before[at:].splitlines(keepends=True)
    own = next((i for i, line in enumerate(lines) if line.startswith("  #")), len(lines))
    head = before[:at] + "".join(lines[:own])
    return head + stages + "".join(lines[own:]) + found + after


def with_etcd_patch(plan: Plan) -> Plan:
    """Add the patch release that only several members need to a plan of one hop for a single control plane."""
    (hop,) = plan.hops
    # the default plan has the patch if the given plan pulls any
    pull = Stage(
        stage="prepare-etcd", targets=("cp1",), steps=planned_steps(PullEtcd(version=hop.from_, tag="3.6.0-0"))
    )
    (default,) = default_plan(replace(plan, hops=(replace(hop, stages=(pull, *hop.stages)),))).plan.hops
    stages = list(hop.stages)
    for stage, following in pairwise(default.stages):
        if stage.steps_of(PullEtcd, ReplaceEtcd):
            stages.insert([one.stage for one in stages].index(following.stage), stage)
    return replace(plan, hops=(replace(hop, stages=tuple(stages)),))


def with_move_etcd(plan: Plan) -> Plan:
    """Turn replace-etcd in a plan of one hop into pin-etcd, move-etcd and unpin-etcd."""
    (hop,) = plan.hops
    via_endpoint = any(stage.steps_of(KubeletViaEndpoint) for stage in hop.stages)
    stages: list[Stage] = []
    for stage in hop.stages:
        if not stage.steps_of(ReplaceEtcd):
            stages.append(stage)
            continue
        tag = stage.steps_of(ReplaceEtcd)[0].tag
        move = MoveEtcd(version=hop.from_, tag=tag)
        steps = (
            planned_steps(KubeletViaEndpoint(), move, KubeletViaOwnApiserver()) if via_endpoint else planned_steps(move)
        )
        mark, _, *rest = stage.steps
        stages += [
            Stage(stage="pin-etcd", targets="cluster", steps=planned_steps(PinEtcd(tag=tag))),
            replace(stage, steps=(mark, *steps, *rest)),
            Stage(stage="unpin-etcd", targets="cluster", steps=planned_steps(UnpinEtcd())),
        ]
    return replace(plan, hops=(replace(hop, stages=tuple(stages)),))
