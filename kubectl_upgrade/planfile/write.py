"""Writes plan files: one line for each node and each step, and comments for the reviewer."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.documents.yaml import write_yaml
from kubectl_upgrade.model.inventory import ControlPlane, Pool
from kubectl_upgrade.model.machines import MachineDeployment
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.invariants.resolved_plan import KUBEADM
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.targets import staying_pools, targets_of_hop
from kubectl_upgrade.steps.base import Managed, Target, Worker
from kubectl_upgrade.steps.control_plane import ReplaceControlPlane, ReplaceStaticPods
from kubectl_upgrade.steps.drain import DrainNode, MarkNode, UncordonNode, UnmarkNode
from kubectl_upgrade.steps.emulation import EmulateVersion
from kubectl_upgrade.steps.etcd import BackupEtcd
from kubectl_upgrade.steps.kubeadm import KUBELETS_GRACE
from kubectl_upgrade.steps.kubelet import CleanKubeletFlags, KubeletViaEndpoint, KubeletViaOwnApiserver
from kubectl_upgrade.steps.maintenance import RebootNode
from kubectl_upgrade.steps.programs import InstallKubelet
from kubectl_upgrade.steps.released import MoveEtcd
from kubectl_upgrade.steps.renewal import ReconfigureNode, RenewCertificates
from kubectl_upgrade.steps.waits import WaitControlPlane

SCHEMA_URL = "https://raw.githubusercontent.com/kubectl-upgrade-cp/kubectl-upgrade-cp/main/schemas/plan.v1.schema.json"

HEADER = f"""\
# yaml-language-server: $schema={SCHEMA_URL}
#
# What `kubectl upgrade-cp apply` will do to this cluster: exactly the steps below, in this order, and nothing else.
# To review it:
#   kubectl upgrade-cp validate PLAN   is it sound and safe? prints its digest
#   kubectl upgrade-cp show PLAN       what each step runs on each node
# Under preflight stand the checks that found something; every other check passed.
# To run what was reviewed:
#   kubectl upgrade-cp apply PLAN --digest sha256:...
# You may edit it: `apply` refuses an edit that makes it unsafe. If the cluster has changed since, `apply` refuses it as
# well: plan again. It holds no dates and nothing about the machine where it was made, so git shows real changes only.
"""

_NAMED = 5
_HOUSEKEEPING = (MarkNode, UnmarkNode, UncordonNode, KubeletViaEndpoint, KubeletViaOwnApiserver)
# the first line of a hop, and of a stage, begins like this
_HOP, _STAGE = "- ", "  - "


def write(plan: Plan) -> str:
    """Return the text of the plan file. The same plan always gives the same text. It is valid in YAML 1.1 and 1.2."""
    fields = encode(plan, for_review=True)
    hops = write_yaml({"hops": fields.pop("hops")})
    return HEADER + "".join(f"{line}\n" for line in chain(write_yaml(fields), _explained(plan, hops)))


def _explained(plan: Plan, lines: Iterable[str]) -> Iterator[str]:
    """Put a comment before each hop and each stage."""
    comments = _comments(plan)
    for line in lines:
        if line.startswith((_HOP, _STAGE)):
            margin = line[: line.index("-")]
            yield from (f"{margin}# {comment}" for comment in next(comments).splitlines())
        yield line


def _comments(plan: Plan) -> Iterator[str]:
    for hop in plan.hops:
        yield hop_comment(hop, staying_pools(plan, hop)) if len(plan.hops) > 1 else ""
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
            yield stage_comment(stage, targets, upgrade=plan.purpose == "upgrade")


def hop_comment(hop: Hop, staying: tuple[Pool, ...]) -> str:
    """Name the pools that this hop does not upgrade. Empty when there are none."""
    if not staying:
        return ""
    pools = " and ".join(f"{pool.name} at {pool.kubelet}" for pool in staying)
    return (
        f"Only control planes and their kubelets go to {hop.to}. Pools that stay: {pools}. Kubelets may be three "
        "minors behind the API server, and each hop that a pool skips saves a drain."
    )


def stage_comment(stage: Stage, targets: tuple[Target, ...], *, upgrade: bool = True) -> str:
    """Say which nodes the stage upgrades, how many at once, what it does to them, and what follows."""
    lines = [f"{_who(stage, targets)}{_how_many(stage, targets)}: {'; '.join(_what(stage))}."]
    lines += _reasons(stage, upgrade=upgrade)
    pools = {target.pool for target in targets if isinstance(target, Worker)}
    left = [pool.programs for pool in pools if pool.programs is not None]
    if left and stage.steps_of(InstallKubelet):
        lines.append(f"The kubelets are there already: kubeadm, kubectl or the kubelet's package is at {min(left)}.")
    lines += _limits(stage)
    after = stage.after
    if after is not None and after.soak_seconds is not None:
        lines.append(f"Then it is watched for {after.soak_seconds} s before the next stage.")
    if after is not None and after.pause:
        lines.append("Then the run stops; `apply` again goes on.")
    return "\n".join(lines)


def _reasons(stage: Stage, *, upgrade: bool) -> list[str]:
    """Explain steps that do not speak for themselves."""
    lines = []
    on_control_planes = bool(stage.steps_of(WaitControlPlane))
    renews = on_control_planes and bool(stage.steps_of(ReconfigureNode, RenewCertificates))
    if renews or stage.steps_of(ReplaceControlPlane, ReplaceStaticPods):
        lines.append(
            "kubeadm writes the new files into a copy first. While they take the places of the old ones, no API server "
            "runs on this node for some seconds."
        )
        if stage.steps_of(*KUBEADM):
            lines[-1] += " `kubeadm upgrade` then finds them in place, and does the rest."
    if stage.steps_of(KubeletViaEndpoint):
        lines.append(
            "While kubeadm replaces a node's etcd and API server, its kubelet talks to the cluster's endpoint. "
            "Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three "
            "times as long."
        )
    if stage.steps_of(BackupEtcd) and upgrade:
        lines.append(
            "As long as these backups exist, `kubectl upgrade-cp rollback` can take this hop back. It keeps what was "
            "written since."
        )
    kubeadm = stage.steps_of(*KUBEADM)
    if any(step.apiserver_grace_seconds < KUBELETS_GRACE for step in kubeadm):
        lines.append(
            "An API server that is replaced closes its port and waits for its requests to end. Watches do not end, so "
            "that it would wait for 30 s, until the kubelet kills it. It is told again to stop apiserverGraceSeconds "
            "after it has closed its port."
        )
    if any(step.nudge_kubelet for step in kubeadm):
        lines.append(
            "A kubelet notices only after 10 to 15 s that the old static pod is gone, unless the pod's mirror in the "
            "API changes. nudgeKubelet sets an annotation on this mirror pod."
        )
    if stage.steps_of(CleanKubeletFlags):
        lines.append(
            "These nodes skip a minor whose kubeadm removes flags from kubeadm-flags.env. Newer kubelets do not start "
            f"with those flags: {CleanKubeletFlags.NAME} removes them instead."
        )
    if stage.steps_of(MoveEtcd):
        lines.append(
            "This hop needs a newer etcd first. The kubeadm that is installed already upgrades each member, by an "
            "image tag that is in its configuration only until this is done."
        )
    if stage.steps_of(EmulateVersion):
        lines.append(
            "Until the stage end-emulation, the new API servers offer only what that minor offers, and store nothing "
            "that it does not know. During that time the upgrade can be taken back without a loss."
        )
    return lines


def _limits(stage: Stage) -> list[str]:
    """Explain the stage's limits whose names do not say enough."""
    lines = []
    if any(step.when == "needed" for step in stage.steps_of(RebootNode)):
        lines.append(
            "Only nodes that need it are rebooted: for a new kernel, or if a program that all others use was replaced."
        )
    if stage.max_failures:
        lines.append(
            f"If more than {stage.max_failures} of them fail, no further one is begun. After any failure the run ends "
            "with exit 5. A failed node that is still cordoned or not Ready counts against maxUnavailable."
        )
    if any(step.on_timeout == "skip-node" for step in stage.steps_of(DrainNode)):
        lines.append(
            "A node that cannot be drained in time is uncordoned and skipped. The run ends with a list of them."
        )
    if stage.steps_ahead:
        lines.append(f"The next nodes do the steps up to {stage.steps_ahead[-1].name} meanwhile, and stay in service.")
    if stage.drain_limit_seconds is not None:
        lines.append(
            f"When the drains of one `apply` have taken {stage.drain_limit_seconds} s in all, no further one is begun."
        )
    if stage.window is not None:
        lines.append(f"Nodes are begun only in the hours {stage.window}, if they can be expected to be done by then.")
    return lines


