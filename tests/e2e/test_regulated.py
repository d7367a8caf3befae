"""A control plane with KMS, OIDC, audit and authorization webhooks and a LimitRange. The tests run in this order."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import pytest

from tests.e2e.support.actions import act, config_map
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import regulated
from tests.lab.api import MERGE, Api
from tests.lab.disasters import ETCDCTL
from tests.lab.errors import LabError
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "With KMS, OIDC, audit and authorization webhooks and a LimitRange, an upgrade and its rollback finish.",
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

OLD, NEW = "v1.33.4", "v1.34.3"
SECRETS = "/api/v1/namespaces/default/secrets"


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("regulated")


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a regulated company's cluster", 1, 1, audit=False, **DOWNLOADED_HOP) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def operator(lab, directory):
    with regulated.regulated(lab, directory) as kubeconfig:
        lab.api.must("POST", SECRETS, {"metadata": {"name": "counter"}})
        yield Operator(lab, directory / "state", kubeconfig=kubeconfig)


@contextmanager
def no_failed_write_of_a_secret(lab, name):
    """Write five times a second, without retries. A write may wait while the only API server restarts."""
    api, done, results = Api(lab.kubeconfig, limit=120), Event(), []

    def write():
        while not done.wait(0.2):
            try:
                code, answer = api.ask("PATCH", f"{SECRETS}/counter", {"stringData": {"n": str(len(results))}}, MERGE)
                results.append("" if code == 200 else f"{time.strftime('%X')} {code} {answer}")
            except (OSError, LabError) as error:
                results.append(f"{time.strftime('%X')} {error!r}")

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()
    failures = [result for result in results if result]
    figure(f"regulated-{name}-secret-writes-failed", len(failures), f"of {len(results)}", "0")
    assert len(results) > 100
    assert failures == []


def assert_finished(lab, operator, output, version, starts):
    assert set(kubelet_versions(lab).values()) == {version}
    assert operator.skipped() == []
    assert lines_with(output, "All workloads", "healthy"), output
    for node in ("cp1", "w1"):
        assert regulated.kms_history(lab, node) == ["start", *["stop", "start"] * (starts - 1)]


@pytest.mark.usefixtures("operator")
def test_the_services_of_the_company_are_in_use(lab, directory):
    assert "k8s:enc:kms:v2:company:" in lab.run("cp1", f"{ETCDCTL} get /registry/secrets/default/counter -w fields").out
    assert lab.api.ask("GET", "/api/v1/namespaces/vault/configmaps")[0] == 403
    assert {"/audit", "/authorize"} <= set((directory / "requests.log").read_text().split())


def test_the_upgrade_finishes_at_the_first_try(lab, operator, directory):
    plan = operator.plan(directory / "p.yaml", *WAIVER)
    with no_failed_write_of_a_secret(lab, "upgrade"):
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    lab.run("w1", "cp /usr/bin/kubelet /root/new-kubelet")
    assert_finished(lab, operator, output, NEW, starts=2)
    assert lines_with(output, "try-control-plane", "done")
    for node in ("cp1", "w1"):
        assert lab.api.get(f"{regulated.KUBE_SYSTEM}/pods/kms-{node}")["status"]["phase"] == "Pending"
    assert lines_with(output, "kube-system/kms", "qosClass"), output


def test_the_rollback_finishes_at_the_first_try(lab, operator, directory):
    plan = directory / "rollback.yaml"
    plan.write_text(operator.run("rollback", *WAIVER).stdout)
    with no_failed_write_of_a_secret(lab, "rollback"):
        output = operator.run("apply", str(plan), "--yes").stderr
    assert_finished(lab, operator, output, OLD, starts=3)


@pytest.mark.usefixtures("operator")
@pytest.mark.parametrize(("component", "flag"), [("etcd", "enable-v2"), ("apiServer", "cloud-provider")])
def test_the_trial_still_rejects_a_removed_flag(lab, component, flag):
    def add_flag(config):
        settings = config["etcd"]["local"] if component == "etcd" else config[component]
        settings.setdefault("extraArgs", []).append({"name": flag, "value": "false"})

    act(lab, "apt-fetch-packages", NEW.removeprefix("v"), NEW.rpartition(".")[0])
    act(lab, "pull-images", NEW, "registry.k8s.io", "none", "control-plane")
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", add_flag):
        code, output = act(lab, "try-control-plane", NEW)
    assert (code, bool(lines_with(output, "Failed:", flag))) == (1, True), output


@pytest.mark.usefixtures("operator")
def test_the_copies_of_a_static_pod_overlap_if_the_kubelet_is_replaced_by_hand(lab):
    """So the other tests would notice an overlap."""
    starts = regulated.kms_history(lab, "w1").count("start")
    lab.run("w1", "mv /root/new-kubelet /usr/bin/kubelet && systemctl restart kubelet")
    lab.run("w1", f"until [ $(grep -c start {regulated.KMS_DIRECTORY}/history) -gt {starts} ]; do sleep 0.5; done")
    assert "overlap" in regulated.kms_history(lab, "w1")
