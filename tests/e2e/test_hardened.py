"""A hardened cluster has no false findings, and an upgrade changes none of its settings."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.findings import TRUE_OF_THE_LAB, findings, young_kubelets
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.lab import hardened, services
from tests.lab.lab import Lab
from tests.lab.spec import API_PORT, Node, Role
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A hardened cluster has no false findings, and keeps its settings.",
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
}

CONTROL_PLANE_PODS = "/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane"
CORE_DNS = "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns"
CODE = "curl --silent --output /dev/null --write-out '%{http_code}'"


class Upgraded(NamedTuple):
    """The cluster after its upgrade, the output of apply, and the webhook's requests meanwhile."""

    lab: Lab
    requests: list[dict[str, Any]]
    output: str


@pytest.fixture(scope="module")
def hardened_cluster() -> Iterator[Lab]:
    with new_cluster("the hardened cluster's tests", 3, 1, source=OWN_SOURCES, hardened=True) as lab:
        yield lab


@pytest.fixture(scope="module")
def upgraded(hardened_cluster: Lab, tmp_path_factory: pytest.TempPathFactory) -> Upgraded:
    """Upgraded with an unedited plan."""
    folder = tmp_path_factory.mktemp("hardened")
    operator = Operator(hardened_cluster, folder / "state")
    plan = operator.plan(folder / "p.yaml", *WAIVER)
    before = len(_webhook_requests(hardened_cluster))
    output = operator.run("apply", str(plan), "--yes").stderr
    hardened_cluster.wait_settled()
    return Upgraded(hardened_cluster, _webhook_requests(hardened_cluster)[before:], output)


def _webhook_requests(lab: Lab) -> list[dict[str, Any]]:
    lines = services.log(lab.place, services.GUARD).read_text().splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")]


def _anonymous(lab: Lab, node: Node) -> str:
    return lab.run(node.name, f"{CODE} --insecure https://{node.address}:{API_PORT}/readyz").out


def _static_pods(lab: Lab, component: str) -> dict[str, Any]:
    """The static pods of this component, by node."""
    pods = lab.api.get(CONTROL_PLANE_PODS)["items"]
    return {p["spec"]["nodeName"]: p for p in pods if p["metadata"]["labels"]["component"] == component}


def test_there_are_no_false_findings(hardened_cluster: Lab, tmp_path: Path) -> None:
    assert {_anonymous(hardened_cluster, node) for node in hardened_cluster.spec.control_plane_nodes} == {"401"}
    until("kubelets have run for a minute", 90, lambda: young_kubelets(hardened_cluster))
    before = len(_webhook_requests(hardened_cluster))
    found, texts = findings(hardened_cluster, tmp_path, code=0)
    # kubeadm 1.36 has installed an etcd that has to be updated first, and Debian's containerd is 1.6
    assert {check for check, result, _ in found if result != "info"} == {"etcd-minimum", "container-runtime"}, texts
    assert {check for check, _, _ in found} == TRUE_OF_THE_LAB | {"etcd-minimum"}, texts
    rehearsed = {
        (request["operation"], request["resource"])
        for request in _webhook_requests(hardened_cluster)[before:]
        if request["dryRun"]
    }
    assert {("CREATE", "jobs"), ("CREATE", "pods"), ("UPDATE", "configmaps"), ("UPDATE", "deployments")} <= rehearsed


def test_every_node_is_upgraded(upgraded: Upgraded) -> None:
    nodes = upgraded.lab.api.get("/api/v1/nodes")["items"]
    kubelets = {n["metadata"]["name"]: kubelet_version(n) for n in nodes}
    assert kubelets == dict.fromkeys((node.name for node in upgraded.lab.nodes), TO)
    assert not [n["metadata"]["name"] for n in nodes if n["spec"].get("unschedulable")]
    assert f"is at {TO}" in upgraded.output


def test_anonymous_requests_are_refused(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    assert {_anonymous(lab, node) for node in lab.spec.control_plane_nodes} == {"401"}
    for pod in _static_pods(lab, "kube-apiserver").values():
        assert "--anonymous-auth=false" in pod["spec"]["containers"][0]["command"]


def test_kubeadms_patches_are_applied(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    control_planes = {node.name for node in lab.spec.control_plane_nodes}
    servers, members = _static_pods(lab, "kube-apiserver"), _static_pods(lab, "etcd")
    assert set(servers) == set(members) == control_planes
    for pod in servers.values():
        (container,) = pod["spec"]["containers"]
        assert container["image"] == f"{hardened.REGISTRY}/{hardened.REPOSITORY}/kube-apiserver:{TO}"
        assert container["resources"]["requests"]["cpu"] == hardened.REQUEST
        assert "httpGet" not in container["livenessProbe"]
    assert {pod["metadata"]["annotations"][hardened.ANNOTATION] for pod in members.values()} == {"yes"}
    nodes = lab.api.get("/api/v1/nodes")["items"]
    patched = {n["metadata"]["name"] for n in nodes if n["status"]["capacity"]["pods"] == str(hardened.PODS_AT_MOST)}
    assert patched == control_planes


def test_the_endpoint_is_still_a_name(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    config = lab.api.get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config")["data"]["ClusterConfiguration"]
    assert f"controlPlaneEndpoint: {lab.spec.endpoint}\n" in config
    files = {Role.CONTROL_PLANE: "admin.conf", Role.WORKER: "kubelet.conf"}
    for node in lab.nodes:
        lab.run(node.name, f"grep -q 'server: https://{lab.spec.endpoint}$' /etc/kubernetes/{files[node.role]}")


def test_the_webhook_was_called_by_kubeadm_and_by_this_tool(upgraded: Upgraded) -> None:
    done = {
        (request["operation"], request["resource"], request["name"])
        for request in upgraded.requests
        if not request["dryRun"]
    }
    checked = [name for operation, resource, name in done if (operation, resource) == ("CREATE", "jobs")]
    assert checked, "kubeadm's health check creates this Job"
    assert all(name.startswith("upgrade-health-check") and "rehearsal" not in name for name in checked)
    assert ("UPDATE", "configmaps", "kubeadm-config") in done
    assert {("CREATE", "leases", "upgrade-cp"), ("DELETE", "leases", "upgrade-cp")} <= done


def test_taints_and_the_budget_of_dns_are_kept(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    nodes = {n["metadata"]["name"]: n["spec"].get("taints", []) for n in lab.api.get("/api/v1/nodes")["items"]}
    assert [nodes[node.name] for node in lab.spec.worker_nodes] == [[hardened.TAINT]]
    places = {pod["spec"]["nodeName"] for pod in lab.api.get(CORE_DNS)["items"]}
    assert places <= {node.name for node in lab.spec.control_plane_nodes}
    budget = lab.api.get(f"{hardened.BUDGET}/coredns")
    assert (budget["spec"]["minAvailable"], budget["status"]["currentHealthy"]) == (1, 2)


def test_kubelets_have_serving_certificates_of_the_cluster(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    for node in lab.nodes:
        url = f"https://{node.address}:10250/healthz"
        assert lab.run(node.name, f"{CODE} --cacert /etc/kubernetes/pki/ca.crt {url}").out == "401", node.name
