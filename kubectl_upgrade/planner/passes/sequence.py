"""The passes that complete every plan: an upgrade, a rollback, a maintenance, and the default plan of a review."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import targets_of_hop
from kubectl_upgrade.planner.passes.clean_up import with_clean_up
from kubectl_upgrade.planner.passes.connection_hold import with_connection_hold
from kubectl_upgrade.planner.passes.hooks import with_hooks
from kubectl_upgrade.planner.passes.repository_key import with_key_refresh
from kubectl_upgrade.planner.passes.staged_control_planes import with_staged_control_planes
from kubectl_upgrade.planner.passes.try_pod import with_pod_test
from kubectl_upgrade.planner.passes.uploads import with_uploads
from kubectl_upgrade.planner.passes.windows import with_window
from kubectl_upgrade.steps.targets import Worker


@dataclass(frozen=True, slots=True, kw_only=True)
class PassInputs:
    """What the passes cannot read from the plan. The defaults are those of the default plan."""

    nodes: int
    """how many Linux nodes the cluster has"""
    only_control_planes: bool
    applications_on_control_planes: bool
    stages_control_planes: bool = False
    """the drain of a control plane node takes a workload down"""
    key_line: str | None = None
    """the minor version whose repository has the refreshed signing key, if a node needs it"""
    downloads: str = ""
    """the digest of the directory to upload, if any"""
    hooks: Mapping[str, str] = field(default_factory=dict)
    """name of each hook → hash of its file"""
    window: Window | None = None


def complete_plan(plan: Plan, inputs: PassInputs) -> Plan:
    """Run all passes in order. Each sees the stages and steps that the earlier ones have added."""
    hops = with_staged_control_planes(plan.hops) if inputs.stages_control_planes else plan.hops
    # pods that keep running under a new minor version would hide that no new one can start
    tested = plan.undrained
    if inputs.applications_on_control_planes:
        tested = frozenset(node.name for node in plan.control_planes)
    hops = with_pod_test(hops, inputs.nodes, tested, only_control_planes=inputs.only_control_planes)
    hops = with_key_refresh(hops, inputs.key_line, inputs.nodes)
    hops = with_uploads(hops, inputs.downloads, inputs.nodes)
    hops = with_hooks(hops, inputs.hooks)
    hops = with_clean_up(hops)
    hops = tuple(_without_idle_limits(plan, hop) for hop in hops)
    hops = with_window(hops, inputs.window, plan.control_planes)
    return with_connection_hold(replace(plan, hops=hops))


def _without_idle_limits(plan: Plan, hop: Hop) -> Hop:
    """Remove workersInParallel and workersAtOnce from the stages that have no workers."""
    stages = list(hop.stages)
    for index, targets in enumerate(targets_of_hop(plan, hop)):
        if not any(isinstance(target, Worker) for target in targets):
            stages[index] = replace(stages[index], workers_in_parallel=False, workers_at_once=None)
    return replace(hop, stages=tuple(stages))
