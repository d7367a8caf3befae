"""Adds the status that objects have in the API. It is derived from nodes and pods."""

from collections.abc import Callable
from typing import cast

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import update_revision
from kubectl_upgrade.simulation.controllers.node_events import not_ready_since
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    BUDGETS,
    DAEMON_SETS,
    DEPLOYMENTS,
    JOBS,
    MACHINE_APIS,
    NODES,
    PODS,
    STATEFUL_SETS,
)
from kubectl_upgrade.simulation.resources.selectors import matches_labels
from kubectl_upgrade.simulation.resources.store import copy_json
from kubectl_upgrade.world import Json


def copy_with_status(cluster: ModelCluster, collection: str, obj: Json) -> Json:
    """Return a copy of a stored object with its status, as a client gets it."""
    return cast("Json", copy_json(with_status(cluster, collection, obj)))


def with_status(cluster: ModelCluster, collection: str, obj: Json) -> Json:
    """The same without the copy, which is most of the cost of a long list."""
    status = _STATUS.get(collection)
    if collection == PODS and _is_on_silent_node(cluster, obj):
        status = _pod_of_silent_node
    return obj if status is None else {**obj, "status": status(cluster, obj)}


def disruptions_allowed(cluster: ModelCluster, obj: Json) -> int:
    """How many pods a PodDisruptionBudget allows to evict now."""
    return int(_budget(cluster, obj)["disruptionsAllowed"])


def _node(cluster: ModelCluster, obj: Json) -> Json:
    node = cluster.nodes[obj["metadata"]["name"]]
    ready = cluster.ready(node)
    pressures = {condition["type"]: condition for condition in obj.get("status", {}).get("conditions", ())}
    return {
        **obj.get("status", {}),
        "addresses": [
            {"type": "InternalIP", "address": node.address},
            {"type": "Hostname", "address": node.name},
        ],
        "conditions": [
            pressures.get(kind) or {"type": kind, "status": "False" if ready else "Unknown"}
            for kind in ("MemoryPressure", "DiskPressure", "PIDPressure")
        ]
        + [{"type": "Ready", "status": "True"} if ready else _not_ready(cluster, node)],
        "allocatable": {"pods": str(node.max_pods), **obj.get("status", {}).get("allocatable", {})},
        "nodeInfo": {
            "architecture": "amd64",
            "bootID": node.kubelet.reported_boot_id,
            "containerRuntimeVersion": node.runtime,
            "kernelVersion": node.kernel,
            "kubeProxyVersion": "",
            "kubeletVersion": str(node.kubelet.reported),
            "machineID": node.machine_id,
            "operatingSystem": "linux",
            "osImage": "Debian GNU/Linux 12 (bookworm)",
            "systemUUID": node.machine_id,
        },
    }


def _not_ready(cluster: ModelCluster, node: Node) -> Json:
    return {"type": "Ready", "status": "Unknown", "lastTransitionTime": not_ready_since(cluster, node)}


def _is_on_silent_node(cluster: ModelCluster, pod: Json) -> bool:
    node = cluster.nodes.get(pod["spec"].get("nodeName", ""))
    return node is not None and not cluster.ready(node)


def _pod_of_silent_node(_: ModelCluster, pod: Json) -> Json:
    """The node controller marks all pods of such a node as not Ready."""
    return {**copy_json(pod["status"]), "conditions": [{"type": "Ready", "status": "False"}]}


def _pods_of(cluster: ModelCluster, obj: Json) -> list[Json]:
    chosen = obj["spec"]["selector"]["matchLabels"]
    space = obj["metadata"]["namespace"]
    return [pod for pod in cluster.store.within(PODS, space) if matches_labels(pod, chosen)]


def _selected_nodes(cluster: ModelCluster, daemon_set: Json) -> int:
    selector = daemon_set["spec"]["template"]["spec"].get("nodeSelector")
    if not selector:
        return len(cluster.nodes)
    return sum(matches_labels(node, selector) for node in cluster.store.within(NODES))


def _daemon_set(cluster: ModelCluster, obj: Json) -> Json:
    pods = _pods_of(cluster, obj)
    image = obj["spec"]["template"]["spec"]["containers"][0]["image"]
    updated = sum(pod["spec"]["containers"][0]["image"] == image for pod in pods)
    available = sum(map(objects.is_ready, pods))
    return {
        "observedGeneration": obj["status"]["observedGeneration"],
        "desiredNumberScheduled": _selected_nodes(cluster, obj),
        "currentNumberScheduled": len(pods),
        "updatedNumberScheduled": updated,
        "numberAvailable": available,
        "numberReady": available,
        "numberMisscheduled": 0,
    }


def _is_stranded(cluster: ModelCluster, pod: Json) -> bool:
    """A deleted pod on a dead node never disappears, but that does not hold up the rollout of its Deployment."""
    node = cluster.nodes.get(pod["spec"].get("nodeName", ""))
    return "deletionTimestamp" in pod["metadata"] and node is not None and not node.up


def _deployment(cluster: ModelCluster, obj: Json) -> Json:
    pods = [pod for pod in _pods_of(cluster, obj) if not _is_stranded(cluster, pod)]
    template = objects.revision(obj["spec"]["template"])
    available = sum(map(objects.is_ready, pods))
    return {
        "observedGeneration": obj["status"]["observedGeneration"],
        "replicas": len(pods),
        "updatedReplicas": sum(objects.revision(pod) == template for pod in pods),
        "readyReplicas": available,
        "conditions": copy_json(obj["status"].get("conditions", [])),
        "availableReplicas": available,
    }


def _stateful_set(_: ModelCluster, obj: Json) -> Json:
    return {**obj["status"], "updateRevision": update_revision(obj)}


def _job(cluster: ModelCluster, obj: Json) -> Json:
    pods = _pods_of(cluster, obj) if "selector" in obj["spec"] else []
    active = [pod for pod in pods if pod["status"]["phase"] in {"Pending", "Running"}]
    return {
        **copy_json(obj.get("status", {})),
        "active": sum("deletionTimestamp" not in pod["metadata"] for pod in active),
    }


def _budget(cluster: ModelCluster, obj: Json) -> Json:
    pods = [pod for pod in _pods_of(cluster, obj) if "deletionTimestamp" not in pod["metadata"]]
    healthy = sum(map(objects.is_ready, pods))
    spec = obj["spec"]
    # unlike a ReplicaSet, a StatefulSet lacks a pod for a while after an eviction
    owners = cluster.store.within(STATEFUL_SETS, obj["metadata"]["namespace"])
    chosen = [owner for owner in owners if matches_labels(owner["spec"]["template"], spec["selector"]["matchLabels"])]
    expected = sum(owner["spec"]["replicas"] for owner in chosen) or len(pods)
    desired = spec["minAvailable"] if "minAvailable" in spec else expected - int(spec["maxUnavailable"])
    return {
        "currentHealthy": healthy,
        "desiredHealthy": max(desired, 0),
        "disruptionsAllowed": max(healthy - desired, 0),
        "expectedPods": expected,
    }


def _machine_deployment(cluster: ModelCluster, obj: Json) -> Json:
    return cluster.machines.status(obj)


_STATUS: dict[str, Callable[[ModelCluster, Json], Json]] = {
    NODES: _node,
    DAEMON_SETS: _daemon_set,
    DEPLOYMENTS: _deployment,
    STATEFUL_SETS: _stateful_set,
    JOBS: _job,
    BUDGETS: _budget,
    **{f"/apis/{api}/machinedeployments": _machine_deployment for api in MACHINE_APIS},
}
