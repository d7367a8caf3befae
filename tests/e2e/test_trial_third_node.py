"""Only one trial reads all objects, but a fault that only the last control plane node has still stops the run."""

import re
from contextlib import contextmanager

import pytest
import yaml

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import FROM, TO, WAIVER, Operator, stage
from tests.lab.disasters import ETCDCTL
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A broken setting, image or etcd member on only the third control plane node stops the run.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
}

MANIFESTS = "sha256sum /etc/kubernetes/manifests/*; kubeadm version -o short"
NOT_READ_AGAIN = "its objects equal"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("faults on the third control plane node", 3, 0) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def operator(lab, tmp_path_factory):
    return Operator(lab, tmp_path_factory.mktemp("state"))


@pytest.fixture(scope="module")
def order(operator):
    """The nodes in the order of their trials. It depends on etcd's leader."""
    plan = operator.plan(operator.state / "first.yaml", *WAIVER)
    return list(stage(yaml.safe_load(plan.read_text()), "trial")["targets"])


@contextmanager
def patched(lab, node, component, flag):
    patch = f"/etc/kubernetes/patches/{component}0+json.yaml"
    text = f'- {{op: add, path: /spec/containers/0/command/-, value: "{flag}"}}'
    lab.run(node, f"mkdir -p /etc/kubernetes/patches && echo '{text}' >{patch}")
    try:
        yield
    finally:
        lab.run(node, "rm -r /etc/kubernetes/patches")


def forget_trials(lab, order):
    for node in order:
        lab.run(node, "rm -f /var/lib/upgrade-cp/keep-*/tried-*")


def stopped_apply(lab, operator, order):
    """The output of an apply that the third trial has stopped. No node may have changed."""
    forget_trials(lab, order)
    before = [lab.run(node, MANIFESTS).out for node in order]
    plan = operator.plan(operator.state / "plan.yaml", *WAIVER)
    output = operator.run("apply", str(plan), "--yes", "--verbose", code=5).stderr
    operator.run("abort", "--yes")
    assert lines_with(output, f"try-control-plane on {order[2]} exited 1")
    assert [lab.run(node, MANIFESTS).out for node in order] == before
    assert set(kubelet_versions(lab).values()) == {FROM}
    return output


def test_objects_are_read_again_only_by_an_api_server_with_other_settings(lab, operator, order):
    with patched(lab, order[2], "kube-apiserver", "--runtime-config=batch/v1=true"):
        plan = operator.plan(operator.state / "plan.yaml", *WAIVER)
        for _ in range(2):  # etcd is compacted every five minutes, and copies from before and after cannot be compared
            forget_trials(lab, order)
            done = operator.run("prepare", str(plan), "--verbose")
            output = done.stdout + done.stderr
            if "compaction" not in output:
                break
    assert [bool(lines_with(output, node, NOT_READ_AGAIN)) for node in order] == [False, True, False], output
    assert [bool(lines_with(output, node, "kinds of objects")) for node in order] == [True, False, True], output
    assert "did not report" not in output


def test_a_broken_setting(lab, operator, order):
    with patched(lab, order[2], "kube-scheduler", "--no-such-flag=1"):
        output = stopped_apply(lab, operator, order)
    assert lines_with(output, f"kube-scheduler {TO}", "no-such-flag")


def test_a_damaged_image(lab, operator, order):
    binaries = "/var/lib/containerd/*overlayfs/snapshots/*/fs/usr/local/bin/kube-controller-manager"
    found = lab.run(order[2], f"ls {binaries}").out.split()
    (binary,) = (file for file in found if TO in lab.run(order[2], f"{file} --version").out)
    lab.run(order[2], f"cp {binary} /root/whole && dd if=/dev/zero of={binary} bs=4096 seek=1 count=1024 conv=notrunc")
    try:
        output = stopped_apply(lab, operator, order)
    finally:
        lab.run(order[2], f"cat /root/whole >{binary}")
    assert lines_with(output, f"kube-controller-manager {TO}", "SIGSEGV")


def test_a_damaged_etcd_member(lab, operator, order):
    """Three bytes of one object change in the member's database file, which has no checksums."""
    key = "/registry/podtemplates/default/damaged"
    template = {"spec": {"containers": [{"name": "none", "image": "none"}]}}
    lab.api.must(
        "POST", "/api/v1/namespaces/default/podtemplates", {"metadata": {"name": "damaged"}, "template": template}
    )
    damage = rf"""
        cd /var/lib/etcd/member/snap
        until grep -qaF {key} db; do sleep 0.1; done
        pkill -STOP -x etcd # every write moves the page that holds the newest objects
        for at in $(LC_ALL=C grep -obazP '(?s){key}.{{1,20}}?\Kk8s$' db | tr '\0' '\n' | cut -d : -f 1); do
            printf XXX | dd of=db bs=1 seek=$at conv=notrunc status=none
        done
        pkill -CONT -x etcd
    """

    def stored(node):
        return lab.run(node, f"{ETCDCTL} get {key} --print-value-only | head -c 3").out

    for _ in range(5):  # etcd may have been stopped in the middle of a commit
        lab.run(order[2], damage)
        if stored(order[2]) == "XXX":
            break
    assert [stored(node) for node in order] == ["k8s", "k8s", "XXX"]
    output = stopped_apply(lab, operator, order)
    assert re.search(r"cannot read .*podtemplates.default.damaged", output), output
