"""A worker whose Node is deleted stops the run, unless there is evidence that the run has not broken it."""

import asyncio

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.simulation.controllers.node_events import record_node_event
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import EVENTS
from tests.support import golden, harm
from tests.support.add_ons import REBOOTS
from tests.support.autoscaler import scale_down
from tests.support.drains import add_budget, add_workload, delete_budget, options, small, upgraded_workers
from tests.support.health_gate import crash, finish, stop
from tests.support.operator import when_noted, when_step_begins, when_step_ends
from tests.support.output import lines_with


def lose_at_reboot(operator, *names, remove=lambda model, name: leave(model, model.nodes[name])):
    """These workers do not boot, and the cloud deletes their Nodes three minutes later. Returns those it has hit."""
    model, lost = operator.model, []

    def on_event(event):
        if isinstance(event, StepBegins) and event.id.step == "reboot-node" and (name := event.id.target) in names:
            lost.append(name)
            model.nodes[name].boot_seconds = 10**6
            model.later(180, lambda: remove(model, name))

    operator.on_event = on_event
    return lost


def fail_and_delete(model, name, seconds):
    """Stop the kubelet, and delete the Node this much later."""
    node = model.nodes[name]
    node.kubelet.active = False
    model.settle(node)
    model.later(seconds, lambda: leave(model, node))


@pytest.mark.slow
async def test_a_worker_that_is_lost_in_its_reboot_stops_the_run_once():
    operator = small()
    lost = lose_at_reboot(operator, "w1", "w2", "w3")
    plan = await operator.plan("", REBOOTS)
    error = await stop(operator, plan)
    golden.check([error.message, error.fix], "w1")
    assert lost == ["w1"]
    summary = await finish(operator.successor(), plan, await operator.run_id())
    assert lines_with(summary, "left:", "Node w1")


@pytest.mark.slow
async def test_without_events_the_second_lost_worker_stops_the_run():
    operator = small(workers=4)
    operator.model.denied.add("list events")
    lost = lose_at_reboot(operator, "w1", "w2", "w3", "w4")
    message = (await stop(operator, await operator.plan("", REBOOTS))).message
    assert lines_with(message, "the Node w2 was deleted", "Node w1 was lost earlier")
    assert lost == ["w1", "w2"]


@pytest.mark.slow
async def test_an_earlier_error_about_a_worker_does_not_excuse_its_loss():
    operator = small()
    add_workload(operator.model, "queue", "w1")
    add_budget(operator.model, "queue", 0)
    plan = await operator.plan("", options(same_version=True, maintenance=REBOOTS.maintenance))
    assert "w1" in (await stop(operator, plan)).message
    delete_budget(operator.model, "queue")
    lose_at_reboot(operator, "w1")
    assert "Node w1" in (await stop(operator, plan)).message


@pytest.mark.repeated
@pytest.mark.parametrize("has_journal", [True, False])
async def test_a_worker_that_is_lost_while_no_client_runs_stops_the_next_one(has_journal):
    operator = small()
    kill = Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet", moment="after")
    plan = await operator.plan_and_crash(kill, await operator.plan(options=options()))
    await asyncio.sleep(300)
    fail_and_delete(operator.model, "w1", 300)
    await asyncio.sleep(400)
    heir, run = (operator, "") if has_journal else (operator.successor(), await operator.run_id())
    assert "Node w1" in (await stop(heir, plan, run)).message
    assert upgraded_workers(operator) == set()


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "was_broken"), [(45, False), (200, True)])
async def test_a_finished_worker_counts_as_lost_if_it_was_broken_before_it_was_deleted(seconds, was_broken):
    operator = small()
    plan = await operator.plan(options=options())

    def fail_and_wait():
        fail_and_delete(operator.model, "w1", seconds)
        operator.model.nodes["w2"].cut_until = operator.model.now + 50

    when_step_begins(operator, "w2", "replace-kubelet", fail_and_wait)
    if was_broken:
        assert "Node w1" in (await stop(operator, plan)).message
        assert upgraded_workers(operator) == {"w2"}
    else:
        assert lines_with(await finish(operator, plan), "left:", "Node w1")


@pytest.mark.slow
@pytest.mark.parametrize("step", ["drain-node", "replace-kubelet", "uncordon-node"])
async def test_an_autoscaler_may_remove_a_drained_worker_at_any_time(step):
    operator = small()
    when_step_ends(operator, "w1", step, lambda: scale_down(operator.model, "w1"))
    summary = await finish(operator, await operator.plan(options=options()))
    assert lines_with(summary, "left:", "Node w1", "autoscaler")


@pytest.mark.slow
async def test_anybody_may_delete_a_drained_worker_that_the_run_has_not_changed_yet():
    operator = small()
    when_step_ends(operator, "w1", "drain-node", lambda: leave(operator.model, operator.model.nodes["w1"]))
    assert lines_with(await finish(operator, await operator.plan(options=options())), "left:", "Node w1")


@pytest.mark.slow
async def test_a_worker_that_is_deleted_while_its_pods_have_not_recovered_stops_the_run():
    operator = small()
    model = operator.model

    def break_and_delete(name):
        crash(model, "log-agent", name)
        model.later(120, lambda: leave(model, model.nodes[name]))

    harm.after_new_kubelet(operator, break_and_delete)
    assert "Node w1" in (await stop(operator, await operator.plan(options=options()))).message
    assert upgraded_workers(operator) == set()


