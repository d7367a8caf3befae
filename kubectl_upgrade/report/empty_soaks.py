"""Predicts which soaks of a plan will test no application. engine/loop/soak.py counts what they really test."""

from __future__ import annotations

from collections.abc import Sequence

from kubectl_upgrade.model.nodes import MovingPod
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.targets import stages_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.hooks import AfterUncordon
from kubectl_upgrade.steps.targets import Worker

_ENOUGH_CANARIES = 2


def empty_soaks(plan: Plan, pods: Maybe[tuple[MovingPod, ...]]) -> list[str]:
    """A sentence with the reason and the remedy for each such soak. Hops that repeat a soak share one."""
    lines = []
    for _, stage, targets in stages_of(plan):
        canaries = [target for target in targets if isinstance(target, Worker)]
        if not (canaries and stage.after and stage.after.soak_seconds):
            continue
        if why := _why_empty(stage, canaries, pods):
            lines.append(
                f"the soak of pool {canaries[0].pool.name} is likely to test no application, because {why}; "
                f"{_remedy(stage, canaries)}"
            )
    return list(dict.fromkeys(lines))


def _why_empty(stage: Stage, canaries: Sequence[Worker], pods: Maybe[tuple[MovingPod, ...]]) -> str:
    names = [canary.name for canary in canaries]
    if stage.steps_of(DrainNode) and len(names) < _ENOUGH_CANARIES:
        return f"the drain moves all applications off its only canary, {names[0]}"
    if isinstance(pods, Unknown):
        return ""
    if any(pod.node in names and pod.ready and pod.namespace != "kube-system" for pod in pods):
        return ""
    return f"no application pod is Ready on {some_of(names)}"


def _remedy(stage: Stage, canaries: Sequence[Worker]) -> str:
    if stage.steps_of(AfterUncordon):
        return "ignore this if your hook after-uncordon starts one there"
    # the last worker of a pool is never a canary
    if len(canaries) < _ENOUGH_CANARIES < len(canaries[0].pool.nodes):
        return "use two canaries: --canary 2, or `canary: 2` in a policy"
    return "a hook can start one there: docs/guides/hooks.md#put-an-application-on-a-canary"
