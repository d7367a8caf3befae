"""A soak says how many application pods it has exercised, and does not pass without one."""

import json

import pytest

from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.report.formats.timeline import timeline
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.simulation.resources.api_paths import PODS, Location
from tests.support import golden
from tests.support.drains import add_workload, notes, options, small
from tests.support.health_gate import finish
from tests.support.operator import when_noted
from tests.support.output import lines_with


async def test_the_pause_and_the_summary_name_an_empty_soak():
    operator = small(2)
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600, pause=True)))
    with golden.raises(StoppedError, "w1", "no application pod"):
        await operator.apply(plan)
    assert operator.model.store.pods_on("w1"), "DaemonSet pods do not count"
    summary = await finish(operator, plan)
    golden.check_lines(summary, "warning", "soak", "w1")
    assert "Skipped: soak" in summary.splitlines()[-1]
    ((stored,),) = operator.model.folder.runs.values()
    report = run_report_of(stored.run, [*map(json.loads, stored.entries)])
    (table,) = timeline(report, report.targets)
    assert len(lines_with("\n".join(table.itertext()), "soak", "600.0 s")) == 1


@pytest.mark.slow
async def test_each_pod_counts_once_even_if_it_is_gone_at_the_end():
    operator = small(2)
    model = operator.model

    def start_pods():
        add_workload(model, "search", "w1", "w1", "w2")
        (pod,) = add_workload(model, "preview", "w1")
        metadata = pod["metadata"]
        metadata["ownerReferences"] = []
        model.later(200, lambda: model.store.delete(Location(PODS, "shop", metadata["name"]), metadata["uid"]))

    when_noted(operator, "soaking for", start_pods)
    summary = await finish(operator, await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600))))
    assert lines_with(notes(operator), "soak", "3 application pods", "w1")
    assert "soak" not in summary
