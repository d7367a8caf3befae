"""The sections of a report about applications: their outages, and their pods on nodes that were not drained."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kubectl_upgrade.model.run.downtime import DOWN, DownWorkload
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import duration, natural_sort_key, some_of, visible

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.history import JournalState


@dataclass(frozen=True, slots=True)
class ChangedPod:
    """A pod on a node that was not drained."""

    name: str
    node: str
    how: str
    """`restarted`, `replaced` or `removed`"""


@dataclass(frozen=True, slots=True)
class UndrainedNodes:
    """The nodes whose kubelet was upgraded without a drain, and whose pods were compared."""

    nodes: list[str]
    pods: list[ChangedPod]


def undrained_nodes(past: JournalState) -> UndrainedNodes | None:
    """Return the nodes that were upgraded without a drain, and their changed pods; None if there are no such nodes.

    A node that was drained in another stage is included only if some of its pods have changed.
    """
    drained = {step.target for step in map(StepId.parse, filter(_is_drain, past.steps_begun))}
    stages = [(TargetId.parse(subject).target, pods) for subject, pods in past.changed_pods.items()]
    stages = [(node, pods) for node, pods in stages if pods or node not in drained]
    changed = [ChangedPod(name, node, how) for node, pods in stages for name, how in sorted(pods.items())]
    return UndrainedNodes(sorted({node for node, _ in stages}, key=natural_sort_key), changed) if stages else None


def application_sections(
    downtime: Sequence[DownWorkload] | None, undrained: UndrainedNodes | None
) -> dict[str, list[str]]:
    """Lines under their headings, for a report."""
    down = [f"{workload.kind} {workload}: {_periods(workload)}" for workload in downtime or ()]
    sections = {DOWN: down, **undrained_section(undrained)}
    return {heading: [*map(visible, lines)] for heading, lines in sections.items() if lines}


def undrained_section(undrained: UndrainedNodes | None) -> dict[str, list[str]]:
    """A heading with its lines, or nothing."""
    if undrained is None:
        return {}
    lines = [f"Pod {pod.name} on {pod.node} was {pod.how}" for pod in undrained.pods]
    return {
        f"Kubelet replaced without a drain ({some_of(undrained.nodes)})": lines or ["no pod was restarted or replaced"]
    }


def _is_drain(step_id: str) -> bool:
    return step_id.endswith(f"/{DrainNode.NAME}")


def _periods(workload: DownWorkload) -> str:
    return some_of([f"{duration(period.seconds)} from {period.since:%H:%M:%S} UTC" for period in workload.periods])
