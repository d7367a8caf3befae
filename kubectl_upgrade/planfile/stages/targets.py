"""Resolves the targets of a stage: which nodes or objects it upgrades."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kubectl_upgrade.model.plan.inventory import Pool
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment, needs_rollout
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.planfile.plan import Hop, Plan, PlannedStep, PoolTargets, Stage
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.targets import Managed, NodeTarget, Target, WholeCluster, Worker

# targets whose nodes are replaced by controllers in the cluster
MANAGED = frozenset({"machineDeployments", "clusterTopologies"})


class StageTarget(NamedTuple):
    """A target in a stage. The journal writes it as `v1.35.4/workers/w1`."""

    hop: Hop
    stage: Stage
    target: Target

    def __str__(self) -> str:
        return str(TargetId(str(self.hop.to), self.stage.stage, self.target.name))

    def id_of(self, planned: PlannedStep) -> StepId:
        """The id of a step of the stage, on this target."""
        return StepId(str(self.hop.to), self.stage.stage, self.target.name, planned.name)


def stage_targets(plan: Plan) -> Iterator[StageTarget]:
    """Every target of every stage, in the order in which they start."""
    return (StageTarget(hop, stage, target) for hop, stage, targets in stages_of(plan) for target in targets)


def stages_of(plan: Plan) -> Iterator[tuple[Hop, Stage, tuple[Target, ...]]]:
    """Every stage with its targets."""
    for hop in plan.hops:
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
            yield hop, stage, targets


def last_changes(plan: Plan) -> frozenset[str]:
    """For each node that the plan changes, the `hop/stage/target` after which it is done."""
    names = {node.name for node in node_targets(plan)}
    last = {visit.target.name: visit for visit in stage_targets(plan) if visit.stage.changes_targets}
    return frozenset(str(visit) for name, visit in last.items() if name in names)


def node_targets(plan: Plan) -> tuple[NodeTarget, ...]:
    """Every node of the plan: control planes, then workers pool by pool."""
    return (*plan.control_planes, *(Worker(node, pool) for pool in plan.pools for node in pool.nodes))


def kubelet_versions(plan: Plan) -> dict[str, Version]:
    """The version of each node's kubelet when the plan was made, and the oldest one of each MachineDeployment."""
    kubelets = {node.name: node.versions.kubelet for node in plan.control_planes}
    kubelets |= {node.name: pool.kubelet for pool in plan.pools for node in pool.nodes}
    return kubelets | {Managed.of(entry).name: entry.oldest for entry in plan.machine_deployments}


def nodes_with(plan: Plan, *kinds: type[Step]) -> set[str]:
    """The names of the targets that run a step of these classes."""
    return {target.name for _, stage, targets in stages_of(plan) if stage.steps_of(*kinds) for target in targets}


def targets_of(plan: Plan, hop: Hop, stage: Stage) -> tuple[Target, ...]:
    """The stage's targets in the order in which they start."""
    return targets_of_hop(plan, hop)[hop.stages.index(stage)]


def targets_of_hop(plan: Plan, hop: Hop) -> tuple[tuple[Target, ...], ...]:
    """The targets of each stage of the hop.

    `all` means the control planes, then the workers. A stage for a pool gets the nodes that earlier stages of the hop
    have not taken from that pool. Unknown names are ignored here, because an invariant rejects such a plan.
    """
    pools = {pool.name: tuple(Worker(node, pool) for node in pool.nodes) for pool in plan.pools}
    everyone = node_targets(plan)
    by_name: dict[str, Target] = {target.name: target for target in everyone}
    taken = dict.fromkeys(pools, 0)
    stages: list[tuple[Target, ...]] = []
    for stage in hop.stages:
        chosen = stage.targets
        if isinstance(chosen, PoolTargets):
            start = taken.get(chosen.pool, 0)
            nodes = pools.get(chosen.pool, ())[start:][: chosen.count]
            taken[chosen.pool] = start + len(nodes)
            stages.append(nodes)
        elif isinstance(chosen, tuple):
            stages.append(tuple(by_name[name] for name in chosen if name in by_name))
        elif chosen in MANAGED:
            stages.append(_managed(plan, hop, chosen))
        else:
            stages.append(everyone if chosen == "all" else (WholeCluster(chosen),))
    return tuple(stages)


