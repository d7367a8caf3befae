"""The virtual IP of the cluster's endpoint."""

from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import Facts
from tests.support import golden
from tests.support.checks import findings_of, results_of, with_host
from tests.support.sample_facts import sample_facts


def _held(facts: Facts, name: str, managers: str) -> Facts:
    servers = {"kubelet": "10.0.0.2:6443", "endpoint": "api.example:6443"}
    seen = EndpointSeen(**servers, own=True, ready=True, said="", virtual_ip="10.0.0.5", virtual_ip_managers=managers)
    return with_host(facts, name, endpoint=seen)


def test_nothing_is_said_behind_a_load_balancer() -> None:
    assert results_of(sample_facts(), "virtual-ip") == []


def test_the_holder_is_named() -> None:
    (said,) = results_of(_held(sample_facts(), "cp2", "kube-vip.yaml"), "virtual-ip")
    golden.check(said, "info", "cp2", "10.0.0.5")
    assert "kube-vip.yaml" in said


def test_an_address_that_cannot_be_moved_is_a_warning() -> None:
    (said,) = results_of(_held(sample_facts(), "cp2", ""), "virtual-ip")
    assert said.startswith("warn cp2: ")
    golden.check(said)


def test_bgp_without_a_health_check_is_a_warning():
    seen = EndpointSeen(kubelet="a:1", endpoint="b:1", own=True, ready=True, said="", bgp_without_health_check=True)
    (finding,) = findings_of(with_host(sample_facts(), "cp2", endpoint=seen), "virtual-ip")
    assert (finding.level.value, finding.node) == ("warn", "cp2")
    assert "control_plane_health_check_address" in finding.fix


def test_two_holders_are_one_warning():
    (finding,) = findings_of(_held(_held(sample_facts(), "cp1", "vip.yaml"), "cp2", "vip.yaml"), "virtual-ip")
    assert finding.level.value == "warn"
    assert finding.message.startswith("cp1, cp2: ")
