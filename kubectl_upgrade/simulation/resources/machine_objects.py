"""The simulated objects of Cluster API and machine-controller. A parameter named `of` is a MachineDeployment."""

import json
from collections.abc import Iterator

from kubectl_upgrade.model.cluster.machines import MACHINE_CONTROLLER
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.resources.api_paths import CONTROL_PLANE_API
from kubectl_upgrade.simulation.resources.store import copy_json
from kubectl_upgrade.world import Json


def cluster_object(entry: ClusterTopology) -> Json:
    """A Cluster with a topology."""
    return {
        "apiVersion": entry.api,
        "kind": "Cluster",
        "metadata": {"name": entry.name, "namespace": entry.namespace, "uid": entry.uid, "generation": 1},
        "spec": {
            "topology": {"classRef": {"name": "small"}, "version": str(entry.version), "workers": {}},
            "controlPlaneRef": {
                "apiGroup": CONTROL_PLANE_API.partition("/")[0],
                "kind": "ExternalControlPlane",
                "name": entry.name,
            },
        },
        "status": {"observedGeneration": 1, "conditions": []},
    }


def deployment_object(entry: MachineDeployment) -> Json:
    """A MachineDeployment. machine-controller writes versions without the `v`."""
    rolling = {"maxSurge": _number(entry.max_surge), "maxUnavailable": _number(entry.max_unavailable)}
    strategy = {"type": entry.strategy, "rollingUpdate": rolling}
    of_machine_controller = entry.api == MACHINE_CONTROLLER
    name = entry.owner.partition("/")[2]
    spec: Json = {
        "replicas": entry.replicas,
        "selector": {"matchLabels": {"set": entry.name}},
        **(
            {"strategy": strategy}
            if of_machine_controller
            else {"rollout": {"strategy": strategy}, "clusterName": name}
        ),
        "template": {
            "metadata": {"labels": {"set": entry.name}},
            "spec": {"versions": {"kubelet": entry.version.bare}}
            if of_machine_controller
            else {"version": str(entry.version), "clusterName": name},
        },
    }
    owners = [_reference("Cluster", name, "", controller=False)] if name else []
    labels = (
        {"topology.cluster.x-k8s.io/owned": "", "topology.cluster.x-k8s.io/deployment-name": entry.name}
        if entry.topology
        else {}
    )
    return {
        "apiVersion": entry.api,
        "kind": "MachineDeployment",
        "metadata": {
            "name": entry.name,
            "namespace": entry.namespace,
            "uid": entry.uid,
            "generation": 1,
            "labels": labels,
            "annotations": {},
            "ownerReferences": owners,
        },
        "spec": spec,
        "status": {"observedGeneration": 1, "conditions": []},
    }


def machine_set_object(of: Json) -> Json:
    """The MachineSet for a MachineDeployment's current template."""
    return _made(of, "MachineSet", _set_name(of), {"template": copy_json(of["spec"]["template"])}, of)


def _set_name(of: Json) -> str:
    name = of["metadata"]["name"]
    return f"{name}-{identity.digest(name, json.dumps(of['spec']['template']['spec'], sort_keys=True))[:8]}"


def is_up_to_date(machine: Json, of: Json) -> bool:
    """Whether a Machine was created from the current template."""
    return bool(machine["metadata"]["ownerReferences"][0]["name"] == _set_name(of))


def control_plane_object(entry: ClusterTopology) -> Json:
    """The object that represents a control plane without Machines."""
    return {
        "apiVersion": CONTROL_PLANE_API,
        "kind": "ExternalControlPlane",
        "metadata": {"name": entry.name, "namespace": entry.namespace},
        "spec": {"version": str(entry.version)},
        "status": {"externalManagedControlPlane": True},
    }


def not_deferred(entries: list[Json]) -> Iterator[str]:
    """The names of the entries in a topology that get its version."""
    for entry in entries:
        annotations = entry.get("metadata", {}).get("annotations", {})
        if "topology.cluster.x-k8s.io/hold-upgrade-sequence" in annotations:
            return
        if "topology.cluster.x-k8s.io/defer-upgrade" not in annotations:
            yield entry["name"]


def machine_object(of: Json, owner: Json, name: str) -> Json:
    """A Machine that has not booted yet."""
    made = _made(of, "Machine", name, copy_json(of["spec"]["template"]["spec"]), owner)
    made["status"] = {"conditions": []}
    return made


def version_of(api: str, spec: Json) -> str:
    """The version in the specification of a Machine."""
    return str(spec["versions"]["kubelet"] if api == MACHINE_CONTROLLER else spec["version"])


def strategy_of(of: Json) -> str:
    """The rollout strategy: OnDelete or RollingUpdate."""
    return str((of["spec"].get("rollout") or of["spec"])["strategy"]["type"])


def set_condition(obj: Json, kind: str, status: str, reason: str, message: str) -> None:
    """Set a condition, and replace an earlier one of the same type."""
    others = [condition for condition in obj["status"]["conditions"] if condition["type"] != kind]
    obj["status"]["conditions"] = [*others, {"type": kind, "status": status, "reason": reason, "message": message}]


def set_node(obj: Json, node: Json) -> None:
    """Record that a Machine's Node has joined. Cluster API v1beta2 stores only the Node's name."""
    uid = {"uid": node["metadata"]["uid"]} if obj["apiVersion"] == MACHINE_CONTROLLER else {}
    obj["status"]["nodeRef"] = {"name": node["metadata"]["name"], **uid}
    obj["spec"]["providerID"] = node["spec"]["providerID"]
    obj["status"]["conditions"] = []
    set_condition(obj, "Ready", "True", "Ready", "")


def mark_node(node: Json, owner: Json) -> None:
    """Set the label or annotations by which the controllers know their Nodes."""
    metadata = owner["metadata"]
    if owner["apiVersion"] == MACHINE_CONTROLLER:
        node["metadata"]["labels"]["machine-controller/owned-by"] = metadata["uid"]
        return
    node["metadata"]["annotations"] |= {
        "cluster.x-k8s.io/machine": metadata["name"],
        "cluster.x-k8s.io/cluster-namespace": metadata["namespace"],
        "cluster.x-k8s.io/owner-kind": "MachineSet",
        "cluster.x-k8s.io/owner-name": metadata["ownerReferences"][0]["name"],
    }


def _made(of: Json, kind: str, name: str, spec: Json, owner: Json) -> Json:
    metadata = owner["metadata"]
    return {
        "apiVersion": of["apiVersion"],
        "kind": kind,
        "metadata": {
            "name": name,
            "namespace": of["metadata"]["namespace"],
            "labels": dict(of["spec"]["template"]["metadata"]["labels"]),
            "ownerReferences": [_reference(owner["kind"], metadata["name"], metadata["uid"], controller=True)],
        },
        "spec": spec,
    }


def _reference(kind: str, name: str, uid: str, *, controller: bool) -> Json:
    return {"kind": kind, "name": name, "uid": uid, "controller": controller}


def _number(text: str) -> int | str:
    return int(text) if text.isdigit() else text
