"""The result and the report say what has happened, also where the plan or a partial journal suggests otherwise."""

import pytest

from kubectl_upgrade.planner.options import Selection
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.simulation.faults import Fault
from tests.support import harm
from tests.support.drains import options, small
from tests.support.health_gate import finish
from tests.support.outages import date_conditions, report_data, reported_outages, stored_report
from tests.support.output import lines_with
from tests.support.workloads import add_pod


@pytest.mark.parametrize("is_taken_over", [False, True])
async def test_a_client_that_only_cleans_up_reports_the_whole_run(is_taken_over):
    operator = small(workers=2)
    harm.deploy(operator.model, "solo", "w1")
    add_pod(operator.model, "debug", "w1")
    date_conditions(operator.model)
    plan = await operator.plan(options=options(may_lose=("shop/debug",)))
    await operator.plan_and_crash(Fault(kind="client-kill", path="run-ending done"), plan)
    operator = operator.successor() if is_taken_over else operator
    await operator.go_on(plan)
    report = report_data(operator)
    assert (report["state"], report["nodes"]) == ("done", {"done": 3, "planned": 3})
    assert [problem["name"] for problem in report["comparison"]["worse"]] == ["shop/debug"]
    assert list(reported_outages(operator)) == ["shop/solo"]
    assert report["backups"]


async def test_an_excluded_worker_is_named_in_the_result_and_in_the_report():
    operator = small(workers=3)
    lines = await finish(operator, await operator.plan(options=options(selection=Selection(exclude=("w3",)))))
    assert lines_with(lines, "3 nodes", "1 kubelet")
    assert report_data(operator)["unplanned"] == ["w3"]
    assert lines_with(markdown_of(stored_report(operator)), "not upgraded", "w3")


@pytest.mark.parametrize(("action", "expected"), [("backup-etcd", []), ("replace-kubelet", ["shop"])])
async def test_data_may_be_lost_before_a_takeover_only_if_a_node_was_changed(action, expected):
    operator = small(workers=2)
    plan = await operator.plan(options=options(may_lose=("shop",)))
    await operator.plan_and_crash(Fault(kind="client-kill", call="nodes.start", action=action), plan)
    successor = operator.successor()
    await successor.go_on(plan)
    assert report_data(successor)["mayBeLostBeforeTakeover"] == expected
