"""Simulated workloads whose volumes hold data. What they can still read follows from where their pods are."""

from typing import NamedTuple

from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import start_member
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, DEPLOYMENTS, PODS, STATEFUL_SETS, VOLUMES

HOSTNAME = "kubernetes.io/hostname"
NETWORK_DISK = {"csi": {"driver": "disk.example.org", "volumeHandle": "1"}}
_COLLECTIONS = {"DaemonSet": DAEMON_SETS, "Deployment": DEPLOYMENTS, "StatefulSet": STATEFUL_SETS}


def empty_dir(name="data", **source):
    return {"name": name, "emptyDir": source}


def host_path(path, name="data"):
    return {"name": name, "hostPath": {"path": path, "type": "DirectoryOrCreate"}}


def claim(model, name, phase="Bound", **spec):
    """Add the PersistentVolume pv-NAME of a claim in `shop`. Returns the volume for a pod's spec."""
    spec["claimRef"] = {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": name}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"pv-{name}"}, "spec": spec}
    model.store.add(VOLUMES, volume | {"status": {"phase": phase}})
    return {"name": "data", "persistentVolumeClaim": {"claimName": name}}


def affinity(value, label=HOSTNAME):
    term = {"matchExpressions": [{"key": label, "operator": "In", "values": [value]}]}
    return {"required": {"nodeSelectorTerms": [term]}}


class Record(NamedTuple):
    """What a pod has written to a volume."""

    volume: str
    writer: str
    """the pod's uid"""
    place: str
    """the uid of the pod or the name of the node that has it; empty for a network disk"""


class DataApp:
    """A workload in `shop`, each of whose first pods has written a record to each volume. `mounts`: path → volume."""

    def __init__(self, model, kind, name, nodes, mounts, annotations=None, image="", **spec):  # noqa: PLR0913, PLR0917
        self.model, self.name = model, name
        image, labels = image or f"example.org/{name}:1.0.0", {"k8s-app": name}
        self.object = objects.workload(kind, name, "shop", image, labels=labels, replicas=len(nodes))
        template = self.object["spec"]["template"]
        template["metadata"]["annotations"] = annotations or {}
        template["spec"] |= {"volumes": list(mounts.values()), **spec}
        template["spec"]["containers"][0]["volumeMounts"] = [
            {"name": volume["name"], "mountPath": path} for path, volume in mounts.items()
        ]
        owner = model.store.add(_COLLECTIONS[kind], self.object)
        if kind == "Deployment":
            owner = model.workloads.replica_set(owner)
        for ordinal, node in enumerate(nodes):
            if kind == "StatefulSet":
                start_member(model, owner, ordinal, node)
            else:
                model.workloads.start(owner, node, anywhere=kind == "DaemonSet", at_once=True)
        self.records = [
            Record(volume["name"], pod["metadata"]["uid"], self._place(pod, volume))
            for pod in self.pods
            for volume in pod["spec"]["volumes"]
        ]

    @property
    def pods(self):
        pods = self.model.store.within(PODS, "shop")
        own = (pod for pod in pods if pod["metadata"]["labels"].get("k8s-app") == self.name)
        return [pod for pod in own if "deletionTimestamp" not in pod["metadata"]]

    @property
    def lost(self):
        """The records that no pod can read. One that waits for a node may still return to its own."""
        pods = self.pods
        places = {(volume["name"], self._place(pod, volume)) for pod in pods for volume in pod["spec"]["volumes"]}
        may_return = not all(pod["spec"].get("nodeName") for pod in pods)
        unread = (record for record in self.records if (record.volume, record.place) not in places)
        return [record for record in unread if not (may_return and record.place in self.model.nodes)]

    def _place(self, pod, volume):
        if "emptyDir" in volume:
            return pod["metadata"]["uid"]
        if source := volume.get("persistentVolumeClaim"):
            volume = self.model.store.find(VOLUMES, f"pv-{source['claimName']}")["spec"]
        return pod["spec"].get("nodeName") if {"hostPath", "local"} & volume.keys() else ""
