"""Nodes that lack their sandbox image, and then nodes whose disks are close to the kubelet's eviction threshold."""

import re

import pytest
from ruamel.yaml import YAML

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import show
from tests.e2e.support.hops import versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.lab import NODES

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A missing sandbox image stops a run before any restart. The disk space that `plan` asks for is enough.",
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
}

# the kubelet's default for imagefs.available
THRESHOLD = 0.15
MIB_ABOVE_THRESHOLD = {"cp1": 700, "w1": 300}
CONFIG = "/etc/containerd/config.toml"
MISSING = "registry.k8s.io/pause:0.1"
# A lab node's root is an overlay on the kubelet's disk. On a real machine, df shows the same device for both.
ONE_DEVICE = r"""
device=$(df --output=source /var/lib/containerd | tail -n 1)
printf '#!/bin/sh\n/usr/bin/df "$@" | sed "s,^overlay ,%s ,"\n' "$device" >/usr/local/bin/df
chmod 755 /usr/local/bin/df
"""
FREE = "stat -f -c '%a %S %b' /var/lib/kubelet"
RECORD_FREE = f'systemd-run --quiet sh -c "while sleep 0.3; do {FREE} >>/run/free; done"'


@pytest.fixture(scope="module")
def lab():
    disks = {"small_nodes": tuple(MIB_ABOVE_THRESHOLD), "disk_gib": 10, "disk_mib_per_second": 500}
    with new_cluster("the disk budget", 1, 1, **disks, **DOWNLOADED_HOP) as cluster:
        yield cluster


def mib_above_threshold(sample):
    available, block_bytes, blocks = map(int, sample.split())
    return int((available - blocks * THRESHOLD) * block_bytes) >> 20


def disk_findings(plan):
    entries = YAML(typ="safe").load(plan.read_text())["preflight"]
    return {entry["node"]: entry for entry in entries if entry["check"] == "disk-room" and entry["result"] != "pass"}


def pressure_conditions(lab):
    conditions = (each for node in lab.api.get(NODES)["items"] for each in node["status"]["conditions"])
    return [(each["status"], each["lastTransitionTime"]) for each in conditions if each["type"] == "DiskPressure"]


def test_a_missing_sandbox_image_stops_the_run_before_any_restart(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    processes = "pgrep -x 'etcd|kube-apiserver|kubelet'"
    for node in MIB_ABOVE_THRESHOLD:
        setting = f'sandbox_image = "{MISSING}"'
        lab.run(node, f"sed -i.before 's,sandbox_image = .*,{setting},' {CONFIG} && systemctl restart containerd")
    try:
        before = lab.run("cp1", processes).out
        stopped = operator.run("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes", code=5)
        assert MISSING in stopped.stderr
        assert lab.run("cp1", processes).out == before
        operator.run("abort", "--yes")
    finally:
        for node in MIB_ABOVE_THRESHOLD:
            lab.run(node, f"mv {CONFIG}.before {CONFIG} && systemctl restart containerd")


def test_freeing_what_plan_asks_for_is_enough(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    for node, mib in MIB_ABOVE_THRESHOLD.items():
        ballast = mib_above_threshold(lab.run(node, f"sync -f /var/lib/kubelet; {FREE}").out) - mib
        lab.run(node, f"{ONE_DEVICE}\nfallocate -l {ballast}M /var/lib/ballast")
    conditions = pressure_conditions(lab)

    findings = disk_findings(operator.plan(tmp_path / "blocked.yaml", *WAIVER, code=4))
    assert {node: entry["result"] for node, entry in findings.items()} == {"cp1": "blocker", "w1": "blocker"}
    freed = {node: int(re.search(r"\d+", entry["fix"])[0]) for node, entry in findings.items()}
    for node, mib in freed.items():
        lab.run(node, f"truncate -s -{mib}M /var/lib/ballast && sync -f /var/lib/kubelet && {RECORD_FREE}")

    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    assert disk_findings(plan) == {}
    operator.run("prepare", str(plan))
    operator.run("apply", str(plan), "--yes")

    least = {node: min(map(mib_above_threshold, lab.run(node, "cat /run/free").out.splitlines())) for node in freed}
    show(f"MiB freed: {freed}; least MiB above the eviction threshold: {least}")
    assert min(least.values()) > 0
    assert pressure_conditions(lab) == conditions
    assert {status for status, _ in conditions} == {"False"}
    assert operator.skipped() == []
    assert versions(lab) == {str(max(lab.spec.versions))}
