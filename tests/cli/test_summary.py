"""Summaries on the terminal: times of nodes."""

from __future__ import annotations

from kubectl_upgrade.cli.terminal.summary import time_lines
from kubectl_upgrade.report.figures import NodeTimes


def test_a_narrow_terminal_shows_fewer_columns() -> None:
    name = "ip-10-0-0-1.eu-central-1.compute.internal"
    times = {name: NodeTimes(kubeadm=38.0, rest=2.0), "w1": NodeTimes(rest=1.0)}
    for width in (60, 80, 120):
        assert max(map(len, time_lines(times, width))) <= width
    assert "total prepare" in "".join(time_lines(times, 60))
    assert "rest" in "".join(time_lines({"cp1": NodeTimes()}, 60))
