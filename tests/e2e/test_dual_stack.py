"""A dual-stack cluster, with clients of the API and of a Service in both families. The tests run in this order."""

from contextlib import ExitStack, contextmanager
from ipaddress import ip_address

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import node_states
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.restarts import firewalls_that_held, not_serving
from tests.lab import network, service_probe, small_site
from tests.lab.in_cluster_probe import probing_in_cluster
from tests.lab.spec import API_PORT, host_and_port
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "With dual stack, no request over IPv4 or IPv6 fails during an upgrade and its rollback.",
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "has": ["dual stack"],
    "alone": True,
}

OLD, NEW = "v1.33.4", "v1.34.3"
NODES = ("cp1", "w1")
# the longest time for which connections are held
REQUEST_TIMEOUT = 120


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("dual-stack")


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a dual-stack cluster", 1, 1, layout="dual-stack", **DOWNLOADED_HOP) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def operator(lab, directory):
    return Operator(lab, directory / "state")


@pytest.fixture(scope="module")
def site(lab):
    """The addresses of an application that runs on both nodes and is never evicted, by IP family."""
    addresses = {family(ip): host_and_port(ip, 80) for ip in small_site.deploy_dual_stack(lab, "site")}
    ask = " && ".join(f"curl --silent --show-error --max-time 2 http://{address}/" for address in addresses.values())
    until("the Service", 60, lambda: "".join(lab.run(node, ask, check=False).err for node in NODES))
    return addresses


def family(address):
    return f"IPv{ip_address(address).version}"


def assert_dual_stack(lab):
    both = ["IPv4", "IPv6"]
    for node in lab.api.get("/api/v1/nodes")["items"]:
        addresses = [one["address"] for one in node["status"]["addresses"] if one["type"] == "InternalIP"]
        assert [*map(family, addresses)] == both, node["metadata"]["name"]
    # The drains replace the pods of CoreDNS, which shows what new pods get.
    for selector in ("app%3Dsite", "k8s-app%3Dkube-dns"):
        pods = lab.api.get(f"/api/v1/pods?labelSelector={selector}&fieldSelector=status.phase%3DRunning")["items"]
        assert pods, selector
        for pod in pods:
            assert [family(one["ip"]) for one in pod["status"]["podIPs"]] == both, pod["metadata"]["name"]
    ranges = lab.api.get("/apis/networking.k8s.io/v1/servicecidrs/kubernetes")["spec"]["cidrs"]
    assert [family(one.partition("/")[0]) for one in ranges] == both


@contextmanager
def no_failed_request(lab, site, name):
    """Send requests to the API from the worker, and to the application from both nodes."""
    control_plane = lab.spec.in_each_family(lab.spec.node("cp1"))
    routes = {"service": ""} | {family(own.address): host_and_port(own.address, API_PORT) for own in control_plane}
    with ExitStack() as stack:
        api_probes = {
            route: stack.enter_context(probing_in_cluster(lab, timeout=REQUEST_TIMEOUT, direct=server))
            for route, server in routes.items()
        }
        site_probes = {
            node: stack.enter_context(service_probe.probing(str(network.NAMESPACES / network.namespace(node)), site))
            for node in NODES
        }
        yield
    to_api = {route: probe.availability() for route, probe in api_probes.items()}
    to_site = {f"{node}-{ip}": sent for node, probe in site_probes.items() for ip, sent in probe.items()}
    for route, requests in to_api.items():
        figure(f"dual-stack-{name}-api-{route}-failed", len(requests.failures), f"of {requests.requests}", "0")
        figure(f"dual-stack-{name}-api-{route}-slowest", requests.slowest, "s", "reported")
    for route, requests in to_site.items():
        figure(f"dual-stack-{name}-site-{route}-failed", len(requests.failures), f"of {requests.sent}", "0")
    for route, requests in to_api.items():
        assert requests.failures == [], route
        assert requests.requests > 100, route
        assert requests.delayed > 0, route
    for route, requests in to_site.items():
        assert requests.failures == [], route
        assert requests.sent > 100, route


def apply_and_verify(lab, operator, site, plan, version):
    with no_failed_request(lab, site, version):
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert firewalls_that_held(output) == {"iptables"}
    assert not_serving(lab, version) == ""
    assert node_states(lab) == dict.fromkeys(NODES, (version, "True", False))
    assert "upgrade-cp" not in lab.run("cp1", "ip6tables-save; iptables-save").out
    assert_dual_stack(lab)


def test_nodes_pods_and_services_have_both_families(lab, site):
    assert [*site] == ["IPv4", "IPv6"]
    assert_dual_stack(lab)


def test_no_request_fails_during_the_upgrade(lab, operator, site, directory):
    apply_and_verify(lab, operator, site, operator.plan(directory / "p.yaml", *WAIVER), NEW)


def test_no_request_fails_during_the_rollback(lab, operator, site, directory):
    plan = directory / "rollback.yaml"
    plan.write_text(operator.run("rollback", *WAIVER).stdout)
    apply_and_verify(lab, operator, site, plan, OLD)