def _who(stage: Stage, targets: tuple[Target, ...]) -> str:
    chosen = stage.targets
    if isinstance(chosen, PoolTargets):
        nodes = "1 node" if len(targets) == 1 else f"{len(targets)} nodes"
        return f"Pool {chosen.pool}, {nodes}"
    if chosen == "all":
        return f"All {len(targets)} nodes"
    if isinstance(chosen, str):
        return "The cluster" if chosen == "cluster" else _managed(chosen, targets)
    more = f" and {len(chosen) - _NAMED} more" if len(chosen) > _NAMED else ""
    return f"{', '.join(chosen[:_NAMED])}{more}"


def _managed(chosen: str, targets: tuple[Target, ...]) -> str:
    """Name the objects, and how many Machines their strategies replace at once."""
    entries = [target.entry for target in targets if isinstance(target, Managed)]
    told = [
        f"{entry.namespace}/{entry.name} ({entry.replicas} Machines, {_pace(entry)})"
        if isinstance(entry, MachineDeployment)
        else f"{entry.namespace}/{entry.name}"
        for entry in entries
    ]
    kind = "MachineDeployments" if chosen == "machineDeployments" else "Topologies of the Clusters"
    return f"{kind} {some_of(told, _NAMED)}" if told else kind


def _pace(entry: MachineDeployment) -> str:
    if entry.strategy == "OnDelete":
        return "OnDelete: replaced when somebody deletes them"
    return f"maxSurge {entry.max_surge}, maxUnavailable {entry.max_unavailable}"


def _how_many(stage: Stage, targets: tuple[Target, ...]) -> str:
    if len(targets) <= 1:
        return ""
    if stage.parallel:
        control_planes = sum(isinstance(target, ControlPlane) for target in targets)
        if control_planes == len(targets):
            return ", one at a time"
        if control_planes:
            return f", control planes one at a time, workers {stage.at_once or PARALLEL} at a time"
        return f", {stage.at_once} side by side" if stage.at_once else ", side by side"
    return f", at most {stage.max_unavailable} at once" if stage.max_unavailable else ", one at a time"


def _what(stage: Stage) -> list[str]:
    """Titles of the steps that change something; if there are none, titles of the waits."""
    steps = [planned.step for planned in stage.steps if not isinstance(planned.step, _HOUSEKEEPING)]
    said = [step.TITLE for step in steps if not step.WAITS] or [step.TITLE for step in steps]
    return list(dict.fromkeys(said))
