"""A cluster whose nodes have only IPv6, also for ssh, packages and images. The tests run in this order."""

import json
from contextlib import contextmanager
from ipaddress import ip_address

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import node_states
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.restarts import firewalls_that_held, not_serving
from tests.lab.in_cluster_probe import probing_in_cluster
from tests.lab.spec import GATEWAY, IPV6_GATEWAY, REPOSITORY_PORT
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Without IPv4, `prepare`, an upgrade and its rollback finish, and no request from a worker fails.",
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "has": ["IPv6 only"],
    "alone": True,
}

OLD, NEW = "v1.33.4", "v1.34.3"
# the longest time for which connections are held
REQUEST_TIMEOUT = 120


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("ipv6")


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a cluster without IPv4", 1, 1, layout="ipv6", **DOWNLOADED_HOP) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def operator(lab, directory):
    return Operator(lab, directory / "state")


@pytest.fixture(scope="module")
def plan(operator, directory):
    return operator.plan(directory / "p.yaml", *WAIVER)


def assert_no_ipv4(lab):
    for node in ("cp1", "w1"):
        interfaces = json.loads(lab.run(node, "ip -4 -json address").out)
        assert [address["local"] for interface in interfaces for address in interface["addr_info"]] == ["127.0.0.1"]
        routes = json.loads(lab.run(node, "ip -4 -json route show table all").out)
        assert {route["dev"] for route in routes} == {"lo"}
        # the package repository listens at both addresses
        lab.run(node, f": </dev/tcp/{IPV6_GATEWAY}/{REPOSITORY_PORT}")
        assert "Network is unreachable" in lab.run(node, f": </dev/tcp/{GATEWAY}/{REPOSITORY_PORT}", check=False).err
        assert ip_address(lab.run(node, "echo $SSH_CONNECTION").out.split()[0]).version == 6


@contextmanager
def no_failed_request_from_the_worker(lab, name):
    with (
        probing_in_cluster(lab, timeout=REQUEST_TIMEOUT) as through_service,
        probing_in_cluster(lab, timeout=REQUEST_TIMEOUT, direct=lab.spec.reachable_endpoint) as direct,
    ):
        yield
    probes = {"service": through_service, "direct": direct}
    for route, probe in probes.items():
        writes = probe.availability("write")
        figure(f"ipv6-{name}-{route}-writes-failed", len(writes.failures), f"of {writes.requests}", "0")
        figure(f"ipv6-{name}-{route}-slowest-write", writes.slowest, "s", "reported")
    for route, probe in probes.items():
        assert probe.availability().failures == [], route
        assert probe.availability("write").requests > 50, route
        assert probe.availability("write").delayed > 0, route


def apply_and_verify(lab, operator, plan, version):
    with no_failed_request_from_the_worker(lab, version):
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert firewalls_that_held(output) == {"ip6tables"}
    assert not_serving(lab, version) == ""
    assert node_states(lab) == dict.fromkeys(("cp1", "w1"), (version, "True", False))
    assert operator.skipped() == []
    assert "upgrade-cp" not in lab.run("cp1", "ip6tables-save; iptables-save").out
    assert_no_ipv4(lab)


def test_nodes_pods_and_services_have_only_ipv6(lab):
    assert_no_ipv4(lab)
    pods, services = lab.api.get("/api/v1/pods")["items"], lab.api.get("/api/v1/services")["items"]
    assert {ip_address(address["ip"]).version for pod in pods for address in pod["status"]["podIPs"]} == {6}
    assert {family for service in services for family in service["spec"]["ipFamilies"]} == {"IPv6"}


def test_prepare_pulls_the_images_and_runs_the_trials(lab, operator, plan):
    images = "ctr --namespace k8s.io images list --quiet"
    assert NEW not in lab.run("cp1", images).out
    prepared = operator.run("prepare", str(plan))
    output = prepared.stdout + prepared.stderr
    assert f"kube-apiserver:{NEW}" in lab.run("cp1", images).out
    assert f"kube-proxy:{NEW}" in lab.run("w1", images).out
    assert lines_with(output, "Tried:", "etcd", NEW), output
    assert lines_with(output, "Tried:", "fd99:100:", "Service", "kubernetes.default"), output
    assert lines_with(output, "forecast", "2 of 2"), output
    assert not lines_with(output, "skipped"), output
    assert not_serving(lab, OLD) == ""


def test_no_request_fails_during_the_upgrade(lab, operator, plan):
    apply_and_verify(lab, operator, plan, NEW)


def test_no_request_fails_during_the_rollback(lab, operator, directory):
    plan = directory / "rollback.yaml"
    plan.write_text(operator.run("rollback", *WAIVER).stdout)
    apply_and_verify(lab, operator, plan, OLD)
