"""The backup and the trials of a control plane whose etcd is external, and whose binaries are not installed."""

from contextlib import contextmanager

import pytest

from tests.e2e.support.actions import act, config_map, one_control_plane, try_control_plane
from tests.e2e.support.operator import FROM, TO
from tests.lab import services
from tests.lab.disasters import ETCDCTL
from tests.lab.faults import service_stopped

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The backup and the trials work without etcd's binaries on the node.",
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
    "has": ["external etcd"],
}

PKI = "/etc/kubernetes/pki"
EXTERNAL = {
    "endpoints": ["https://127.0.0.1:2379"],
    "caFile": f"{PKI}/etcd/ca.crt",
    "certFile": f"{PKI}/apiserver-etcd-client.crt",
    "keyFile": f"{PKI}/apiserver-etcd-client.key",
}
# kubeadm does not know this pod
TAKE_AWAY = """
cd /etc/kubernetes/manifests
sed 's/^  name: etcd$/  name: own-database/' etcd.yaml >/root/own-database.yaml
rm etcd.yaml
while pgrep -x etcd >/dev/null; do sleep 0.5; done
mv /root/own-database.yaml .
"""


def external(config):
    config["etcd"] = {"external": EXTERNAL}


@pytest.fixture(scope="module")
def lab():
    reasons = ["the external etcd cannot be copied", "authentication enabled", "may not take a snapshot"]
    with one_control_plane("the trial with an external etcd", may_skip=reasons) as cluster:
        cluster.run("cp1", TAKE_AWAY)
        cluster.wait_ready()
        with config_map(cluster, "kubeadm-config", "ClusterConfiguration", external):
            yield cluster


@contextmanager
def users(lab):
    """Let etcd give each client only what its user may do. The API server's may do everything with Kubernetes' keys."""
    lab.run(
        "cp1",
        f'etcdctl() {{ {ETCDCTL} "$@"; }}; set -e\n'
        "etcdctl user add root:secret; etcdctl user grant-role root root\n"
        "etcdctl role add kubernetes; etcdctl role grant-permission kubernetes --prefix=true readwrite ''\n"
        "etcdctl user add kube-apiserver-etcd-client --no-password\n"
        "etcdctl user grant-role kube-apiserver-etcd-client kubernetes\n"
        "etcdctl auth enable",
    )
    try:
        yield
    finally:
        lab.run("cp1", f"{ETCDCTL} --user root:secret auth disable")


def test_without_its_image_there_is_no_copy(lab):
    lab.run("cp1", "ctr --namespace k8s.io images ls -q | grep /etcd: | xargs ctr --namespace k8s.io images rm")
    with service_stopped(lab, services.REGISTRY):
        code, told = try_control_plane(lab)
    assert (code, "Not tried: the external etcd cannot be copied" in told) == (0, True), told


def test_the_new_api_server_starts_on_a_snapshot(lab):
    code, told = try_control_plane(lab)
    words = (
        f"Tried: API server, controller manager and scheduler of {TO} start with this node's settings and a snapshot"
    )
    assert (code, words in told, "which was not tried itself" in told) == (0, True, True), told


def test_a_backup_has_a_snapshot_and_a_rollback_is_tried_on_a_new_one(lab):
    code, told = act(lab, "backup-etcd", TO)
    assert (code, "snapshot of etcd: hash" in told) == (0, True), told
    assert "etcd-image" not in lab.run("cp1", "cat /proc/mounts").out
    assert "upgrade-cp-" not in lab.run("cp1", "ctr --namespace k8s.io snapshots ls").out
    code, told = act(lab, "try-control-plane", FROM, f"01234567-{TO}")
    assert (code, f"the API server of {FROM} would lose nothing" in told) == (0, True), told


def test_a_user_without_the_right_to_a_snapshot_is_told(lab):
    with users(lab):
        code, told = try_control_plane(lab)
    assert (code, "Not tried: " in told, "taking a snapshot" in told) == (0, True, False), told
    # Only recent versions of etcd tell an ordinary user whether authentication is enabled.
    assert "authentication enabled" in told or "may not take a snapshot" in told


def test_a_setting_that_breaks_the_api_server_is_found(lab):
    def lock(config):
        config["apiServer"]["extraArgs"] = [{"name": "feature-gates", "value": "DynamicResourceAllocation=false"}]

    with config_map(lab, "kubeadm-config", "ClusterConfiguration", lock):
        code, told = try_control_plane(lab)
    assert (code, "feature is locked to true" in told) == (1, True), told
