"""A hardened cluster has no false findings, and a two-step upgrade changes none of its settings."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.findings import TRUE_OF_THE_LAB, findings, young_kubelets
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import TO, WAIVER, Operator
from tests.e2e.support.two_steps import apply_first_step, apply_second_step, configured, roll_back_first_step
from tests.lab import hardened, services
from tests.lab.lab import Lab
from tests.lab.spec import API_PORT, Role
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A hardened cluster has no false findings, and keeps its settings in a two-step upgrade. The first step can "
        "also be rolled back."
    ),
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
}

CONTROL_PLANE_PODS = "/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane"
CORE_DNS = "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns"
AFTER_FIRST_STEP = "after-first-step"
CODE = "curl --silent --output /dev/null --write-out '%{http_code}'"


class Upgraded(NamedTuple):
    """The cluster after its upgrade, the webhook's requests during it, and who applied it."""

    lab: Lab
    requests: list[dict[str, Any]]
    operator: Operator


@pytest.fixture(scope="module")
def hardened_cluster() -> Iterator[Lab]:
    with new_cluster("the hardened cluster's tests", 3, 1, source=OWN_SOURCES, hardened=True) as lab:
        yield lab


@pytest.fixture(scope="module")
def upgraded(hardened_cluster: Lab, tmp_path_factory: pytest.TempPathFactory) -> Upgraded:
    """Upgraded with an unedited plan. A snapshot between the two steps includes the journal."""
    lab, directory = hardened_cluster, tmp_path_factory.mktemp("hardened")
    operator = Operator(lab, directory / "state")
    plan = operator.plan(directory / "p.yaml", "--two-step", *WAIVER)
    before = len(_webhook_requests(lab))
    apply_first_step(operator, plan)
    _assert_anonymous_requests_are_refused(lab)
    lab.snapshot(AFTER_FIRST_STEP, [operator.state])
    lab.wait_settled()
    apply_second_step(operator, plan)
    lab.wait_settled()
    return Upgraded(lab, _webhook_requests(lab)[before:], operator)


def _webhook_requests(lab: Lab) -> list[dict[str, Any]]:
    lines = services.log(lab.place, services.GUARD).read_text().splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")]


def _assert_anonymous_requests_are_refused(lab: Lab) -> None:
    for node in lab.spec.control_plane_nodes:
        assert lab.run(node.name, f"{CODE} --insecure https://{node.address}:{API_PORT}/readyz").out == "401"
    assert configured(lab, "anonymous-auth") == ["false"]


def _static_pods(lab: Lab, component: str) -> dict[str, Any]:
    """The static pods of this component, by node."""
    pods = lab.api.get(CONTROL_PLANE_PODS)["items"]
    return {p["spec"]["nodeName"]: p for p in pods if p["metadata"]["labels"]["component"] == component}


def test_there_are_no_false_findings(hardened_cluster: Lab, tmp_path: Path) -> None:
    _assert_anonymous_requests_are_refused(hardened_cluster)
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


def test_anonymous_requests_are_refused(upgraded: Upgraded) -> None:
    lab = upgraded.lab
    _assert_anonymous_requests_are_refused(lab)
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


def test_the_first_step_can_be_rolled_back(upgraded: Upgraded, tmp_path: Path) -> None:
    """Keep this test last, because it discards the upgraded cluster."""
    lab = upgraded.lab
    lab.restore(AFTER_FIRST_STEP)
    lab.wait_settled()
    roll_back_first_step(upgraded.operator, tmp_path)
    _assert_anonymous_requests_are_refused(lab)
