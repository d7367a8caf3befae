"""Adds the steps that test whether a changed node can still start a pod.

`try-pod` starts a test pod after a node's change. `take-pod-baseline` does so before the first change of the run, so
that a node is not blamed for what has never worked.
"""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage, planned_steps
from kubectl_upgrade.planner.order.base import on_all_nodes
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine
from kubectl_upgrade.steps.maintenance.renewal import RenewCertificates
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.software.binaries import FetchPackages
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod
from kubectl_upgrade.steps.waits import WaitNode

_TEST = planned_steps(TryPod())


def with_pod_test(
    hops: tuple[Hop, ...], nodes: int, tested_control_planes: frozenset[str], *, only_control_planes: bool
) -> tuple[Hop, ...]:
    """Add the test to every stage that needs it, and the baseline to the first hop. `nodes` is the cluster's size."""
    tested = tuple(
        replace(hop, stages=tuple(_with_test(stage, tested_control_planes, nodes) for stage in hop.stages))
        for hop in hops
    )
    # A cluster without workers needs the baseline even without a test if it is drained: its pods must start again.
    drains_without_workers = only_control_planes and any(hop.steps_of(DrainNode) for hop in hops)
    if tested == hops and not drains_without_workers:
        return hops
    on_control_planes = tests_control_planes(tested)
    baseline = planned_steps(TakePodBaseline(control_planes=on_control_planes))
    first, *others = tested
    return (replace(first, stages=_with_baseline(first.stages, baseline, nodes)), *others)


def tests_control_planes(hops: tuple[Hop, ...]) -> bool:
    """Whether a stage has try-pod for nodes that it lists by name, as the stages of control planes do."""
    return any(isinstance(stage.targets, tuple) and stage.steps_of(TryPod) for hop in hops for stage in hop.stages)


def _with_test(stage: Stage, control_planes: frozenset[str], nodes: int) -> Stage:
    """Add try-pod to a stage that finishes the change of workers, or of these control planes."""
    kinds = [type(entry.step) for entry in stage.steps]
    is_tested = isinstance(stage.targets, tuple) and control_planes.issuperset(stage.targets)
    if is_tested and stage.steps_of(WaitNode, WaitMachine, RenewCertificates):
        # The evicted pods of an only node have nowhere else to go, so the test must not delay them.
        index = kinds.index(UncordonNode if UncordonNode in kinds and nodes > 1 else UnmarkNode)
        return replace(stage, steps=(*stage.steps[:index], *_TEST, *stage.steps[index:]))
    if not stage.works_on_pool or not stage.steps_of(WaitNode, WaitMachine):
        return stage
    # Test a worker before it is uncordoned. Without a drain, test it as soon as it is Ready.
    index = kinds.index(UncordonNode) if UncordonNode in kinds else kinds.index(WaitNode) + 1
    return replace(stage, steps=(*stage.steps[:index], *_TEST, *stage.steps[index:]))


def _with_baseline(stages: tuple[Stage, ...], baseline: tuple[PlannedStep, ...], nodes: int) -> tuple[Stage, ...]:
    """Add the baseline to the last stage that prepares all nodes, or as a first stage if there is none."""
    preparing = [stage for stage in stages if stage.is_non_disruptive and _prepares_all(stage, nodes)]
    if not preparing:
        own = on_all_nodes("pod-baseline", nodes, baseline)
        return (own, *stages)
    return tuple(
        replace(stage, steps=(*stage.steps, *baseline)) if stage is preparing[-1] else stage for stage in stages
    )


def _prepares_all(stage: Stage, nodes: int) -> bool:
    """Whether the stage runs on all nodes. Without workers, the download stage lists them by name instead of `all`."""
    lists_all = isinstance(stage.targets, tuple) and len(stage.targets) == nodes
    return stage.targets == "all" or (lists_all and bool(stage.steps_of(FetchPackages)))
