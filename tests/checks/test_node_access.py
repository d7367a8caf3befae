"""Whether every node can be reached, and is the one that its Node describes."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import Facts, Kubeadm
from kubectl_upgrade.model.host.certificates import Identity
from kubectl_upgrade.model.host.configuration import ConfiguredPaths
from kubectl_upgrade.model.unknown import Unknown
from tests.support import golden
from tests.support.checks import TARGET, findings_of, host_of, messages_of, with_add_ons, with_host
from tests.support.sample_facts import sample_facts


def test_an_unreachable_node_is_reported_with_a_command_to_try():
    facts = sample_facts()
    silent = replace(facts, hosts={**facts.hosts, "cp3": Unknown("connection refused")})
    (finding,) = findings_of(silent, "nodes-reachable")
    assert (finding.node, f"`ssh {facts.control_planes[2].internal_ip} true`" in finding.fix) == ("cp3", True)
    assert "--exclude" not in finding.fix


def test_a_node_that_does_not_answer_blocks() -> None:
    facts = sample_facts()
    facts = replace(facts, hosts={**facts.hosts, "w1": Unknown("Connection refused")})
    golden.check(messages_of(facts, "nodes-reachable"), "w1")
    assert "--exclude w1" in findings_of(facts, "nodes-reachable")[0].fix


def test_a_control_plane_without_facts_blocks() -> None:
    facts = sample_facts()
    hosts = {name: host for name, host in facts.hosts.items() if name != "cp2"}
    golden.check(messages_of(replace(facts, hosts=hosts), "nodes-reachable"), "cp2")


def test_shared_and_missing_addresses_are_reported() -> None:
    facts = sample_facts(nodes={"w1": {"internal_ip": ""}, "w2": {"internal_ip": "10.0.0.11"}})
    golden.check(messages_of(facts, "node-addresses"), "w1", "w2", "cp1")


def test_a_virtual_ip_is_not_a_nodes_address() -> None:
    shared = {"internal_ip": "10.0.0.1"}
    (finding,) = findings_of(sample_facts(nodes={"cp1": shared, "cp2": shared}), "node-addresses")
    assert (finding.node, finding.level) == ("cp2", Level.BLOCKER)
    assert "--node-ip=ADDRESS" in finding.fix
    gone = sample_facts(nodes={"cp1": shared, "cp2": shared | {"ready": False}})
    (finding,) = findings_of(gone, "node-addresses")
    golden.check(finding.fix, "cp2")


def test_a_node_that_reports_a_virtual_ip_as_its_address_is_mentioned() -> None:
    """While the node holds the virtual IP, ssh reaches it there."""

    def advertising(facts: Facts, address: str) -> Facts:
        return replace(facts, static_pods=tuple(replace(pod, advertised=address) for pod in facts.static_pods))

    at_endpoint = {"cp1": {"internal_ip": "10.0.0.1"}}
    facts = sample_facts(nodes=at_endpoint)
    (finding,) = findings_of(advertising(facts, "10.0.0.11:6443"), "node-addresses")
    assert (finding.node, finding.level, "--node-ip" in finding.fix) == ("cp1", Level.WARN, True)
    assert messages_of(advertising(facts, "10.0.0.1:6443"), "node-addresses") == [], (
        "the only API server has this address"
    )
    single = sample_facts(control_planes=1, nodes=at_endpoint)
    assert messages_of(advertising(single, "192.168.0.1:6443"), "node-addresses") == [], "its machine has two addresses"


@pytest.mark.parametrize("address", ["127.0.0.1", "::1", "::ffff:127.0.0.1", "169.254.169.254", "::", "bastion"])
def test_an_address_that_does_not_lead_to_the_node_is_reported(address: str) -> None:
    """A kubelet writes its own Node's addresses."""
    facts = sample_facts(nodes={"w1": {"internal_ip": address}})
    golden.check(messages_of(facts, "node-addresses"), address, "w1", "InternalIP")


