"""Simulates the sandbox that a kubelet creates for a new pod. That fails while the node's pod network is broken."""

from collections.abc import Callable
from hashlib import sha256

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import EVENTS, PODS
from kubectl_upgrade.world import Json

# the kubelet's backoff after a failed pod sync
_RETRY_SECONDS = 10.0
_REASON = "FailedCreatePodSandBox"


def in_sandbox(cluster: ModelCluster, pod: Json, start_containers: Callable[[], None]) -> None:
    """Start the containers of a scheduled pod as soon as it has a sandbox, unless the pod is deleted first."""
    if not cluster.store.holds(PODS, pod) or "deletionTimestamp" in pod["metadata"]:
        return
    error = cluster.nodes[pod["spec"]["nodeName"]].pod_network_faults.get("pod")
    if error is None or pod["spec"].get("hostNetwork"):
        start_containers()
        return
    objects.set_running(pod, running=False)
    _warn(cluster, pod, f"Failed to create pod sandbox: {_runtime_error(cluster, pod, error)}")
    cluster.later(_RETRY_SECONDS, lambda: in_sandbox(cluster, pod, start_containers))


def _runtime_error(cluster: ModelCluster, pod: Json, error: str) -> str:
    """CRI-O puts a long preamble before the error of the CNI plugin."""
    if not cluster.nodes[pod["spec"]["nodeName"]].runtime.startswith("cri-o"):
        return error
    name, namespace, uid = (pod["metadata"][key] for key in ("name", "namespace", "uid"))
    sandbox = f"k8s_{name}_{namespace}_{uid}_0({sha256(uid.encode()).hexdigest()})"
    return (
        f"rpc error: code = Unknown desc = failed to create pod network sandbox {sandbox}: "
        f'error adding pod {namespace}_{name} to CNI network "k8s-pod-network": {error}'
    )


def _warn(cluster: ModelCluster, pod: Json, message: str) -> None:
    about = {"kind": "Pod", **{key: pod["metadata"][key] for key in ("name", "namespace", "uid")}}
    metadata = {"name": f"{about['name']}.{about['uid']}", "namespace": about["namespace"]}
    existing = cluster.store.find(EVENTS, metadata["name"], metadata["namespace"])
    if existing is None or existing["message"] != message:
        event = {"type": "Warning", "reason": _REASON, "message": message, "involvedObject": about}
        cluster.store.add(EVENTS, {"apiVersion": "v1", "kind": "Event", "metadata": metadata, **event})
        cluster.store.touch(pod)
