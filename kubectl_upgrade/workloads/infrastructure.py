"""Reads Nodes, their devices and drivers, and APIServices as replicas, so that they are compared like pods."""

from typing import NamedTuple

from kubectl_upgrade.facts.raw_objects import condition_of
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RUN_LABEL
from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CONDITION,
    CSI_DRIVER,
    DEVICE,
    DRA_DRIVER,
    NODE,
    Replica,
    Workload,
)
from kubectl_upgrade.workloads.replicas import reason_and_message, transition_time
from kubectl_upgrade.world import Json

# the conditions from which the node lifecycle controller derives NoSchedule taints
_CONDITIONS = frozenset({"DiskPressure", "MemoryPressure", "PIDPressure", "NetworkUnavailable"})


class NodeHealth(NamedTuple):
    """What the health gate reads from a Node."""

    name: str
    uid: str
    instances: tuple[Replica, ...]
    cordoned: bool
    cordoned_by: str
    labelled_by: str


def node_health(raw: Json) -> NodeHealth:
    """A Node with its conditions and devices."""
    metadata, status = raw["metadata"], raw.get("status", {})
    name = metadata["name"]
    conditions: list[Json] = status.get("conditions") or []
    condition = condition_of(raw, "Ready")
    ready = condition.get("status") == "True"
    reason = "" if ready else reason_and_message(condition) or "its kubelet has not reported a status"
    # extended resources have a domain. Only their presence counts, because some amounts follow the node's load
    offered = (key for key, amount in (status.get("allocatable") or {}).items() if amount != "0")
    devices = (key for key in offered if "/" in key or key.startswith("hugepages-"))
    cordoned = raw.get("spec", {}).get("unschedulable")
    return NodeHealth(
        name=name,
        uid=metadata["uid"],
        instances=(
            Replica(Workload(NODE, name), name, ready, reason, failed_at=0 if ready else transition_time(condition)),
            *(Replica(Workload(DEVICE, device), name, ready=True) for device in devices),
            *(_pressure(name, condition) for condition in conditions if condition["type"] in _CONDITIONS),
        ),
        cordoned=bool(cordoned),
        cordoned_by=(metadata.get("annotations") or {}).get(CORDON_ANNOTATION, "") if cordoned else "",
        labelled_by=(metadata.get("labels") or {}).get(RUN_LABEL, ""),
    )


def _pressure(node: str, condition: Json) -> Replica:
    """A condition such as DiskPressure, as a replica that is Ready unless the condition is true."""
    reason = (reason_and_message(condition) or "True") if condition["status"] == "True" else ""
    failed_at = transition_time(condition) if reason else 0
    return Replica(Workload(CONDITION, condition["type"]), node, not reason, reason, failed_at=failed_at)


def csi_drivers(csi_node: Json) -> tuple[Replica, ...]:
    """The drivers that are registered in a CSINode."""
    name, drivers = csi_node["metadata"]["name"], csi_node.get("spec", {}).get("drivers") or []
    return tuple(Replica(Workload(CSI_DRIVER, driver["name"]), name, ready=True) for driver in drivers)


def dra_driver(resource_slice: Json) -> Replica | None:
    """The driver of a ResourceSlice, as a replica on its node. None if it has no devices of a particular node."""
    spec = resource_slice["spec"]
    is_local = spec.get("devices") and spec.get("nodeName")
    return Replica(Workload(DRA_DRIVER, spec["driver"]), spec["nodeName"], ready=True) if is_local else None


def api_service(raw: Json) -> Replica | None:
    """An APIService as a replica. None for an API that kube-apiserver serves itself, which is always Available."""
    if not raw.get("spec", {}).get("service"):
        return None
    workload, available = Workload(API_SERVICE, raw["metadata"]["name"]), condition_of(raw, "Available")
    return Replica(workload, node="", ready=available.get("status") == "True", reason=reason_and_message(available))
