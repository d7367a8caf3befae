"""Breaks the sample application shop/web, and repairs it as its owner would."""

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, PODS, Location

_NAMESPACE, _NAME = "shop", "web"


def block_drains(cluster: ModelCluster) -> None:
    """Add a PodDisruptionBudget that allows no eviction."""
    if cluster.store.find(BUDGETS, _NAME, _NAMESPACE) is None:
        cluster.store.add(BUDGETS, objects.budget(_NAME, _NAMESPACE, labels={"k8s-app": _NAME}, max_unavailable=0))


def crash_new_pods(cluster: ModelCluster) -> None:
    """Let every pod that starts from now on crash-loop."""
    cluster.workloads.crashing[_NAME] = min(node.kubelet.version for node in cluster.nodes.values())


def repair_workload(cluster: ModelCluster) -> list[str]:
    """Undo both faults, and return what was done."""
    done = []
    if budget := cluster.store.find(BUDGETS, _NAME, _NAMESPACE):
        cluster.store.delete(Location(BUDGETS, _NAMESPACE, _NAME), budget["metadata"]["uid"])
        done.append(f"deleted the PodDisruptionBudget {_NAMESPACE}/{_NAME}")
    if cluster.workloads.crashing.pop(_NAME, None):
        for pod in list(cluster.store.within(PODS, _NAMESPACE)):
            if not objects.is_ready(pod):
                cluster.workloads.end(pod)
        done.append(f"repaired the Deployment {_NAMESPACE}/{_NAME}")
    return done
