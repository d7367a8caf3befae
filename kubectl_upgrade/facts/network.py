"""Reads whether the pods of the CNI plugin, kube-proxy and CoreDNS are Ready."""

import asyncio
from collections.abc import Sequence

from kubectl_upgrade.facts.add_ons import DAEMON_SETS, DNS_LABEL, is_network_plugin
from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.read import UNFINISHED, controller, match_labels
from kubectl_upgrade.facts.raw_objects import is_ready, namespaced_name
from kubectl_upgrade.facts.shapes import ReplicaShape
from kubectl_upgrade.model.cluster.network import NetworkDaemon, PodNetwork
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.world import Cluster, Json


async def read_pod_network(cluster: Cluster, nodes: Sequence[NodeObject]) -> Maybe[PodNetwork]:
    """Read the state of the network's DaemonSets and of CoreDNS on the Linux nodes.

    A healthy cluster takes two short lists: a DaemonSet's pods are read only if its status lacks one.
    """
    linux = [node.name for node in nodes if not node.windows]
    return await unless_forbidden(_read(cluster, linux), "list daemonsets.apps or pods in all namespaces")


async def _read(cluster: Cluster, nodes: Sequence[str]) -> PodNetwork:
    daemon_sets, dns = await asyncio.gather(
        cluster.list_mapped(DAEMON_SETS, _if_network), _pods(cluster, "kube-system", DNS_LABEL)
    )
    return PodNetwork(
        daemons=tuple([await _daemon(cluster, daemon_set, nodes) for daemon_set in daemon_sets]),
        dns_pods=len(dns),
        unready_dns=tuple(_fault(pod) for pod in dns if not is_ready(pod)),
    )


def _if_network(daemon_set: Json) -> Json | None:
    """The DaemonSet if it runs kube-proxy or a CNI plugin on any Linux node; otherwise None."""
    selector = daemon_set["spec"].get("template", {}).get("spec", {}).get("nodeSelector") or {}
    if selector.get("kubernetes.io/os") == "windows":
        return None
    is_used = daemon_set.get("status", {}).get("desiredNumberScheduled")
    return daemon_set if is_used and (_is_proxy(daemon_set) or is_network_plugin(daemon_set)) else None


def _is_proxy(daemon_set: Json) -> bool:
    return (daemon_set["metadata"]["namespace"], daemon_set["metadata"]["name"]) == ("kube-system", "kube-proxy")


async def _daemon(cluster: Cluster, daemon_set: Json, nodes: Sequence[str]) -> NetworkDaemon:
    namespace, name, status = daemon_set["metadata"]["namespace"], daemon_set["metadata"]["name"], daemon_set["status"]
    desired = status["desiredNumberScheduled"]
    unready: dict[str, str] = {}
    if status.get("numberReady", 0) < desired:
        listed = await _pods(cluster, namespace, match_labels(daemon_set["spec"]["selector"]))
        own = (pod for pod in listed if (controller(pod) or {}).get("name") == name)
        # during a rollout with maxSurge, a node has two pods, and a Ready one counts
        by_node = {pod["spec"].get("nodeName"): pod for pod in sorted(own, key=is_ready)}
        for node in nodes:
            if node in by_node and not is_ready(by_node[node]):
                unready[node] = _fault(by_node[node])
            elif node not in by_node and desired >= len(nodes):
                unready[node] = f"the pod of {namespace}/{name} is missing"
    return NetworkDaemon(
        namespace=namespace, name=name, is_proxy=_is_proxy(daemon_set), desired=desired, unready=unready
    )


async def _pods(cluster: Cluster, namespace: str, labels: str) -> Sequence[Json]:
    def unless_deleted(pod: Json) -> Json | None:
        return None if pod["metadata"].get("deletionTimestamp") else pod

    path = f"/api/v1/namespaces/{namespace}/pods"
    return await cluster.list_mapped(path, unless_deleted, shape=ReplicaShape, labels=labels, fields=UNFINISHED)


def _fault(pod: Json) -> str:
    """Say that the pod is not Ready, with its status much as `kubectl get pods` shows it."""
    status = pod.get("status", {})
    containers = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    reasons = (container.get("state", {}).get("waiting", {}).get("reason") for container in containers)
    return visible(
        f"{namespaced_name(pod)} is not Ready ({next(filter(None, reasons), status.get('phase', 'Pending'))})"
    )
