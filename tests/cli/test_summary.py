"""Summaries on the terminal: their length, the times of nodes, and the result."""

import json
from pathlib import Path

import pytest

from kubectl_upgrade.cli.plan_files.plan_file import load_plan
from kubectl_upgrade.cli.terminal.summary import print_summary, result_lines, time_lines
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import Entry
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.times import NodeTimes
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator


@pytest.mark.parametrize("width", [60, 80, 120])
def test_the_table_of_times_fits_the_terminal_and_loses_nothing(width) -> None:
    name = "ip-10-0-0-1.eu-central-1.compute.internal"
    lines = list(time_lines({name: NodeTimes(kubeadm=38.0, rest=2.5), "w1": NodeTimes(rest=1.0)}, width))
    assert max(map(len, lines)) <= width
    assert {"40.5", "38.0", "2.5"} <= set(" ".join(lines).split())


async def test_a_successful_run_ends_with_a_few_lines(capsys):
    operator = Operator(sample())
    plan = await operator.plan()
    history = await operator.apply(plan)
    print_summary(plan, history)
    short = capsys.readouterr().err
    golden.check(short, f"is at {plan.cluster.to}", f"report {history.journal.run[:8]}", "/var/backups/upgrade-cp/")
    assert len(short.splitlines()) <= 10
    assert short.splitlines()[-1].startswith("Upgraded 6 nodes")

    print_summary(plan, history, verbose=True)
    verbose = capsys.readouterr().err
    assert verbose.splitlines()[-1] == short.splitlines()[-1]
    assert all(text in verbose and text not in short for text in ("KUBEADM", "Not upgraded"))

    ((run,),) = operator.model.folder.runs.values()
    report = run_report_of(run.run, [json.loads(entry) for entry in run.entries])
    (row,) = (line.split() for line in verbose.splitlines() if line.startswith("cp1 "))
    assert f"| cp1 | done | {' | '.join(row[1:])} |" in markdown_of(report)
    assert "".join(f'<td class="number">{cell}</td>' for cell in row[1:]) in html_of(report)
    assert f"{json.loads(json_of(report))['times']['cp1']['kubeadm']:.1f}" == row[3]


@pytest.mark.parametrize(
    ("epochs", "shared"), [([1, 1], False), ([1, 2, 3], False), ([2], True), ([4, 5], True), ([1, 3], True)]
)
def test_the_time_of_one_client_is_not_given_as_that_of_the_run(epochs, shared):
    """`epochs`: of each apply in this machine's journal."""
    history, at = JournalState(), "2027-01-01T00:00:00+00:00"
    for epoch in epochs:
        history.take(Entry(at, journal_event.ApplyBegins("ann")))
        if epoch > history.epoch:
            history.take(Entry(at, journal_event.TakesOver(str(epoch))))
    plan = load_plan(Path(__file__).parents[2] / "plans" / "single-control-plane.yaml")
    assert history.shared == shared
    golden.check(list(result_lines(plan, history)))
