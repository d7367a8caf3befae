"""Adds the test pod to a plan: its baseline before the first change, and the test after nodes were changed."""

from __future__ import annotations

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.base_order import at_once
from kubectl_upgrade.steps.binaries import FetchPackages
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.traits import changes_kubelet
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod
from kubectl_upgrade.steps.waits import WaitNode

_TEST = planned_steps(TryPod(every_worker=True, final=True))
_CONTROL_PLANE_TEST = planned_steps(TryPod(every_worker=True, control_planes=True))


def with_pod_test(
    hops: tuple[Hop, ...], nodes: int, undrained: frozenset[str], *, only_control_planes: bool
) -> tuple[Hop, ...]:
    """Test pods in every stage that restarts the kubelets or machines of a pool. `nodes`: how many the cluster has.

    A cluster with `only_control_planes` gets the baseline if they are drained, because their pods must start again.
    Control planes that are `undrained` are tested too, because their running pods would hide that no new one starts.
    """
    tested = tuple(replace(hop, stages=tuple(_tested(stage, undrained) for stage in hop.stages)) for hop in hops)
    if tested == hops and not (only_control_planes and any(hop.steps_of(DrainNode) for hop in hops)):
        return hops
    on_control_planes = any(step.control_planes for hop in tested for step in hop.steps_of(TryPod))
    baseline = planned_steps(TakePodBaseline(required=True, control_planes=on_control_planes))
    return (replace(tested[0], stages=_with_baseline(tested[0].stages, baseline, nodes)), *tested[1:])


def _tested(stage: Stage, undrained: frozenset[str]) -> Stage:
    """Add try-pod before uncordon-node. Without a drain, it follows the wait for the node, or ends a control plane."""
    kinds = [type(entry.step) for entry in stage.steps]
    if isinstance(stage.targets, tuple) and undrained.issuperset(stage.targets) and stage.has(changes_kubelet):
        index = kinds.index(UnmarkNode)
        return replace(stage, steps=(*stage.steps[:index], *_CONTROL_PLANE_TEST, *stage.steps[index:]))
    if not stage.works_on_pool or not stage.steps_of(WaitNode, WaitMachine):
        return stage
    index = kinds.index(UncordonNode) if UncordonNode in kinds else kinds.index(WaitNode) + 1
    return replace(stage, steps=(*stage.steps[:index], *_TEST, *stage.steps[index:]))


def _with_baseline(stages: tuple[Stage, ...], baseline: tuple[PlannedStep, ...], nodes: int) -> tuple[Stage, ...]:
    """Add the baseline to the last stage that prepares all nodes, or as a first stage if there is none."""
    preparing = [stage for stage in stages if stage.is_non_disruptive and _prepares_all(stage, nodes)]
    if not preparing:
        own = Stage(stage="pod-baseline", targets="all", parallel=True, at_once=at_once(nodes), steps=baseline)
        return (own, *stages)
    return tuple(
        replace(stage, steps=(*stage.steps, *baseline)) if stage is preparing[-1] else stage for stage in stages
    )


def _prepares_all(stage: Stage, nodes: int) -> bool:
    """Without workers, the stage that downloads packages lists the control planes."""
    lists_all = isinstance(stage.targets, tuple) and len(stage.targets) == nodes
    return stage.targets == "all" or (lists_all and bool(stage.steps_of(FetchPackages)))
