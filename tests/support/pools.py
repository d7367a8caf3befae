"""Divide the workers of a simulated cluster into pools."""

from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster

# the minors that most clusters run and upgrade to
NOW, NEXT = "v1.36.3", "v1.37.3"
# MachineDeployments as KubeOne makes them, beside a worker that is upgraded in place
POOLS = tuple(
    MachineDeployment(
        namespace="kube-system",
        name=f"prod-pool{number}",
        uid=f"00000000-0000-4000-9000-{number:012d}",
        api="cluster.k8s.io/v1alpha1",
        replicas=2 * number,
        version=Version.parse(NOW),
        strategy="RollingUpdate",
    )
    for number in (1, 2)
)


def with_pools(model: ModelCluster) -> ModelCluster:
    for entry in POOLS:
        model.machines.add_deployment(entry)
    return model
