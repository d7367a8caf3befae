"""Persistent volumes for pods in the namespace `default`: local ones, and those of the lab's own CSI driver.

That driver stages a tmpfs, and has no controller, so nothing is provisioned or attached. Like node-driver-registrar,
its registrar exits if the kubelet cannot register it, which happens if the kubelet starts while the API is unavailable.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tests.lab import images, minors, registry
from tests.lab.lab import Lab

HOSTNAME = "kubernetes.io/hostname"
CSI_DRIVER = "tmpfs.csi.lab.example"
CSI_SOURCE = Path(__file__).parent / "files/csi-driver.go"


def local(lab: Lab, name: str, node: str) -> dict[str, Any]:
    """Create and claim a volume in a directory of the node. Returns an entry for a pod's `volumes`."""
    lab.run(node, f"mkdir -p /srv/{name}")
    return _claim(lab, name, node, {"local": {"path": f"/srv/{name}"}})


def csi(lab: Lab, name: str, node: str) -> dict[str, Any]:
    """Create and claim a volume of the CSI driver on the node. Returns an entry for a pod's `volumes`."""
    return _claim(lab, name, node, {"csi": {"driver": CSI_DRIVER, "volumeHandle": name}})


def install_csi_driver(lab: Lab) -> None:
    """Run the driver on every node. It is built with the libraries of Kubernetes' own Go module."""
    module = minors.USUAL_MODULE
    binary = minors.tools(lab.cache, "csi-driver", module, minors.STRIPPED, CSI_SOURCE) / "csi-driver"
    registry.push(images.image(lab.cache, "csi-driver", "lab", images.Content("/csi-driver", {"csi-driver": binary})))
    driver = {"metadata": {"name": CSI_DRIVER}, "spec": {"attachRequired": False}}
    lab.api.must("POST", "/apis/storage.k8s.io/v1/csidrivers", driver)
    image = f"{images.SOURCE_REGISTRY}csi-driver:lab"
    mount = {"name": "kubelet", "mountPath": "/var/lib/kubelet"}
    plugin = {
        "name": "plugin",
        "image": image,
        "args": ["plugin", CSI_DRIVER, "$(NODE)"],
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "securityContext": {"privileged": True},
        "volumeMounts": [{**mount, "mountPropagation": "Bidirectional"}],
    }
    registrar = {"name": "registrar", "image": image, "args": ["registrar", CSI_DRIVER], "volumeMounts": [mount]}
    pod = {
        "containers": [plugin, registrar],
        "tolerations": [{"operator": "Exists"}],
        "volumes": [{"name": "kubelet", "hostPath": {"path": "/var/lib/kubelet"}}],
    }
    labels = {"app": "csi-driver"}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    daemon_set = {"metadata": {"name": "csi-driver"}, "spec": spec}
    lab.api.must("POST", "/apis/apps/v1/namespaces/default/daemonsets", daemon_set)


def _claim(lab: Lab, name: str, node: str, source: Mapping[str, Any]) -> dict[str, Any]:
    size = {"storage": "1Gi"}
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
    volume = {"capacity": size, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}, **source, **shared}
    lab.api.must("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": volume})
    claim = {"volumeName": name, "resources": {"requests": size}, **shared}
    path = "/api/v1/namespaces/default/persistentvolumeclaims"
    lab.api.must("POST", path, {"metadata": {"name": name}, "spec": claim})
    return {"name": name, "persistentVolumeClaim": {"claimName": name}}
