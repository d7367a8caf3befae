"""Adds the test pod to a plan: its baseline before the first change, and the test after workers were changed."""

from __future__ import annotations

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, Stage, planned
from kubectl_upgrade.planner.base_order import at_once
from kubectl_upgrade.steps.draining.drain import UncordonNode
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.steps.pod_test import TakePodBaseline, TryPod
from kubectl_upgrade.steps.waits import WaitNode

_BASELINE = planned(TakePodBaseline())
_TEST = planned(TryPod(every_worker=True, final=True))


def with_pod_test(hops: tuple[Hop, ...], nodes: int) -> tuple[Hop, ...]:
    """Test pods in every stage that restarts the kubelets or machines of a pool. `nodes`: how many the cluster has."""
    tested = tuple(replace(hop, stages=tuple(map(_tested, hop.stages))) for hop in hops)
    if tested == hops:
        return hops
    return (replace(tested[0], stages=_with_baseline(tested[0].stages, nodes)), *tested[1:])


def _tested(stage: Stage) -> Stage:
    """Add try-pod before uncordon-node. Without a drain, it follows the wait for the node."""
    kinds = [type(entry.step) for entry in stage.steps]
    if not stage.works_on_pool or not stage.steps_of(WaitNode, WaitMachine):
        return stage
    index = kinds.index(UncordonNode) if UncordonNode in kinds else kinds.index(WaitNode) + 1
    return replace(stage, steps=(*stage.steps[:index], *_TEST, *stage.steps[index:]))


def _with_baseline(stages: tuple[Stage, ...], nodes: int) -> tuple[Stage, ...]:
    """Add the baseline to the last stage that prepares all nodes, or as a first stage if there is none."""
    preparing = [stage for stage in stages if stage.targets == "all" and stage.is_harmless]
    if not preparing:
        own = Stage(stage="pod-baseline", targets="all", parallel=True, at_once=at_once(nodes), steps=_BASELINE)
        return (own, *stages)
    return tuple(
        replace(stage, steps=(*stage.steps, *_BASELINE)) if stage is preparing[-1] else stage for stage in stages
    )
