"""The stage clean-up: where plans have it, and that it never stops a run."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Note, StageBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planner.check_context import context_of_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.software.clean_up import CleanUp
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, when_stage_begins
from tests.support.stages import comes_before, without_stages

TWO_HOPS = Options(availability_probe=False, via=(Version.parse("v1.35.4"),))


def cleaned(operator):
    return [(record.node, *record.args) for record in operator.model.trace if record.action == CleanUp.NAME]


def notes(operator):
    return [event.line for event in operator.events if isinstance(event, Note) and "cleaned" in event.line]


@pytest.mark.slow
async def test_each_hop_cleans_up_the_nodes_that_it_has_upgraded():
    operator = Operator(sample(1, 1, "v1.34.4"))
    plan = await operator.plan("v1.36.3", TWO_HOPS)
    for hop in plan.hops:
        assert all(comes_before(hop, stage.stage, "clean-up") for stage in hop.stages if not stage.follows_hop)
    await operator.apply(plan)
    assert sorted(cleaned(operator)) == [
        ("cp1", "v1.35.4", "v1.34.4"),
        ("cp1", "v1.36.3", "v1.35.4"),
        ("w1", "v1.36.3", "v1.35.4"),
    ]


async def test_checks_count_on_a_cleanup_only_if_every_hop_has_one():
    operator = Operator(sample(1, 0, "v1.34.4"))
    plan = await operator.plan("v1.36.3", TWO_HOPS)
    facts = (await check_upgrade(operator.world(), RequestedVersion.parse("v1.36.3"), TWO_HOPS)).facts
    first, last = plan.hops
    edited = replace(plan, hops=(without_stages(first, "clean-up"), last))
    assert (context_of_plan(plan, facts).cleans_up, context_of_plan(edited, facts).cleans_up) == (True, False)


@pytest.mark.slow
async def test_a_failed_cleanup_does_not_stop_the_upgrade():
    operator = Operator(sample(1, 1, "v1.34.4"))
    plan = await operator.plan("v1.36.3", TWO_HOPS)
    operator.model.faults.add(Fault(kind="action-fails", action=CleanUp.NAME, node="cp1", text="Killed"))
    await operator.apply(plan)
    assert {str(node.kubelet.version) for node in operator.model.nodes.values()} == {"v1.36.3"}
    golden.check(notes(operator), "cp1", "Killed")


@pytest.mark.slow
async def test_a_worker_that_the_cleanup_cannot_reach_does_not_stop_the_upgrade():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    worker = operator.model.nodes["w1"]

    def on_event(event):
        if isinstance(event, StageBegins) and event.stage == "clean-up":
            cut_ssh(operator.model, worker, 3600)
        if notes(operator):
            worker.cut_until = 0

    operator.on_event = on_event
    await operator.apply(plan)
    assert_upgraded(operator.model)
    assert sorted(node for node, *_ in cleaned(operator)) == ["cp1", "w2"]
    golden.check(notes(operator), "w1")


@pytest.mark.slow
async def test_a_worker_that_has_left_is_not_contacted():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    when_stage_begins(operator, "clean-up", lambda: leave(operator.model, operator.model.nodes["w1"]))
    await operator.apply(plan)
    assert (sorted(node for node, *_ in cleaned(operator)), notes(operator)) == (["cp1", "w2"], [])


@pytest.mark.slow
async def test_with_only_the_cleanup_waits_for_the_last_worker_and_covers_all():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    operator.limits = Limits(only=frozenset({"w1"}))
    with pytest.raises(StoppedError, match="w2"):
        await operator.apply(plan)
    assert cleaned(operator) == []
    operator.limits = Limits(only=frozenset({"w2"}))
    await operator.apply(plan)
    assert sorted(node for node, *_ in cleaned(operator)) == ["cp1", "w1", "w2"]
