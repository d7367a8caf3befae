"""Checks through the API that a cluster is completely upgraded."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from tests.lab import minors, readiness
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.lab.versions import Version

LIMIT = 300
NODES = "/api/v1/nodes"
SYSTEM_PODS = "/api/v1/namespaces/kube-system/pods"
PROXY = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy"
OF_THE_VERSION = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")


def wait(lab: Lab, to: str, *, with_etcd: bool = True) -> None:
    """Wait until the whole cluster runs this version. A restarted kubelet needs seconds to report it."""
    etcd = minors.source_version(Version.parse(to).minor_name, "etcd", "go.etcd.io/etcd/server/v3").removeprefix("v")
    expected = dict.fromkeys(OF_THE_VERSION, to) | ({"etcd": f"{etcd}-0"} if with_etcd else {})
    control_planes = [node.name for node in lab.spec.control_plane_nodes]

    def missing() -> str:
        pods = lab.api.get(SYSTEM_PODS)
        wrong = [
            *wrong_nodes(lab.api.get(NODES), [node.name for node in lab.nodes], to),
            *wrong_static_pods(pods, control_planes, expected),
            readiness.pods(pods),
            *wrong_proxy(lab.api.get(PROXY), to),
        ]
        return "; ".join(filter(None, wrong))

    until(f"the cluster at {to}", LIMIT, missing)


def wrong_nodes(answer: Mapping[str, Any], names: Iterable[str], to: str) -> Iterator[str]:
    """Yield what is wrong with Nodes. Each must exist, be Ready and schedulable, and have the new kubelet."""
    found = {node["metadata"]["name"]: node for node in answer["items"]}
    for name in names:
        if name not in found:
            yield f"{name}: no such node"
            continue
        node = found[name]
        kubelet = node["status"]["nodeInfo"]["kubeletVersion"]
        if kubelet != to:
            yield f"{name}: kubelet {kubelet}"
        if {"type": "Ready", "status": "True"} not in [
            {"type": part["type"], "status": part["status"]} for part in node["status"]["conditions"]
        ]:
            yield f"{name}: not Ready"
        if node["spec"].get("unschedulable"):
            yield f"{name}: cordoned"


def wrong_static_pods(
    answer: Mapping[str, Any], control_planes: Iterable[str], expected: Mapping[str, str]
) -> Iterator[str]:
    """Yield static pods of control planes that do not run the expected image."""
    found = {pod["metadata"]["name"]: pod["spec"]["containers"][0]["image"] for pod in answer["items"]}
    for node in control_planes:
        for component, tag in expected.items():
            image = found.get(f"{component}-{node}", "nothing")
            if not image.endswith(f":{tag}"):
                yield f"{component} on {node}: {image}, not {tag}"


def wrong_proxy(daemon_set: Mapping[str, Any], to: str) -> Iterator[str]:
    """Yield what is wrong with kube-proxy, which kubeadm upgrades last."""
    image = daemon_set["spec"]["template"]["spec"]["containers"][0]["image"]
    status = daemon_set["status"]
    if not image.endswith(f":{to}"):
        yield f"kube-proxy: {image}"
    elif status.get("updatedNumberScheduled", 0) != status["desiredNumberScheduled"]:
        yield "kube-proxy: not rolled out yet"
