"""What the trial of a control plane costs it, with the data of a new cluster and with 1 GiB."""

from __future__ import annotations

import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.e2e.support.actions import FENCE, config_map, one_control_plane, try_control_plane
from tests.e2e.support.figures import figure, show

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "During a trial with 1 GiB of data on an idle machine, no request fails and no component restarts.",
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
    "alone": True,
}

COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
MIB = 2**20
OBJECT = 1_000_000
# With 2 GiB, the live control plane can leave too little of 24 GiB of memory, and the trial is then skipped.
DATA = 1024 * MIB
QUOTA = {"name": "quota-backend-bytes", "value": str(DATA // 2)}
METRICS = 'curl --silent --fail http://127.0.0.1:2381/metrics | awk \'$1 == "{}" {{ printf "%.0f", $2 }}\''


@pytest.fixture(scope="module")
def lab():
    with one_control_plane("the size of a trial") as cluster:
        yield cluster


@dataclass(frozen=True)
class Cost:
    """What one trial took, and what happened to the cluster meanwhile."""

    told: str
    seconds: float
    memory_mib: int
    """the most that each new program had, summed"""
    disk_mib: int
    requests: int
    failed: int
    longest_gap: float
    restarted: list[str]


def metric(lab, name):
    return int(lab.run("cp1", METRICS.format(name)).out)


class Disk(threading.Thread):
    """Watches how large the private disk of a trial gets."""

    def __init__(self):
        super().__init__(daemon=True)
        self.mib = 0
        self.ended = threading.Event()

    def run(self):
        while not self.ended.wait(0.2):
            for file in Path("/sys/block").glob("loop*/loop/backing_file"):
                # loop devices belong to the machine, and may be detached at any moment
                with suppress(OSError):
                    if f"{FENCE.run}/private-disk" in file.read_text():
                        self.mib = max(self.mib, int((file.parents[1] / "size").read_text()) * 512 // MIB)


def process_ids(lab):
    """The process of each live component. A trial's own processes are younger."""
    return {name: lab.run("cp1", f"pgrep -of '^{name} '", check=False).out for name in COMPONENTS}


def measure(lab):
    before = process_ids(lab)
    assert all(before.values()), before
    disk = Disk()
    disk.start()
    with lab.probe() as probe:
        began = time.monotonic()
        code, told = try_control_plane(lab)
        seconds = time.monotonic() - began
    disk.ended.set()
    show(probe.read.line())
    show(probe.write.line())
    found = re.search(r"Tried: .* (\d+) MiB\)", told)
    assert (code, bool(found)) == (0, True), told
    return Cost(
        told=told,
        seconds=seconds,
        memory_mib=int(found.group(1)),
        disk_mib=disk.mib,
        requests=probe.read.requests + probe.write.requests,
        failed=probe.read.failures + probe.write.failures,
        longest_gap=max(probe.read.longest_gap, probe.write.longest_gap),
        restarted=[name for name, pid in process_ids(lab).items() if pid != before[name]],
    )


def fill(lab):
    """Write ConfigMaps until etcd's database has the size."""
    text = "x" * OBJECT
    path = "/api/v1/namespaces/default/configmaps"

    def write(number):
        lab.api.must("POST", path, {"metadata": {"name": f"large-{number}"}, "data": {"text": text}})

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(DATA // OBJECT + 1)))
    assert metric(lab, "etcd_mvcc_db_total_size_in_bytes") >= DATA


def lower_quota(config):
    config["etcd"]["local"]["extraArgs"] = [QUOTA]


def test_a_large_database_is_tried_beside_a_healthy_cluster(lab):
    small = measure(lab)
    fill(lab)
    lab.wait_ready()
    lab.wait_settled()
    large = measure(lab)
    for size, cost in (("a new cluster's data", small), ("1 GiB", large)):
        figure(f"trial with {size}: time", cost.seconds, "s", "")
        figure(f"trial with {size}: memory", cost.memory_mib, "MiB", "")
        figure(f"trial with {size}: room on the disk", cost.disk_mib, "MiB", "")
        figure(f"trial with {size}: API requests that failed, of {cost.requests}", cost.failed, "", "0")
        figure(f"trial with {size}: longest time without a successful request", cost.longest_gap, "s", "")
    assert (small.failed, small.restarted) == (0, [])
    assert (large.failed, large.restarted) == (0, [])


def test_an_etcd_with_a_quota_below_its_data_is_named(lab):
    """The running etcd has a higher quota than kubeadm-config, from which kubeadm writes the new manifest."""
    assert metric(lab, "etcd_mvcc_db_total_size_in_bytes") >= DATA
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", lower_quota):
        code, told = try_control_plane(lab)
    assert (code, "rejects writes" in told, "database space exceeded" in told) == (1, True, True), told
