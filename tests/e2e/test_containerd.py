"""Real nodes move from Debian's containerd to 2.3 and back."""

import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from bench.upgrade.workload import BUDGETS, DEPLOYMENTS, away
from tests.e2e.support.applications import SERVICES
from tests.e2e.support.containerd import CONFIG, assert_all_run, cluster, plan
from tests.e2e.support.figures import figure
from tests.e2e.support.operator import Operator
from tests.lab import add_ons, network, service_probe
from tests.lab.add_ons.images import push_busybox
from tests.lab.containerd_releases import NEW, OLD
from tests.lab.lab import NODES
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A package takes containerd to 2.3 and back without a failed request to a replicated application.",
    "nodes": ["1+2"],
    "versions": "v1.36",
    "has": ["containerd 1.6", "containerd 2"],
    "alone": True,
}


def deploy_web(lab):
    """Start the workload `web` of the layout typical, and return its Service's address."""
    image = push_busybox(lab.cache)
    text = Path(add_ons.__file__).with_name("workloads.yaml").read_text()
    objects = YAML(typ="safe").load_all(text.replace("busybox:lab", image))
    for path, body in zip((DEPLOYMENTS, BUDGETS, SERVICES), objects, strict=False):
        lab.api.must("POST", path, body)
    until("web", 180, lambda: away(lab.api.get(f"{DEPLOYMENTS}/web")))
    return lab.api.get(f"{SERVICES}/web")["spec"]["clusterIP"]


def open_file_limit(lab, when):
    """The soft and the hard limit inside a container."""
    kubectl = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
    limit = lab.run("cp1", f"{kubectl} exec deploy/web -- grep 'open files' /proc/1/limits").out.split()[3:5]
    sys.stdout.write(f"open files in a container, {when}: {limit}\n")
    return limit


def apply_and_probe(operator, file, address):
    """Every node reboots, so the requests come from w1 until the control plane is done, and then from cp1."""

    def probing(node):
        return service_probe.probing(str(network.NAMESPACES / network.namespace(node)), {"web": address})

    def a_worker_has_started():
        nodes = operator.lab.api.get(NODES)["items"]
        cordoned = any(node["spec"].get("unschedulable") for node in nodes if node["metadata"]["name"][0] == "w")
        return "" if cordoned or process.poll() is not None else "no worker is cordoned"

    with ExitStack() as from_worker:
        first = from_worker.enter_context(probing("w1"))
        process = operator.start("apply", file, "--yes")
        until("the control plane", 1800, a_worker_has_started)
        with probing("cp1") as second:
            from_worker.close()
            operator.end(process)
    failures = first["web"].failures + second["web"].failures
    sys.stdout.writelines(f"failed request: {failure}\n" for failure in failures)
    figure("containerd-service-requests", first["web"].sent + second["web"].sent, "requests", "reported")
    figure("containerd-service-failures", len(failures), "requests", "== 0")
    return failures


def test_a_package_there_and_back_without_a_failed_request(tmp_path):
    with cluster(1, 2) as (lab, reboots):
        operator, address = Operator(lab, tmp_path / "state"), deploy_web(lab)
        lab.run("w1", "apt-mark hold containerd")
        limit, config = open_file_limit(lab, "before"), lab.run("w1", f"cat {CONFIG}").out
        failures = []
        for requested, version in (("2.3", NEW), ("1.6", OLD)):
            file, _ = plan(operator, "--containerd", requested)
            operator.run("prepare", file)
            failures += apply_and_probe(operator, file, address)
            assert_all_run(lab, version)
            assert operator.skipped() == []
            assert open_file_limit(lab, f"with {version}") == limit
            assert lab.run("w1", f"cat {CONFIG}").out == config
            assert lines_with(lab.run("w1", "dpkg -l containerd").out, "hi ", version)
        assert reboots.count == {node.name: 2 for node in lab.nodes}
        assert failures == []
