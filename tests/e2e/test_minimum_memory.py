"""The upgrade of a single control plane node with 2 GiB of memory, which is kubeadm's minimum."""

from __future__ import annotations

import pytest

from tests.e2e.support.background_client import in_background
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import figure, show
from tests.e2e.support.hops import versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.trial_processes import watching_trials
from tests.lab.lab import NODES

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A control plane node with 2 GiB of memory is upgraded.",
    "nodes": ["1+0"],
    "versions": "v1.33 to v1.34",
}

MEMORY_MIB = 2048


@pytest.fixture(scope="module")
def lab():
    with new_cluster("kubeadm's minimum of memory", 1, 0, memory_mib=MEMORY_MIB, **DOWNLOADED_HOP) as cluster:
        yield cluster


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
    show(f"skipped: {operator.skipped()}")

    assert versions(lab) == {str(max(lab.spec.versions))}
    assert_clean(lab)
