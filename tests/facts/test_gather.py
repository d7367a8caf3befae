"""Gathers the facts of a whole cluster from a fake API and fake nodes."""

import asyncio
from hashlib import sha256
from typing import cast

import pytest

from kubectl_upgrade.facts.certificates import ca_hash
from kubectl_upgrade.facts.gather import ProbeWorkers
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, Broken, Corefile, CorefilePlugin
from kubectl_upgrade.model.errors import ApiError, PreflightError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Json, Machine, Nodes
from tests.support import golden
from tests.support.gather import (
    CLUSTER_CONFIGURATION,
    DER,
    KUBE_SYSTEM,
    PEM,
    REQUESTS,
    FakeCluster,
    FakeNodes,
    kubeadm_config,
    lab,
    look,
    node,
)


def test_facts_of_a_cluster_are_gathered() -> None:
    nodes = FakeNodes(down=frozenset({"cp2"}))
    facts = look(FakeCluster(lab()), nodes)
    assert facts.uid == "6f1c"
    assert facts.ca_hash == f"sha256:{sha256(DER).hexdigest()}"
    assert (facts.fail_cgroup_v1, facts.fail_swap_on) == (False, False)
    assert facts.kube_proxy == Version(1, 34, 3)
    assert [n.name for n in facts.control_planes] == ["cp1", "cp2", "cp3"]
    assert facts.kubeadm_config.control_plane_endpoint == "10.99.0.1:6443"
    assert (facts.kubeadm_config.etcd, facts.kubeadm_config.etcd_image_tag) == ("stacked", "none")
    assert facts.static_pods[0].component == "kube-apiserver"
    usual = tuple(name for name, fact in FACTS.items() if not fact.on_demand)
    assert nodes.asked["cp1"] == usual
    assert set(usual) - set(nodes.asked["w1"]) == {
        "manifests",
        "etcd",
        "apiserver",
        "deprecated-apis",
        "endpoint",
    }


def test_a_silent_node_does_not_fail_the_others() -> None:
    hosts = look(FakeCluster(lab()), FakeNodes(down=frozenset({"cp2"}))).hosts
    assert hosts["cp2"] == Unknown("ssh to 10.99.0.12: Connection refused")
    golden.check(hosts["w2"], "InternalIP")
    cp1 = hosts["cp1"]
    assert isinstance(cp1, HostFacts)
    assert isinstance(cp1.host, Host)
    assert cp1.kubelet_config_access is True
    assert cp1.run == Unknown("no answer")
    w1 = hosts["w1"]
    assert isinstance(w1, HostFacts)
    assert w1.etcd == Unknown("not asked", needed=False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("how", "workers", "asked"),
    [("auto", 200, 200), ("auto", 201, 11), ("sample", 20, 11), ("sample", 3, 3), ("all", 201, 201), ("none", 5, 0)],
)
def test_large_clusters_are_sampled_by_kubelet_version(how: ProbeWorkers, workers: int, asked: int) -> None:
    # the last worker has an older kubelet
    versions = ["v1.34.4"] * (workers - 1) + ["v1.33.9"]
    objects = [node(f"w{i:04}", "10.0.0.1", version=version) for i, version in enumerate(versions)]
    nodes = FakeNodes()
    hosts = look(FakeCluster(objects), nodes, how).hosts
    assert set(hosts) == set(nodes.asked)
    assert len(hosts) == asked
    assert how == "none" or f"w{workers - 1:04}" in hosts
    assert nodes.most_at_once <= 32


def test_without_an_endpoint_the_advertised_address_is_used() -> None:
    cluster = FakeCluster(lab())
    text = CLUSTER_CONFIGURATION.replace("controlPlaneEndpoint: 10.99.0.1:6443\n", "")
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubeadm-config"] = kubeadm_config(text)
    assert look(cluster, FakeNodes()).kubeadm_config.control_plane_endpoint == "10.99.0.11:7443"


