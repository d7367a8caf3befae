"""The Events that controllers record about a Node. They outlive the Node."""

from kubectl_upgrade.simulation.cluster import NOT_READY_AFTER, ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.api_paths import EVENTS

# a Node that a plan found NotReady has been so since before the simulation's time 0
_EARLIEST_SECONDS = -86_400


def record_node_event(cluster: ModelCluster, name: str, reason: str, timestamp: str = "") -> None:
    """Add an Event, by default at the current time. Those of objects without a namespace are in `default`."""
    event = {"type": "Normal", "reason": reason, "lastTimestamp": timestamp or cluster.timestamp(cluster.now)}
    metadata = {"name": f"{name}.{reason}", "namespace": "default"}
    cluster.store.add(EVENTS, {"metadata": metadata, "involvedObject": {"kind": "Node", "name": name}, **event})


def record_removal(cluster: ModelCluster, node: Node) -> None:
    """Add what the node controller has recorded by the time that it sees a Node's deletion."""
    if since := not_ready_since(cluster, node):
        record_node_event(cluster, node.name, "NodeNotReady", since)
    record_node_event(cluster, node.name, "RemovingNode")


def not_ready_since(cluster: ModelCluster, node: Node) -> str:
    """When the node controller marked the Node as NotReady; empty if it is Ready."""
    if node.heartbeat_lost is None or cluster.ready(node):
        return ""
    return cluster.timestamp(max(node.heartbeat_lost + NOT_READY_AFTER, _EARLIEST_SECONDS))