@pytest.mark.slow
async def test_an_autoscaler_excuses_only_one_worker_that_was_already_down():
    operator = small()
    lost = lose_at_reboot(operator, "w1", "w2", "w3", remove=scale_down)
    assert "Node w2" in (await stop(operator, await operator.plan("", REBOOTS))).message
    assert lost == ["w1", "w2"]


@pytest.mark.slow
async def test_a_worker_that_died_before_the_run_stops_nothing():
    operator = small()
    plan = await operator.plan(options=options())
    fail_and_delete(operator.model, "w3", 300)
    await asyncio.sleep(600)
    assert lines_with(await finish(operator, plan), "left:", "Node w3")


@pytest.mark.slow
async def test_expired_events_are_no_evidence_that_a_worker_was_healthy():
    operator = small()
    model, plan, operator.limits = (
        operator.model,
        await operator.plan(options=options()),
        Limits(only=frozenset({"w1"})),
    )
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    leave(model, model.nodes["w1"])
    for event in list(model.store.within(EVENTS)):
        harm.delete(model, EVENTS, event)
    operator.limits = Limits()
    assert "have expired" in (await stop(operator, plan)).message
    assert lines_with(await finish(operator, plan), "left:", "Node w1")


@pytest.mark.slow
@pytest.mark.parametrize("how", ["retired by hand", "terminated by the cloud", "cordoned after its failure"])
async def test_a_finished_worker_may_take_minutes_to_leave(how):
    operator = small()
    model, plan = operator.model, await operator.plan(options=options())

    def cordon():
        model.node_object(model.nodes["w1"])["spec"]["unschedulable"] = True

    def begin_to_leave():
        if how == "retired by hand":
            cordon()
        elif how == "terminated by the cloud":
            model.later(199, lambda: record_node_event(model, "w1", "DeletingNode"))
        else:
            model.later(180, cordon)
        fail_and_delete(model, "w1", 600 if how == "retired by hand" else 200)
        model.nodes["w2"].cut_until = model.now + 50

    when_step_begins(operator, "w2", "replace-kubelet", begin_to_leave)
    if how == "cordoned after its failure":
        assert "Node w1" in (await stop(operator, plan)).message
    else:
        assert lines_with(await finish(operator, plan), "left:", "Node w1")


@pytest.mark.slow
@pytest.mark.parametrize("cordoned_by", ["somebody else", "the run"])
async def test_the_kubelets_event_shows_that_a_worker_was_retired_during_a_pause(cordoned_by):
    operator = small()
    model, plan = operator.model, await operator.plan(options=options())

    def record_cordon():
        record_node_event(model, "w1", "NodeNotSchedulable")

    if cordoned_by == "the run":
        when_step_ends(operator, "w1", "drain-node", record_cordon)
    operator.limits = Limits(only=frozenset({"w1"}))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    await asyncio.sleep(60)
    if cordoned_by == "somebody else":
        record_cordon()
    fail_and_delete(model, "w1", 200)
    await asyncio.sleep(300)
    operator.limits = Limits()
    if cordoned_by == "the run":
        assert "Node w1" in (await stop(operator, plan)).message
    else:
        assert lines_with(await finish(operator, plan), "left:", "Node w1", "cordoned")


@pytest.mark.parametrize("seconds", [10, pytest.param(400, marks=pytest.mark.slow)])
async def test_a_machine_that_is_terminated_during_the_cleanup_stops_nothing(seconds):
    operator = small()
    model = operator.model

    def terminate():
        model.nodes["w1"].up = False
        model.settle(model.nodes["w1"])
        model.later(seconds, lambda: leave(model, model.nodes["w1"]))

    when_noted(operator, "all steps are done", terminate)
    assert lines_with(await finish(operator, await operator.plan(options=options())), "not compared:", "Node w1")


@pytest.mark.slow
async def test_a_worker_that_reboots_slowly_during_the_cleanup_is_cleaned_up():
    operator = small()
    model, node = operator.model, operator.model.nodes["w1"]

    def switch(*, on):
        node.up = node.kubelet.active = on
        model.settle(node)

    def reboot():
        switch(on=False)
        model.later(300, lambda: switch(on=True))

    when_noted(operator, "all steps are done", reboot)
    assert "All workloads" in await finish(operator, await operator.plan(options=options()))


@pytest.mark.slow
@pytest.mark.parametrize(("seconds", "finishes"), [(200, True), (900, False)])
async def test_the_cloud_may_terminate_a_finished_worker_between_two_applies(seconds, finishes):
    operator = small()
    model, plan = operator.model, await operator.plan(options=options())
    await operator.plan_and_crash(Fault(kind="client-kill", node="w2", action="replace-kubelet"), plan)
    model.later(seconds - 1, lambda: record_node_event(model, "w1", "DeletingNode"))
    fail_and_delete(model, "w1", seconds)
    await asyncio.sleep(seconds + 60)
    if finishes:
        assert lines_with(await finish(operator, plan), "left:", "Node w1", "terminated")
    else:
        assert "the Node w1 was deleted" in (await stop(operator, plan)).message


@pytest.mark.slow
async def test_a_worker_that_is_being_retired_when_its_turn_comes_may_take_minutes_to_leave():
    operator = small(workers=2)
    model, node = operator.model, operator.model.nodes["w2"]

    def retire():
        model.node_object(node)["spec"]["unschedulable"] = True
        record_node_event(model, "w2", "NodeNotSchedulable")
        node.up = node.kubelet.active = False
        model.settle(node)
        model.later(500, lambda: leave(model, node))

    when_step_ends(operator, "w1", "unmark-node", retire)
    assert lines_with(await finish(operator, await operator.plan(options=options())), "left:", "Node w2")