def nodes_at_once(stage: Stage, targets: Sequence[Target]) -> int:
    """How many of the stage's targets may be out of service at the same time."""
    if not all(isinstance(target, Worker) for target in targets):
        return 1
    pool = targets[0].pool if isinstance(targets[0], Worker) else None
    size = len(pool.nodes) if pool and isinstance(stage.targets, PoolTargets) else len(targets)
    return stage.most_unavailable(size)


def _managed(plan: Plan, hop: Hop, chosen: str) -> tuple[Managed, ...]:
    """The MachineDeployments or Clusters that are older than the hop's version.

    MachineDeployments of a topology are left out, because they get their version from their Cluster.
    """
    entries: tuple[MachineDeployment | ClusterTopology, ...] = plan.cluster_topologies
    if chosen == "machineDeployments":
        entries = tuple(entry for entry in plan.machine_deployments if not entry.topology)
    return tuple(Managed.of(entry) for entry in entries if needs_rollout(entry, hop.to))


def rolled_out(plan: Plan, hop: Hop) -> tuple[MachineDeployment, ...]:
    """MachineDeployments whose Machines are replaced in this hop, also because of a new version of their Cluster."""
    moved = {
        target.entry
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True)
        if stage.targets in MANAGED
        for target in targets
        if isinstance(target, Managed)
    }
    clusters = {(entry.namespace, f"Cluster/{entry.name}") for entry in moved if isinstance(entry, ClusterTopology)}
    return tuple(
        entry
        for entry in plan.machine_deployments
        if entry in moved or (entry.topology and (entry.namespace, entry.owner) in clusters)
    )


def _moved(plan: Plan, hop: Hop) -> frozenset[str]:
    """Names of nodes that get a new kubelet in this hop."""
    return frozenset(
        target.name
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True)
        if any("kubelet" in planned.step.CHANGES for planned in stage.steps)
        for target in targets
    )


def upgraded_undrained(plan: Plan) -> tuple[str, ...]:
    """The nodes that `--no-drain` applies to. One whose kubelet the user has put behind a drain does not count."""
    waived = plan.undrained
    if not waived:
        return ()
    names = (
        target.name for _, stage, targets in stages_of(plan) if stage.changes_kubelet_undrained for target in targets
    )
    return tuple(dict.fromkeys(name for name in names if name in waived))


def staying_pools(plan: Plan, hop: Hop) -> tuple[Pool, ...]:
    """Pools of which no node gets a new kubelet in this hop, as they were when the plan was made."""
    moved = _moved(plan, hop)
    return tuple(pool for pool in plan.pools if not any(node.name in moved for node in pool.nodes))


def awaiting_deletion(plan: Plan) -> tuple[str, ...]:
    """MachineDeployments that get a new version, but keep their Machines until somebody deletes them."""
    updated = dict.fromkeys(entry for hop in plan.hops for entry in rolled_out(plan, hop))
    return tuple(Managed.of(entry).name for entry in updated if entry.strategy == "OnDelete" and entry.replicas)


def left_behind(plan: Plan) -> tuple[str, ...]:
    """Nodes and MachineDeployments whose kubelets the plan does not upgrade to its target. Empty for maintenance."""
    if plan.is_maintenance:
        return ()
    last = [hop for hop in plan.hops if hop.to == plan.cluster.to]
    reached = {name for hop in last for name in _moved(plan, hop)}
    reached |= {Managed.of(entry).name for hop in last for entry in rolled_out(plan, hop)}
    kubelets = kubelet_versions(plan)
    return tuple(name for name, kubelet in kubelets.items() if kubelet != plan.cluster.to and name not in reached)
