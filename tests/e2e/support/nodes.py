"""What the Node objects of a cluster report."""

from tests.lab.lab import NODES


def kubelet_version(node):
    return node["status"]["nodeInfo"]["kubeletVersion"]


def kubelet_versions(lab):
    """The kubelet version of each node, by its name."""
    return {node["metadata"]["name"]: kubelet_version(node) for node in lab.api.get(NODES)["items"]}


def node_states(lab):
    """For each node: its kubelet version, the status of its Ready condition, and whether it is cordoned."""
    states = {}
    for node in lab.api.get(NODES)["items"]:
        ready = next(one["status"] for one in node["status"]["conditions"] if one["type"] == "Ready")
        states[node["metadata"]["name"]] = (kubelet_version(node), ready, node["spec"].get("unschedulable", False))
    return states
