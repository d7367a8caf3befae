"""The disk of the first of three control plane nodes stalls during its trial, and again during the retry."""

import pytest

from tests.e2e.support.background_client import in_background
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure, show
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.skipped_work import SLOW_API
from tests.e2e.support.trial_processes import watching_trials
from tests.lab import faults
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "When a node's disk stalls, its trial ends within 10 s, is retried once, and starts on no other node.",
    "nodes": ["3+0"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}


@pytest.fixture(scope="module")
def lab():
    disk = {"disk_gib": 20, "disk_mib_per_second": 250}
    with new_cluster("a disk that stalls", 3, 0, may_skip=[SLOW_API], **disk, **DOWNLOADED_HOP) as cluster:
        yield cluster


def test_a_trial_ends_when_the_disk_stalls_and_does_not_move_to_the_next_node(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml", *WAIVER)
    seconds = []
    with (
        watching_trials(lab, "cp1") as first,
        watching_trials(lab, "cp2") as second,
        watching_trials(lab, "cp3") as third,
        in_background(operator, "prepare", str(plan), "--verbose") as client,
    ):
        for attempt in ("trial", "retry"):
            first.await_process("etcd", client)
            with faults.disk_stalled(lab, "cp1"):
                seconds.append(first.await_end())
            figure(f"stalled disk: time until the {attempt} ended", seconds[-1], "s", "10")
        code = client.wait()
    started = {trials.node: len(trials.units) for trials in (first, second, third)}
    show(f"prepare exited with {code}; trials: {started}; they ended after {seconds} s")

    assert started == {"cp1": 2, "cp2": 0, "cp3": 0}
    assert code == 5, client.output
    assert lines_with(client.output, "Ended:")
    assert max(seconds) <= 10
    lab.wait_ready()