def test_missing_settings_have_kubeadms_defaults() -> None:
    cluster = FakeCluster(lab())
    text = "kubernetesVersion: v1.34.4\netcd: {external: {endpoints: [https://e:2379]}}\n"
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubeadm-config"] = kubeadm_config(text)
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubelet-config"] = {"data": {"kubelet": "{}"}}
    facts = look(cluster, FakeNodes())
    assert facts.kubeadm_config.cluster_name == "kubernetes"
    assert facts.kubeadm_config.image_repository == "registry.k8s.io"
    assert facts.kubeadm_config.etcd == "external"
    assert facts.fail_cgroup_v1 is True


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        "just text",
        "kubernetesVersion: 1.34",
        "kubernetesVersion: latest",
        "kubernetesVersion: v1.34.4\nclusterName: {a: b}",
        "kubernetesVersion: v1.34.4\netcd: [local]",
        "a: [",
        "kubernetesVersion: !!python/object/apply:os.system [id]",
    ],
)
def test_a_configuration_that_kubeadm_did_not_write_is_refused(text: str) -> None:
    cluster = FakeCluster(lab())
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubeadm-config"] = kubeadm_config(text)
    with pytest.raises(PreflightError, match="kubeadm-config"):
        look(cluster, FakeNodes())


@pytest.mark.parametrize("name", ["kubeadm-config", "kubelet-config"])
def test_a_cluster_that_is_not_kubeadms_is_refused(name: str) -> None:
    cluster = FakeCluster(lab())
    del cluster.objects[f"{KUBE_SYSTEM}/configmaps/{name}"]
    with golden.raises(PreflightError, name, "ConfigMap", "kube-system/"):
        look(cluster, FakeNodes())


def test_a_missing_kube_proxy_is_unknown() -> None:
    cluster = FakeCluster(lab())
    del cluster.objects["/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy"]
    assert look(cluster, FakeNodes()).kube_proxy == Unknown("no DaemonSet kube-system/kube-proxy", needed=False)


def test_the_configuration_of_add_ons_is_read() -> None:
    add_ons = look(FakeCluster(lab()), FakeNodes()).add_ons
    assert add_ons == AddOns(
        kube_proxy="mode: nftables\n",
        kube_proxy_mode="nftables",
        corefile=Corefile(plugins=(CorefilePlugin(name="errors", options=()),), closed=True),
        dns_images=("registry.k8s.io/coredns/coredns:v1.12.1",),
    )


@pytest.mark.parametrize(
    ("name", "data", "found"),
    [
        ("kube-proxy", None, None),
        ("kube-proxy", {}, Broken(why="it has no key config.conf")),
        ("kube-proxy", {"config.conf": ""}, Broken(why="its config.conf is empty")),
        ("coredns", None, None),
        ("coredns", {"corefile": ""}, Broken(why="it has no key Corefile")),
        ("coredns", {"Corefile": "."}, Corefile(plugins=(), closed=True)),
    ],
)
def test_missing_and_broken_configmaps_of_add_ons_are_recognised(name: str, data: Json | None, found: object) -> None:
    cluster = FakeCluster(lab())
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/{name}"] = {"data": data}
    if data is None:
        del cluster.objects[f"{KUBE_SYSTEM}/configmaps/{name}"]
    add_ons = look(cluster, FakeNodes()).add_ons
    assert isinstance(add_ons, AddOns)
    assert (add_ons.kube_proxy if name == "kube-proxy" else add_ons.corefile) == found


