"""A typical production cluster is upgraded and rolled back on the first try, while its applications keep running."""

import re

import pytest

from tests.e2e.support import applications
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean, assert_upgraded
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator
from tests.lab import kubeadm_suite
from tests.lab.add_ons import flux_source
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A cluster with metrics-server and Flux is upgraded and rolled back, and no request to a replicated "
        "application fails."
    ),
    "nodes": ["3+2"],
    "versions": "v1.36 to v1.37",
    "has": ["containerd 2", "flannel"],
    "alone": True,
}

RESOLV_CONF = "/run/systemd/resolve/resolv.conf"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a typical cluster", 3, 2, layout="typical", like_ubuntu=True) as cluster:
        yield cluster


def assert_served(name, requests):
    for service, sent in requests.items():
        figure(f"typical-{name}-{service}-failed", len(sent.failures), f"of {sent.sent}", "0 for several replicas")
    assert requests["web"].sent > 100
    assert requests["web"].failures == []
    # A single replica is down while a drain moves it.
    assert len(requests["solo"].failures) <= requests["solo"].sent / 10


def assert_add_ons_work(lab):
    lab.wait_settled()
    until("Flux", 120, lambda: flux_source.not_applied(lab.api), every=2)
    assert lab.api.get("/apis/metrics.k8s.io/v1beta1/nodes")["items"]
    for node in lab.nodes:
        running = lab.api.get(f"/api/v1/nodes/{node.name}/proxy/configz")["kubeletconfig"]
        assert (running["resolvConf"], running["cgroupDriver"]) == (RESOLV_CONF, "systemd"), node.name


def test_the_upgrade_disturbs_no_application(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    with applications.long_job(lab):
        plan = str(operator.plan(tmp_path / "p.yaml", "--surge", *WAIVER))
        prepared = operator.run("prepare", plan)
        print(prepared.stdout)  # noqa: T201 - the forecast, beside the outcome
        assert "default/files" in prepared.stdout + prepared.stderr
        with (
            applications.requests_to_services(lab) as requests,
            applications.every_second(lambda: applications.ready_members(lab)) as members,
        ):
            operator.run("apply", plan, "--yes")
    figure("typical-fewest-ready-members", min(members), "of 3", ">= 2")
    assert_served("upgrade", requests)
    assert_upgraded(lab)
    assert operator.skipped() == []
    assert applications.job_succeeded(lab)
    assert min(members) >= 2
    assert_add_ons_work(lab)


def test_the_upgraded_cluster_passes_the_suite_of_kubeadm(lab):
    assert set(kubelet_versions(lab).values()) == {TO}
    done = kubeadm_suite.run_against(lab.cache, lab.place)
    assert done.code == 0, done.out[-5000:]
    assert re.search(r"SUCCESS! -- [1-9]\d Passed \| 0 Failed", done.out)


def test_the_rollback_disturbs_no_application(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = tmp_path / "rollback.yaml"
    plan.write_text(operator.run("rollback", *WAIVER).stdout)
    with applications.requests_to_services(lab) as requests:
        operator.run("apply", str(plan), "--yes")
    assert_served("rollback", requests)
    assert set(kubelet_versions(lab).values()) == {FROM}
    assert operator.skipped() == []
    assert_clean(lab)
    assert_add_ons_work(lab)
