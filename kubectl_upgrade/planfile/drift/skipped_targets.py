"""The workers and MachineDeployments that a plan can no longer upgrade. The run skips them."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.targets import Managed


@dataclass(frozen=True, slots=True)
class Skipped:
    """A worker or a MachineDeployment that the run skips, and why."""

    name: str
    why: str


def skipped_workers(
    plan: Plan, nodes: dict[str, NodeObject], changed: frozenset[str], owned: Collection[str]
) -> Iterator[Skipped]:
    """List the workers that this plan can no longer upgrade. `owned`: names of Nodes that belong to a Machine."""
    for pool in plan.pools:
        for worker in pool.nodes:
            node = nodes.get(worker.name)
            if node is None:
                yield Skipped(worker.name, "has left the cluster")
            elif worker.name in owned:
                yield Skipped(worker.name, "belongs to a Machine, whose controller replaces it")
            elif node.windows:
                yield Skipped(worker.name, "runs Windows")
            elif node.uid != worker.uid:
                yield Skipped(worker.name, "was replaced since the plan was made")
            elif node.internal_ip != worker.address:
                yield Skipped(
                    worker.name, f"changed its address from {worker.address} to {node.internal_ip or 'no address'}"
                )
            elif node.kubelet > plan.highest:
                yield Skipped(worker.name, f"is now at {node.kubelet}, which is newer than the target version")
            elif node.kubelet != pool.kubelet and worker.name not in changed:
                yield Skipped(worker.name, f"is at {node.kubelet} now, and was at {pool.kubelet} in the plan")


_ITSELF = "its own spec or annotation"


def managed_skipped(plan: Plan, facts: Facts, changed: frozenset[str]) -> Iterator[tuple[str, str]]:
    """List the objects that this plan can no longer upgrade, with reasons. Unreadable objects are not listed.

    `changed`: the targets that the run has started to upgrade. During a rollout, an object may temporarily have
    no Machine with a Node, and is then missing from the facts. Its step detects whether it was really deleted.
    """
    if facts.machines.unread:
        return
    current: dict[tuple[str, str, str], tuple[str, Version | None, str]] = {
        ("MachineDeployment", deployment.namespace, deployment.name): (
            deployment.uid,
            deployment.version,
            deployment.paused,
        )
        for deployment in facts.machines.deployments
    }
    current |= {
        ("Cluster", cluster.namespace, cluster.name): (cluster.uid, cluster.topology, _ITSELF if cluster.paused else "")
        for cluster in facts.machines.topologies
    }
    for kind, entries in (("MachineDeployment", plan.machine_deployments), ("Cluster", plan.cluster_topologies)):
        for entry in entries:
            now = current.get((kind, entry.namespace, entry.name))
            why = _why_skipped(plan, entry, now, changed)
            if why:
                yield Managed.of(entry).name, why


def _why_skipped(
    plan: Plan,
    entry: MachineDeployment | ClusterTopology,
    now: tuple[str, Version | None, str] | None,
    changed: frozenset[str],
) -> str:
    """Why the plan can no longer upgrade this object; empty if it can.

    `now`: the object's uid, its version, and what pauses it; None if it is missing from the facts.
    """
    started = Managed.of(entry).name in changed
    if isinstance(entry, MachineDeployment) and entry.topology:
        clusters = (cluster for cluster in plan.cluster_topologies if Managed.of(cluster).name in changed)
        started = any(
            (cluster.namespace, f"Cluster/{cluster.name}") == (entry.namespace, entry.owner) for cluster in clusters
        )
    if now is None:
        return "" if started else "has left the cluster"
    uid, version, paused = now
    if uid != entry.uid:
        return "was replaced since the plan was made"
    if version is None:
        return "no longer has a version"
    if version > plan.cluster.to:
        return f"is now at {version}, which is newer than the target version"
    if version != entry.version and not started:
        return f"is at {version} now, and was at {entry.version} in the plan"
    return f"is paused by {paused}" if paused and not started else ""
