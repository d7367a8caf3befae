"""Creates Nodes and running pods in an API server that has neither kubelets nor controllers."""

import json
import ssl
from http.client import HTTPSConnection
from threading import local
from typing import Any
from urllib.parse import urlsplit

from kubectl_upgrade.world import Json
from tests.forecast.real_copy import RealCopy

HOSTNAME = "kubernetes.io/hostname"
PODS = "/api/v1/namespaces/default/pods"
PDBS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
_RUNNING = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}


def node(name: str, cpu: str = "4", **labels: str) -> Json:
    """A Node with these labels."""
    capacity = {"cpu": cpu, "memory": "32Gi", "pods": "110"}
    return {"metadata": {"name": name, "labels": {HOSTNAME: name, **labels}}, "status": {"allocatable": capacity}}


def pod(deployment: str, number: int = 0, cpu: str = "100m", **spec: Any) -> Json:
    """A pod of a Deployment, which has the label `app`."""
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"{deployment}-abc", "uid": deployment}
    return {
        "metadata": {
            "name": f"{deployment}-abc-{number}",
            "labels": {"app": deployment, "pod-template-hash": "abc"},
            "ownerReferences": [{**owner, "controller": True}],
        },
        "spec": {"containers": [{"name": "main", "image": "i", "resources": {"requests": {"cpu": cpu}}}], **spec},
    }


def one_per_node(deployment: str, **term: Any) -> Json:
    """The affinity that keeps a Deployment's pods on different nodes."""
    rule = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": deployment}}, **term}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [rule]}}


class Objects:
    """Sends requests as the administrator, with one connection for each thread."""

    def __init__(self, copy: RealCopy) -> None:
        self._host = urlsplit(copy.url).netloc
        self._tls = ssl.create_default_context(cafile=copy.directory / "certificate-authority")
        self._mine = local()
        self._connections: list[HTTPSConnection] = []

    def close(self) -> None:
        for connection in self._connections:
            connection.close()

    def send(self, method: str, path: str, body: Json | None = None) -> Json:
        """Send a request that has to succeed."""
        if not hasattr(self._mine, "connection"):
            self._mine.connection = HTTPSConnection(self._host, context=self._tls, timeout=120)
            self._connections.append(self._mine.connection)
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": "Bearer admin", "Content-Type": kind}
        self._mine.connection.request(method, path, body and json.dumps(body), headers)
        response = self._mine.connection.getresponse()
        found: Json = json.loads(response.read())
        assert response.status < 300, found
        return found

    def nodes(self, *nodes: Json) -> None:
        for one in nodes:
            self.send("POST", "/api/v1/nodes", one)

    def run(self, manifest: Json, node_name: str) -> None:
        """Create a pod, bind it as a scheduler would, and report it as Ready. No scheduler may be running."""
        name = manifest["metadata"]["name"]
        if "nodeName" not in self.send("POST", PODS, manifest)["spec"]:
            self.send("POST", f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": node_name}})
        self.send("PATCH", f"{PODS}/{name}/status", _RUNNING)

    def pdb(self, deployment: str, replicas: int, max_unavailable: int = 1, **metadata: Any) -> None:
        """A PodDisruptionBudget with the status that the disruption controller would write."""
        spec = {"maxUnavailable": max_unavailable, "selector": {"matchLabels": {"app": deployment}}}
        self.send("POST", PDBS, {"metadata": {"name": deployment, **metadata}, "spec": spec})
        counts = {"expectedPods": replicas, "currentHealthy": replicas, "desiredHealthy": replicas - max_unavailable}
        status = {**counts, "disruptionsAllowed": max_unavailable, "observedGeneration": 1}
        self.send("PATCH", f"{PDBS}/{deployment}/status", {"status": status})
