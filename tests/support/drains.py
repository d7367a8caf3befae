"""Small simulated clusters with workloads and PodDisruptionBudgets."""

from typing import Any

from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options, PoolOptions
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, REPLICA_SETS, Location
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import Json
from tests.support.operator import Operator
from tests.support.sample_facts import waivers

TO = Version.parse("v1.35.4")
WAIVED = waivers("disruption-budgets", "unmanaged-pods")


def options(pool_options: PoolOptions | None = None, **changes: Any) -> Options:
    standard: dict[str, Any] = {"waivers": WAIVED, "availability_probe": False}
    return Options(pool_options=pool_options or PoolOptions(), **(standard | {"drain_seconds": 60} | changes))


def small(workers: int = 3) -> Operator:
    return Operator(sample(control_planes=1, workers=workers))


def add_workload(model: ModelCluster, app: str, *nodes: str) -> list[Json]:
    """Add a workload with one pod on each of these nodes."""
    labels = {"k8s-app": app}
    made = objects.workload("ReplicaSet", app, "shop", f"example.org/{app}:1", labels=labels, replicas=len(nodes))
    owner = model.store.add(REPLICA_SETS, made)
    return [model.workloads.start(owner, node, at_once=True) for node in nodes]


def add_budget(model: ModelCluster, app: str, most: int, name: str = "") -> None:
    """Add a disruption budget for that workload."""
    made = objects.budget(name or app, "shop", labels={"k8s-app": app}, max_unavailable=most)
    model.store.add(BUDGETS, made)


def delete_budget(model: ModelCluster, name: str) -> None:
    at = Location(BUDGETS, "shop", name)
    model.store.delete(at, model.store.get(at)["metadata"]["uid"])


def notes(operator: Operator) -> str:
    return "\n".join(event.line for event in operator.events if isinstance(event, Note))


def upgraded_workers(operator: Operator) -> set[str]:
    """Workers with the new kubelet."""
    return {n.name for n in operator.model.nodes.values() if not n.control_plane and n.kubelet.version == TO}
