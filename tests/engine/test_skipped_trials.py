"""A trial or forecast that a run had to skip is in its summary and its report."""

import json

import pytest

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.operating_system import node_rows
from kubectl_upgrade.report.run_report import run_report_of
from tests.support.preparation import prepared

REASON = "too little memory"


@pytest.fixture
def short_of_memory(operator):
    for name in ("cp1", "cp3"):
        operator.model.nodes[name].why_no_trial = REASON
    return operator


@pytest.mark.slow
async def test_the_summary_and_the_report_name_them_after_a_resume(short_of_memory):
    operator = short_of_memory
    plan = await operator.plan()
    operator.limits = Limits(pause_after="first-control-plane")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.limits = Limits()
    history = await operator.apply(plan)

    trial, forecast, last = result_lines(plan, history)
    assert all(word in trial for word in ("try-control-plane", "cp1, cp3", REASON))
    assert "forecast-drains" in forecast
    assert "try-control-plane, forecast-drains" in last

    ((stored,),) = operator.model.folder.runs.values()
    entries = [json.loads(entry) for entry in stored.entries]
    report = run_report_of(history.journal.run, entries)
    assert REASON in markdown_of(report)
    assert REASON in html_of(report)
    first = {"version": "v1.35.4", "step": "try-control-plane", "nodes": ["cp1", "cp3"], "reason": REASON}
    assert json.loads(json_of(report))["skipped"][0] == first
    assert node_rows(report) == []


@pytest.mark.slow
async def test_a_rehearsal_does_not_warn_about_its_missing_forecast(operator):
    plan = await operator.plan()
    (line,) = result_lines(plan, await operator.apply(plan), rehearsal=True)
    assert "forecast" not in line


async def test_prepare_finds_them(short_of_memory):
    found = await prepared(short_of_memory, await short_of_memory.plan())
    assert [name for name, node in found.items() if Tag.NOT_TRIED.texts(node.tried) == [REASON]] == ["cp1", "cp3"]
