"""The applications of a small cluster, each behind a Service, and a probe of those Services.

`web` has two replicas, and the others have one. `files` and the StatefulSet `db` have a local volume, so they cannot
move to another node.
"""

from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any

from tests.lab import network, readiness, service_probe, volumes
from tests.lab.add_ons.images import push_busybox
from tests.lab.api import MERGE
from tests.lab.lab import NODES, Lab
from tests.lab.until import until

REPLICAS = {"web": 2, "solo": 1, "files": 1, "db": 1}
START_SECONDS = {"web": 5, "solo": 5, "files": 5, "db": 20}
STOP_SECONDS = 3
NEIGHBOR = "neighbor"
LIMIT = 300
CORE = "/api/v1/namespaces/default"
APPS = "/apis/apps/v1/namespaces/default"


def deploy(lab: Lab, node: str) -> None:
    """Create the applications and wait for them. All except `web` start on this node."""
    image = push_busybox(lab.cache)
    if not lab.spec.worker_nodes:
        lab.api.must("PATCH", f"{NODES}/{node}", {"spec": {"taints": None}}, MERGE)
    for name, replicas in REPLICAS.items():
        container = _server(image, name, START_SECONDS[name], STOP_SECONDS)
        pod: dict[str, Any] = {"containers": [container]}
        if name == "solo":
            pod["affinity"] = _preference_for(node)
        if name in {"files", "db"}:
            pod["volumes"] = [volumes.local(lab, name, node)]
            container["volumeMounts"] = [{"name": name, "mountPath": "/data"}]
        _create(lab, "statefulsets" if name == "db" else "deployments", name, replicas, pod)
        service = {"selector": {"app": name}, "ports": [{"port": 80}]}
        lab.api.must("POST", f"{CORE}/services", {"metadata": {"name": name}, "spec": service})
    wait(lab)


def deploy_neighbor(lab: Lab, node: str, stop_seconds: int) -> None:
    """Start a pod on this node that can move to another one, and that takes this long to stop."""
    pod = {
        "containers": [_server(push_busybox(lab.cache), NEIGHBOR, 0, stop_seconds)],
        "affinity": _preference_for(node),
        "terminationGracePeriodSeconds": stop_seconds + 30,
    }
    _create(lab, "deployments", NEIGHBOR, 1, pod)

    def missing() -> str:
        nodes = [pod["spec"].get("nodeName") for pod in pods(lab, NEIGHBOR)]
        return _unready(lab, NEIGHBOR, 1) or ("" if nodes == [node] else f"it runs on {nodes}")

    until(f"{NEIGHBOR} on {node}", LIMIT, missing, every=1)


def deploy_dual_stack(lab: Lab, name: str) -> list[str]:
    """Start a DaemonSet on all nodes, behind a dual-stack Service, and return that Service's addresses."""
    labels = {"app": name}
    pod = {"containers": [_server(push_busybox(lab.cache), name, 0, 0)], "tolerations": [{"operator": "Exists"}]}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    lab.api.must("POST", f"{APPS}/daemonsets", {"metadata": {"name": name}, "spec": spec})
    service = {"selector": labels, "ports": [{"port": 80}], "ipFamilyPolicy": "RequireDualStack"}
    lab.api.must("POST", f"{CORE}/services", {"metadata": {"name": name}, "spec": service})
    until(name, LIMIT, lambda: _unready(lab, name, len(lab.spec.nodes)), every=1)
    return lab.api.get(f"{CORE}/services/{name}")["spec"]["clusterIPs"]


def wait(lab: Lab) -> None:
    """Wait until all replicas are Ready, and each Service is answered by its own application.

    After a reboot, the API still has the old status for a while, and a pod's old address may belong to another pod.
    """
    addresses = _addresses(lab, REPLICAS)

    def missing() -> str:
        for name, replicas in REPLICAS.items():
            if unready := _unready(lab, name, replicas):
                return unready
        for name, address in addresses.items():
            answer = lab.run("cp1", f"curl --silent --show-error --max-time 2 http://{address}/").out.strip()
            if answer != name:
                return f"the Service {name} answers {answer!r}"
        return ""

    until("the applications", LIMIT, missing, every=2)


def probing(lab: Lab, names: Iterable[str] = REPLICAS) -> AbstractContextManager[dict[str, service_probe.Requests]]:
    """Send requests to the applications' Services from the first control plane node."""
    return service_probe.probing(str(network.NAMESPACES / network.namespace("cp1")), _addresses(lab, names))


def pods(lab: Lab, name: str) -> list[Any]:
    """The pods of an application, without those that are terminating."""
    items = lab.api.get(f"{CORE}/pods?labelSelector=app%3D{name}")["items"]
    return [pod for pod in items if "deletionTimestamp" not in pod["metadata"]]


def _unready(lab: Lab, name: str, replicas: int) -> str:
    items = pods(lab, name)
    return readiness.pods({"items": items}) if len(items) == replicas else f"{name} has {len(items)} of {replicas} pods"


def _addresses(lab: Lab, names: Iterable[str]) -> dict[str, str]:
    return {name: lab.api.get(f"{CORE}/services/{name}")["spec"]["clusterIP"] for name in names}


def _server(image: str, name: str, start_seconds: int, stop_seconds: int) -> dict[str, Any]:
    """A container that answers with its application's name, also while it stops."""
    script = (
        f"trap 'sleep {stop_seconds}; exit' TERM; sleep {start_seconds}; "
        f"echo {name} >/tmp/index.html; httpd -h /tmp; sleep 1d & wait"
    )
    probe = {"tcpSocket": {"port": 80}, "periodSeconds": 5}
    return {"name": "app", "image": image, "args": ["sh", "-c", script], "readinessProbe": probe}


def _preference_for(node: str) -> dict[str, Any]:
    term = {"matchExpressions": [{"key": volumes.HOSTNAME, "operator": "In", "values": [node]}]}
    return {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]}}


def _create(lab: Lab, resource: str, name: str, replicas: int, pod: Mapping[str, Any]) -> None:
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    lab.api.must("POST", f"{APPS}/{resource}", {"metadata": {"name": name}, "spec": spec})
