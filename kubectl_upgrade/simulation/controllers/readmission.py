"""Simulates how a starting kubelet admits its pods again, and fails those that it would not accept now."""

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.selectors import matches_labels
from kubectl_upgrade.world import Json

# Minor version → its first fixed patch. Earlier kubelets may mistake a container's exited predecessor for the running
# container (kubernetes/kubernetes#135485).
_FINDS_RUNNING_CONTAINER = {34: 7, 35: 4}


def readmit_pods(cluster: ModelCluster, node: Node) -> None:
    """Fail the running pods that the node's new kubelet process rejects, and let their controllers replace them.

    Node pressure, devices and nodeSelector are simulated. Node affinity, taints and capacity are not.
    """
    if node.name not in cluster.nodes:
        return  # it has left the cluster
    node_object = cluster.node_object(node)
    for pod in list(cluster.store.pods_on(node.name)):
        metadata = pod["metadata"]
        is_static = "kubernetes.io/config.mirror" in metadata.get("annotations", {})
        if is_static or "deletionTimestamp" in metadata or pod["status"].get("phase") != "Running":
            continue
        if reason := _rejection(pod, node_object, node.kubelet.version):
            pod["status"] = {"phase": "Failed", "reason": reason}
            cluster.store.touch(pod)
            owner = cluster.workloads.controller(pod)
            if owner and owner["kind"] == "ReplicaSet":
                cluster.workloads.start(owner)
            elif owner:
                cluster.workloads.end(pod)  # other controllers delete a failed pod before they replace it


def _rejection(pod: Json, node: Json, kubelet: Version) -> str:
    """The reason with which the kubelet fails this pod; empty if it admits it."""
    spec = pod["spec"]
    conditions = node.get("status", {}).get("conditions", ())
    pressures = {one["type"] for one in conditions if one["status"] == "True" and one["type"].endswith("Pressure")}
    if any(container.get("resources") for container in spec["containers"]):
        pressures.discard("MemoryPressure")
    if pressures and not spec.get("priorityClassName", "").startswith("system-"):
        return "Evicted"
    if _lacks_device(pod, kubelet):
        return "UnexpectedAdmissionError"
    return "" if matches_labels(node, spec.get("nodeSelector", {})) else "NodeAffinity"


def _lacks_device(pod: Json, kubelet: Version) -> bool:
    """Whether a container with a device is rejected because the kubelet does not recognize it as running.

    No device plugin has registered yet, so only a container that is known to run keeps its device.
    """
    fixed = _FINDS_RUNNING_CONTAINER.get(kubelet.minor)
    is_fixed = kubelet.minor > max(_FINDS_RUNNING_CONTAINER) or (fixed is not None and kubelet.patch >= fixed)
    for containers, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        for container, status in zip(pod["spec"].get(containers, ()), pod["status"].get(statuses, ()), strict=False):
            is_known = "running" in status.get("state", {}) and (is_fixed or not status.get("restartCount"))
            if not is_known and any("/" in name for name in container.get("resources", {}).get("limits", ())):
                return True
    return False


def gpu_access_fact(cluster: ModelCluster, node: Node) -> list[str]:
    """Simulates gpu-access.sh: one line for each pod that gets its GPUs from NVIDIA's hook, and not through CDI."""
    return [
        f"revocable {pod['metadata']['uid']}"
        for pod in cluster.store.pods_on(node.name)
        if pod["spec"].get("runtimeClassName") != "nvidia-cdi"
        and any("nvidia.com/gpu" in one.get("resources", {}).get("limits", ()) for one in pod["spec"]["containers"])
    ]
