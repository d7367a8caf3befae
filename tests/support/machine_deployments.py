"""Simulated clusters whose workers belong to MachineDeployments."""

from typing import Any

from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.machines.managed_object import path
from tests.support.machine_controllers import ExtendedMachines

UID = "00000000-0000-4000-9000-{:012d}"
START = Version.parse("v1.34.4")
TO = "v1.35.4"
TOPOLOGY = ClusterTopology(
    namespace="prod", name="prod", uid=UID.format(1), api="cluster.x-k8s.io/v1beta2", version=START
)


def pool(name: str = "pool1", **changes: Any) -> MachineDeployment:
    standard: dict[str, Any] = {
        "namespace": "kube-system",
        "uid": UID.format(sum(map(ord, name))),
        "api": "cluster.k8s.io/v1alpha1",
        "replicas": 2,
        "version": START,
        "strategy": "RollingUpdate",
    }
    return MachineDeployment(name=name, **(standard | changes))


def capi(name: str = "md-0", **changes: Any) -> MachineDeployment:
    return pool(name, **({"namespace": "prod", "api": "cluster.x-k8s.io/v1beta2", "owner": "Cluster/prod"} | changes))


def cluster(
    *entries: MachineDeployment | ClusterTopology, control_planes: int = 1, workers: int = 0, version: str = "v1.34.4"
) -> ModelCluster:
    model = sample(control_planes, workers, version)
    model.machines = ExtendedMachines(model)
    for entry in entries:
        if isinstance(entry, ClusterTopology):
            model.machines.add_topology(entry)
        else:
            model.machines.add_deployment(entry)
    return model


def kubelets(model: ModelCluster) -> dict[str, str]:
    return {name: str(node.kubelet.reported) for name, node in model.nodes.items()}


def objects(model: ModelCluster, api: str = "cluster.k8s.io/v1alpha1", kind: str = "machinedeployments") -> list[Any]:
    return list(model.store.within(f"/apis/{api}/{kind}"))


def nodes_of(model: ModelCluster, entry: MachineDeployment) -> list[str]:
    return [name for name in model.nodes if name.startswith(entry.name)]


async def patch_spec(model: ModelCluster, entry: MachineDeployment, **spec: Any) -> None:
    """Patch it through the API, so that its controller reacts."""
    await simulated_world(model).cluster.patch(path(entry), {"spec": spec})


def reported(plan: Plan, result: str, check: str = "machine-") -> list[str]:
    """The messages with this result, of the checks whose name starts with `check`."""
    return [one.message for one in plan.preflight if one.result == result and one.check.startswith(check)]