def test_a_machine_that_is_another_node_blocks() -> None:
    facts = sample_facts()
    known = "sha256:" + "a" * 64
    facts = with_host(facts, "w1", identity=Identity(user="system:node:cp1", authorities=(known,)))
    facts = with_host(facts, "w2", identity=Identity(user="system:node:w2", authorities=("sha256:" + "b" * 64,)))
    facts = with_host(facts, "cp2", identity=Unknown("no /etc/kubernetes/kubelet.conf on this node"))
    cp2, w1, w2 = messages_of(facts, "node-identity")
    golden.check(cp2, "/etc/kubernetes/kubelet.conf")
    golden.check(w1, "w1", "10.0.0.14")
    golden.check(w2)
    assert {"node-identity"} <= {
        check_result.check for check_result in blockers(run_checks(facts, CheckContext(TARGET)))
    }


@pytest.mark.parametrize(("target", "blocks"), [("v1.32.13", False), ("v1.31.14", True)])
def test_a_kubelet_may_log_in_without_a_certificate(target: str, *, blocks: bool) -> None:
    """By a credential plugin. kubeadm 1.32 and later asks the API server for the node's name."""
    facts = sample_facts(version="v1.31.9")
    identity = replace(host_of(facts, "w1").identity, certificate=False)
    found = findings_of(with_host(facts, "w1", identity=identity), "node-identity", target)
    assert [(one.level, one.node) for one in found] == ([(Level.BLOCKER, "w1")] if blocks else [])


OLD, NEW = "old-lb.example.com:6443", "new-lb.example.com:6443"
GONE = "curl: (6) Could not resolve host: old-lb.example.com"


@pytest.mark.parametrize(
    ("configured", "admin", "proxy", "answer", "blocks"),
    [
        (OLD, NEW, NEW, GONE, True),
        (OLD, NEW, "", GONE, True),
        (OLD, OLD, NEW, "", True),
        (OLD, NEW, NEW, "ok", False),
        (NEW, NEW, NEW, "", False),
        ("new-lb.example.com", NEW, NEW, "", False),
    ],
)
def test_an_endpoint_that_is_gone_blocks(configured: str, admin: str, proxy: str, answer: str, *, blocks: bool) -> None:
    """kubeadm writes it into kube-proxy's kubeconfig."""
    facts = sample_facts()
    config = replace(facts.kubeadm_config, control_plane_endpoint=configured)
    facts = with_add_ons(replace(facts, kubeadm_config=config), kube_proxy_server=proxy)
    seen = EndpointSeen(kubelet="10.0.0.11:6443", endpoint=admin, own=False, ready=admin == NEW, said=GONE)
    for node in ("cp1", "cp2", "cp3"):
        paths = ConfiguredPaths(etcd_data="", missing=(), endpoint=answer)
        facts = with_host(facts, node, endpoint=seen, configured_paths=paths)
    found = findings_of(facts, "cluster-endpoint")
    assert [one.level for one in found] == ([Level.BLOCKER] if blocks else [])
    assert all(GONE in one.message for one in found)
    without = replace(facts, kube_proxy=Unknown("no DaemonSet kube-system/kube-proxy"))
    assert findings_of(without, "cluster-endpoint") == []


def test_a_machine_that_contradicts_its_nodes_role_is_reported() -> None:
    facts = sample_facts()
    host = host_of(facts, "w1")
    assert isinstance(host.kubeadm, Kubeadm)
    facts = with_host(facts, "w1", kubeadm=replace(host.kubeadm, initialised=False, control_plane=True))
    found = messages_of(facts, "nodes-initialised")
    assert len(found) == 2
    golden.check(found[0], "w1")
    golden.check(found[1])


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"apiserver": Unknown("curl: not found")}, "cp2: could not query the API server: curl: not found"),
        ({"kubelet": Unknown("no systemd")}, "cp2: could not query the kubelet: no systemd"),
        ({"etcd": Unknown("no etcd runs here")}, "cp2: could not query etcd: no etcd runs here"),
        (
            {"apiserver": Apiserver(ready=False, version=None, said="connection refused")},
            "cp2: the API server is not ready: connection refused",
        ),
    ],
)
def test_everything_that_apply_will_ask_must_answer_now(changes: dict[str, Any], message: str) -> None:
    assert messages_of(with_host(sample_facts(), "cp2", **changes), "node-answers") == [message]


def test_an_etcd_outside_static_pods_has_a_fix() -> None:
    facts = with_host(sample_facts(), "cp1", etcd=Unknown("no /etc/kubernetes/manifests/etcd.yaml on this node"))
    (finding,) = findings_of(facts, "node-answers")
    golden.check(finding.fix, "etcd.external")
