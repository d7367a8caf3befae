"""Summaries on the terminal: times of nodes."""

from __future__ import annotations

from pathlib import Path

import pytest

from kubectl_upgrade.cli.plan_file import load_plan
from kubectl_upgrade.cli.terminal.summary import result_lines, time_lines
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.report.figures import NodeTimes
from tests.support import golden


def test_a_narrow_terminal_shows_fewer_columns() -> None:
    name = "ip-10-0-0-1.eu-central-1.compute.internal"
    times = {name: NodeTimes(kubeadm=38.0, rest=2.0), "w1": NodeTimes(rest=1.0)}
    for width in (60, 80, 120):
        assert max(map(len, time_lines(times, width))) <= width
    assert "total kubeadm" in "".join(time_lines(times, 60))
    assert "rest" in "".join(time_lines({"cp1": NodeTimes(rest=1.0)}, 60))


@pytest.mark.parametrize(
    ("epochs", "shared"), [([1, 1], False), ([1, 2, 3], False), ([2], True), ([4, 5], True), ([1, 3], True)]
)
def test_the_time_of_one_client_is_not_given_as_that_of_the_run(epochs, shared):
    """`epochs`: of each apply in this machine's journal."""
    history, at = JournalState(), "2027-01-01T00:00:00+00:00"
    for epoch in epochs:
        history.take({"at": at, "event": "apply-begins", "subject": "ann"})
        if epoch > history.epoch:
            history.take({"at": at, "event": "takes-over", "subject": str(epoch)})
    plan = load_plan(Path(__file__).parents[2] / "plans" / "single-control-plane.yaml")
    assert history.shared == shared
    golden.check(list(result_lines(plan, history)))
