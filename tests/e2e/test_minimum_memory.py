"""A single control plane node with 2 GiB of memory, which is kubeadm's minimum, and at times a nearly full disk."""

import time
from contextlib import contextmanager

import pytest

from tests.e2e.support.background_client import in_background
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import figure
from tests.e2e.support.hops import versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.trial_processes import watching_trials
from tests.lab.lab import NODES
from tests.lab.until import until

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A control plane node with 2 GiB of memory is upgraded.",
    "nodes": ["1+0"],
    "versions": "v1.33 to v1.34",
}

MEMORY_MIB = 2048
# the kubelet's default for imagefs.available
THRESHOLD = 0.15
DOWNLOADS = "/var/lib/containerd/downloads /var/lib/upgrade-cp"


@pytest.fixture(scope="module")
def lab():
    limits = {"memory_mib": MEMORY_MIB, "disk_gib": 20, "disk_mib_per_second": 200}
    with new_cluster("kubeadm's minimum of memory", 1, 0, **limits, **DOWNLOADED_HOP) as cluster:
        yield cluster


@contextmanager
def disk_near_threshold(lab, mib_above):
    """Fill the disk until its free space is this far above the kubelet's eviction threshold."""
    # A lab node's root is an overlay, which df does not recognize as the kubelet's file system.
    lab.run("cp1", f"mkdir -p -m 700 {DOWNLOADS} && mount --bind {DOWNLOADS}")
    size, free = map(int, lab.run("cp1", "sync -f /var/lib; df -B1 --output=size,avail /var/lib").out.split()[2:])
    lab.run("cp1", f"fallocate -l {free - int(size * THRESHOLD) - mib_above * 2**20} /var/lib/ballast")
    try:
        yield
    finally:
        lab.run("cp1", f"umount /var/lib/upgrade-cp; rm -r /var/lib/ballast {DOWNLOADS}; sync -f /var/lib")


def disk_pressure(lab):
    conditions = lab.api.get(f"{NODES}/cp1")["status"]["conditions"]
    return next(one["status"] for one in conditions if one["type"] == "DiskPressure") == "True"


def test_downloads_stop_before_the_kubelet_reports_disk_pressure(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    with disk_near_threshold(lab, 450):
        blocked = operator.plan(tmp_path / "blocked.yaml", *WAIVER, code=4)
        assert "eviction threshold" in " ".join(blocked.read_text().split())
        stopped = operator.run("prepare", str(plan), code=4)
        assert "disk-room" in " ".join(stopped.stderr.split())
        time.sleep(30)  # noqa: TID251 - the kubelet measures every 10 s, and reports every 10 s
        assert not disk_pressure(lab)


def test_a_node_with_2_gib_is_upgraded(lab, tmp_path):
    capacity = lab.api.get(f"{NODES}/cp1")["status"]["capacity"]["memory"]
    assert capacity == "2Gi"
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)

    with watching_trials(lab, "cp1") as trials, in_background(operator, "apply", str(plan), "--yes") as client:
        code = client.wait()
    figure("2 GiB: the trial's anonymous memory", trials.peak_mib, "MiB", "reported")
    figure("2 GiB: lowest MemAvailable", trials.least_available_mib, "MiB", "reported")
    assert code == 0, client.output
    assert operator.skipped() == []

    assert versions(lab) == {str(max(lab.spec.versions))}
    assert_clean(lab)


def test_the_kubelet_does_report_disk_pressure_below_that_threshold(lab):
    """The control of the first test. It comes last, because the condition lasts five minutes."""
    with disk_near_threshold(lab, -100):
        until("DiskPressure on cp1", 90, lambda: "" if disk_pressure(lab) else "it is False")