def test_a_kube_proxy_configuration_that_is_not_yaml_is_broken() -> None:
    cluster = FakeCluster(lab())
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kube-proxy"] = {"data": {"config.conf": "a: [\n"}}
    add_ons = look(cluster, FakeNodes()).add_ons
    assert isinstance(add_ons, AddOns)
    assert isinstance(add_ons.kube_proxy, Broken)
    assert add_ons.kube_proxy.why.startswith("its config.conf is not valid YAML: ")


def request(node: str, second: int, *, approved: bool = False, signer: str = "kubelet-serving") -> Json:
    return {
        "metadata": {"name": f"csr-{node}-{second}", "creationTimestamp": f"2026-01-01T00:00:0{second}Z"},
        "spec": {"signerName": f"kubernetes.io/{signer}", "username": f"system:node:{node}"},
        "status": {"conditions": [{"type": "Approved", "status": "True"}]} if approved else {},
    }


def test_the_newest_request_of_each_kubelet_counts() -> None:
    requests = [request("w1", 2, approved=True), request("w1", 1), request("w2", 1, approved=True), request("w2", 2)]
    requests += [request("w3", 1, signer="kube-apiserver-client-kubelet")]
    cluster = FakeCluster(lab(), requests=requests)
    assert look(cluster, FakeNodes()).unsigned_kubelets == ()  # nobody requests serving certificates in this cluster
    cluster = FakeCluster(lab(), requests=requests)
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubelet-config"] = {"data": {"kubelet": "serverTLSBootstrap: true\n"}}
    assert look(cluster, FakeNodes()).unsigned_kubelets == ("w2",)


def test_forbidden_requests_give_unknown_facts() -> None:
    deployments = "/apis/apps/v1/namespaces/kube-system/deployments"
    maps = {f"{KUBE_SYSTEM}/configmaps/{name}" for name in ("kube-proxy", "coredns")}
    cluster = FakeCluster(lab(), forbidden=frozenset({REQUESTS, deployments, *maps}))
    cluster.objects[f"{KUBE_SYSTEM}/configmaps/kubelet-config"] = {"data": {"kubelet": "serverTLSBootstrap: true\n"}}
    facts = look(cluster, FakeNodes())
    lacks = "`kubectl upgrade-cp rbac` prints the required role"
    golden.check(facts.unsigned_kubelets, lacks)
    assert facts.add_ons == AddOns(
        kube_proxy=Unknown(f"you lack the permission to get the ConfigMap kube-proxy; {lacks}"),
        corefile=Unknown(f"you lack the permission to get the ConfigMap coredns; {lacks}"),
        dns_images=Unknown(f"you lack the permission to list Deployments in kube-system; {lacks}"),
    )


@pytest.mark.parametrize("version", ["", "kwok-v0.6.0", "fake"])
def test_a_node_without_a_kubelets_version_is_virtual_or_a_broken_control_plane(version: str) -> None:
    facts = look(FakeCluster([*lab(), node("burst", "10.0.0.1", version=version)]), FakeNodes())
    assert facts.virtual_nodes == ("burst",)
    assert "burst" not in {node.name for node in facts.nodes}
    with pytest.raises(PreflightError, match="reading the Nodes"):
        look(FakeCluster([node("cp1", "10.0.0.1", control_plane=True, version=version)]), FakeNodes())


def test_a_silent_api_server_is_an_error() -> None:
    class Down(FakeCluster):
        async def get(self, path: str) -> Json:
            raise ApiError(f"GET {path}: no answer")

    with pytest.raises(ApiError, match="no answer"):
        look(Down(lab()), FakeNodes())


@pytest.mark.parametrize("pem", ["", "-----BEGIN CERTIFICATE-----", PEM.replace("BEGIN", "START")])
def test_a_malformed_ca_certificate_is_refused(pem: str) -> None:
    with pytest.raises(PreflightError, match="kube-root-ca"):
        ca_hash({"data": {"ca.crt": pem}})


def test_probe_hosts_keeps_the_order_of_machines() -> None:
    machines = [Machine(name, "10.0.0.1") for name in ("b", "a", "c")]
    found = asyncio.run(probe_hosts(cast("Nodes", FakeNodes(down=frozenset({"a"}))), machines, ("host",)))
    assert list(found) == ["b", "a", "c"]
    assert found["a"] == Unknown("ssh to 10.0.0.1: Connection refused")
