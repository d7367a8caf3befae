"""Simulates kube-scheduler for a pod whose node affinity names one node, such as the test pod."""

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.sandboxes import in_sandbox
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import NODES, PODS
from kubectl_upgrade.world import Json

_RETRY_SECONDS = 1.0
# the node lifecycle controller sets this taint, which the simulated Node objects lack
_NOT_READY = {"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}


def schedule_pinned(cluster: ModelCluster, pod: Json) -> None:
    """Bind the pod if the node passes the plugins TaintToleration and NodeResourcesFit. Otherwise try again later."""
    if not cluster.store.holds(PODS, pod):
        return
    required = pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    (name,) = required["nodeSelectorTerms"][0]["matchFields"][0]["values"]
    if not cluster.workloads.has_scheduler:
        pod["status"] = {"phase": "Pending"}
        cluster.later(_RETRY_SECONDS, lambda: schedule_pinned(cluster, pod))
    elif reason := _rejection(cluster, name, pod["spec"].get("tolerations", [])):
        objects.set_unschedulable(pod, f"0/{len(cluster.nodes)} nodes are available: 1 {reason}.")
        cluster.later(_RETRY_SECONDS, lambda: schedule_pinned(cluster, pod))
    else:
        cluster.store.bind(pod, name)
        in_sandbox(cluster, pod, lambda: _start(pod, cluster.nodes[name].pull_error))


def _start(pod: Json, pull_error: str) -> None:
    if pull_error and pod["spec"]["containers"][0].get("imagePullPolicy") == "Always":
        objects.set_pull_failed(pod, pull_error)
    else:
        objects.set_running(pod, running=True)


def _rejection(cluster: ModelCluster, name: str, tolerations: list[Json]) -> str:
    """Why the scheduler cannot place a pod with these tolerations on the node; empty if it can."""
    obj = cluster.store.find(NODES, name)
    if obj is None:
        return "node(s) didn't match Pod's node affinity/selector"
    node = cluster.nodes[name]
    taints = list(obj["spec"].get("taints", ()))
    if not cluster.ready(node):
        taints.append(_NOT_READY)
    for taint in taints:
        if taint["effect"] != "PreferNoSchedule" and not any(
            _tolerates(toleration, taint) for toleration in tolerations
        ):
            return "node(s) had untolerated taint(s)"
    return "Too many pods" if len(cluster.store.pods_on(name)) >= node.max_pods else ""


def _tolerates(toleration: Json, taint: Json) -> bool:
    """Only the operator Exists is simulated."""
    return all(toleration.get(field, taint[field]) == taint[field] for field in ("key", "effect"))
