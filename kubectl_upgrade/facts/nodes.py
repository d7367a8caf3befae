"""Reads Nodes from the API."""

import re
from collections.abc import Sequence

from kubectl_upgrade.facts.raw_objects import annotations_of, condition_of, is_ready, labels_of
from kubectl_upgrade.facts.shapes import NodeHealthShape, NodeShape
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.cluster.placement import Taint
from kubectl_upgrade.model.errors import NotFoundError, PreflightError
from kubectl_upgrade.model.versions import Version, parse_version
from kubectl_upgrade.text.parse_errors import parse_failure
from kubectl_upgrade.world import Cluster, Json, KnownNodes, Machine

# kubeadm's constants.LabelNodeRoleControlPlane
CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"
_PATH = "/api/v1/nodes"
_PRESSURES = ("DiskPressure", "MemoryPressure", "PIDPressure")
_KEEP_AWAY = frozenset({"NoSchedule", "NoExecute"})
# labels, taints and annotations with which virtual-kubelet, Liqo and KWOK mark their virtual Nodes
_VIRTUAL = re.compile(r"virtual-kubelet\.io/.*|liqo\.io/type|kwok\.x-k8s\.io/node")


def known_nodes(nodes: Sequence[NodeObject]) -> KnownNodes:
    """The machines of these Nodes."""
    roles = {
        Machine(node.name, node.internal_ip): node.control_plane
        for node in nodes
        if node.internal_ip and not node.windows
    }
    return KnownNodes(
        tuple(machine for machine in roles if roles[machine]), tuple(machine for machine in roles if not roles[machine])
    )


async def read_nodes(cluster: Cluster, labels: str = "") -> tuple[NodeObject, ...]:
    """All Nodes with a machine behind them, sorted by name. Raises PreflightError if a control plane has no kubelet
    version.
    """
    return (await read_nodes_apart(cluster, labels))[0]


async def read_nodes_apart(cluster: Cluster, labels: str = "") -> tuple[tuple[NodeObject, ...], tuple[str, ...]]:
    """Like read_nodes, but also return the names of virtual nodes, which have no real kubelet."""
    listed = await cluster.list_mapped(_PATH, _real_or_name, shape=NodeShape, labels=labels)
    real = [node for node in listed if isinstance(node, NodeObject)]
    virtual = [name for name in listed if isinstance(name, str)]
    return tuple(sorted(real, key=lambda node: node.name)), tuple(sorted(virtual))


async def read_node(cluster: Cluster, name: str) -> NodeObject | None:
    """One Node by its name, None if there is none. Raises PreflightError like read_nodes."""
    try:
        return _reported(await cluster.get(f"{_PATH}/{name}"))
    except NotFoundError:
        return None


async def read_disk_pressure(cluster: Cluster) -> dict[str, bool]:
    """For each Node, whether it has the condition DiskPressure."""
    return dict(await cluster.list_mapped(_PATH, _disk_pressure, shape=NodeHealthShape))


def _disk_pressure(raw: Json) -> tuple[str, bool]:
    return raw["metadata"]["name"], condition_of(raw, "DiskPressure").get("status") == "True"


def _real_or_name(raw: Json) -> NodeObject | str:
    return str(raw["metadata"]["name"]) if _is_virtual(raw) else _reported(raw)


def _is_virtual(raw: Json) -> bool:
    labels = labels_of(raw)
    if CONTROL_PLANE_LABEL in labels:
        return False
    taints = (taint.get("key", "") for taint in raw.get("spec", {}).get("taints") or [])
    if labels.get("type") == "virtual-kubelet" or any(
        map(_VIRTUAL.fullmatch, (*labels, *annotations_of(raw), *taints))
    ):
        return True
    return parse_version(raw.get("status", {}).get("nodeInfo", {}).get("kubeletVersion", "")) is None


def _reported(raw: Json) -> NodeObject:
    try:
        return node_object(raw)
    except (KeyError, ValueError) as error:
        raise PreflightError(
            f"reading the Nodes: {raw['metadata']['name']} has no valid kubelet version: {parse_failure(error)}",
            "start its kubelet; delete the Node only if no machine belongs to it",
        ) from error


def node_object(raw: Json) -> NodeObject:
    """The fields of a Node that this tool needs. Raises ValueError or KeyError if it has no valid kubelet version."""
    metadata, status = raw["metadata"], raw.get("status", {})
    labels = metadata.get("labels") or {}
    info = status.get("nodeInfo", {})
    return NodeObject(
        name=metadata["name"],
        uid=metadata["uid"],
        internal_ip=_address(status, "InternalIP"),
        labels=labels,
        annotations=metadata.get("annotations") or {},
        control_plane=CONTROL_PLANE_LABEL in labels,
        ready=is_ready(raw),
        cordoned=bool(raw.get("spec", {}).get("unschedulable")),
        kubelet=Version.parse(info["kubeletVersion"]),
        boot_id=info.get("bootID", ""),
        runtime=info.get("containerRuntimeVersion", ""),
        kernel=info.get("kernelVersion", ""),
        architecture=info.get("architecture", ""),
        pressures=tuple(kind for kind in _PRESSURES if condition_of(raw, kind).get("status") == "True"),
        provider_id=raw.get("spec", {}).get("providerID", ""),
        taints=tuple(
            Taint(taint["key"], taint["effect"], taint.get("value", ""))
            for taint in raw.get("spec", {}).get("taints") or []
            if taint.get("effect") in _KEEP_AWAY
        ),
    )


def _address(status: Json, kind: str) -> str:
    return next((a["address"] for a in status.get("addresses") or [] if a["type"] == kind), "")
