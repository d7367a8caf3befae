"""The operator's own scripts run around each drain: once, at their moment, and never a script that was not reviewed."""

from collections import Counter
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.drains import WAIVED, add_budget, add_workload, delete_budget
from tests.support.hooks import AFTER_DRAIN, AFTER_UNCORDON, BEFORE_DRAIN, BEFORE_UNCORDON, HOOKS, MOMENTS
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_begins

OPTIONS = Options(availability_probe=False, drain_seconds=60)


def with_hooks(control_planes: int = 1, workers: int = 2) -> Operator:
    return Operator(sample(control_planes, workers), hooks=HOOKS)


async def planned(operator: Operator, options: Options = OPTIONS) -> Plan:
    """Plan, and read the plan as `apply` does."""
    return load_checked(write(await operator.plan(options=options)).encode(), "p.yaml")


def calls(operator: Operator, node: str = "w1") -> list[str]:
    return [call.name for call in operator.model.hook_calls if call.node == node]


@pytest.mark.slow
async def test_hooks_run_once_around_each_drain() -> None:
    operator = with_hooks(control_planes=3)
    plan = await planned(operator)
    history = await operator.apply(plan)
    assert_upgraded(operator.model)
    for node in operator.model.nodes:
        assert calls(operator, node) == list(MOMENTS), node
    call = next(call for call in operator.model.hook_calls if call.node == "w1")
    assert call.environment == {
        "UPGRADE_CP_MOMENT": BEFORE_DRAIN,
        "UPGRADE_CP_NODE": "w1",
        "UPGRADE_CP_ADDRESS": "192.0.2.101",
        "UPGRADE_CP_POOL": "workers",
        "UPGRADE_CP_RUN": history.journal.run,
        "UPGRADE_CP_PLAN": digest(plan),
        "UPGRADE_CP_CONTEXT": "",
    }
    assert {call.environment["UPGRADE_CP_POOL"] for call in operator.model.hook_calls} == {"control-plane", "workers"}


async def test_a_plan_without_hooks_has_no_trace_of_them() -> None:
    operator = with_hooks()
    without = await Operator(operator.model).plan(options=OPTIONS)
    assert write(await operator.plan(options=replace(OPTIONS, hooks={}))) == write(without)
    assert "before-drain" not in write(without)


async def test_a_plan_is_refused_where_its_hooks_are_not() -> None:
    operator = with_hooks()
    plan = await planned(operator)
    for hooks in ({}, {**HOOKS, AFTER_UNCORDON: HOOKS[BEFORE_DRAIN]}):
        operator.hooks = hooks
        with golden.raises(PlanError):
            await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert operator.model.trace == []


@pytest.mark.slow
@pytest.mark.parametrize("name", MOMENTS)
async def test_a_hook_runs_again_only_if_its_client_was_killed_in_it(name: str) -> None:
    operator = with_hooks()
    plan = await planned(operator)
    await operator.plan_and_crash(Fault(kind="client-kill", call="hooks.run", node="w1", action=name), plan)
    await operator.apply(plan)
    assert Counter(calls(operator)) == Counter([*MOMENTS, name])
    assert calls(operator, "w2") == list(MOMENTS)
    assert_upgraded(operator.model)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_whoever_takes_a_run_over_needs_its_hooks() -> None:
    operator = with_hooks()
    plan = await planned(operator)
    await operator.plan_and_crash(Fault(kind="client-kill", node="w1", action="replace-kubelet", moment=""), plan)
    successor, run = operator.successor(), await operator.run_id()
    successor.hooks = {}
    with golden.raises(PlanError):
        await successor.apply(plan, run)
    successor.hooks = HOOKS
    await successor.apply(plan, run)
    assert_upgraded(operator.model)
    assert calls(operator)[-2:] == [BEFORE_UNCORDON, AFTER_UNCORDON]
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize(("name", "cordoned"), [*zip(MOMENTS, (False, True, True, False), strict=True)])
async def test_a_failing_hook_stops_the_run_before_the_next_node(name: str, *, cordoned: bool) -> None:
    operator = with_hooks()
    plan = await planned(operator)
    operator.model.faults.add(Fault(kind="hook-fails", node="w1", action=name, exit_code=7, text="no change number"))
    with golden.raises(StepError, name, "w1/") as failed:
        await operator.apply(plan)
    assert "runs output" in failed.value.fix
    assert ("w1: cordoned" in await leftovers(operator.model)) is cordoned
    assert calls(operator, "w2") == []
    await operator.apply(plan)
    assert Counter(calls(operator)) == Counter([*MOMENTS, name])
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_failing_hooks_count_against_max_failures() -> None:
    operator = with_hooks(workers=3)
    plan = await planned(operator, replace(OPTIONS, pool_options=PoolOptions(max_failures=1)))
    operator.model.faults.add(Fault(kind="hook-fails", node="w1", action=BEFORE_DRAIN))
    with golden.raises(StepError):
        await operator.apply(plan)


@pytest.mark.slow
async def test_a_stop_request_lets_the_hook_end() -> None:
    operator = with_hooks()
    plan = await planned(operator)
    when_step_begins(operator, "w1", BEFORE_DRAIN, lambda: operator.stop.ask("stopped on request"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert calls(operator) == [BEFORE_DRAIN]
    await operator.apply(plan)
    assert calls(operator) == list(MOMENTS)


@pytest.mark.slow
async def test_a_node_that_cannot_be_drained_is_given_back_by_a_hook() -> None:
    operator = with_hooks()
    add_workload(operator.model, "solo", "w1")
    add_budget(operator.model, "solo", 0)
    options = replace(OPTIONS, pool_options=PoolOptions(on_drain_timeout="skip-node"))
    plan = await planned(operator, replace(options, waivers=WAIVED))
    with golden.raises(StepError):
        await operator.apply(plan)
    assert calls(operator) == [BEFORE_DRAIN, AFTER_UNCORDON]
    assert calls(operator, "w2") == list(MOMENTS)
    delete_budget(operator.model, "solo")
    await operator.apply(plan)
    assert calls(operator) == [BEFORE_DRAIN, AFTER_UNCORDON, *MOMENTS]
    assert_upgraded(operator.model)


async def test_no_other_node_comes_next_when_that_hook_fails() -> None:
    operator = with_hooks()
    add_workload(operator.model, "solo", "w1")
    add_budget(operator.model, "solo", 0)
    options = replace(OPTIONS, pool_options=PoolOptions(on_drain_timeout="skip-node"), waivers=WAIVED)
    plan = await planned(operator, options)
    operator.model.faults.add(Fault(kind="hook-fails", node="w1", action=AFTER_UNCORDON))
    with golden.raises(StepError, "w1", "after-uncordon"):
        await operator.apply(plan)
    assert calls(operator, "w2") == []


async def test_no_hook_runs_while_the_window_is_closed() -> None:
    operator = with_hooks()
    window = Window(from_="22:00", to="23:00", zone="UTC")
    plan = await planned(operator, replace(OPTIONS, pool_options=PoolOptions(window=window)))
    with pytest.raises(StoppedError, match="is not open"):
        await operator.apply(plan)
    assert calls(operator) == []


@pytest.mark.slow
async def test_an_abort_runs_the_hooks_of_what_it_undoes() -> None:
    operator = with_hooks()
    plan = await planned(operator)
    operator.model.faults.add(Fault(kind="hook-fails", node="w1", action=AFTER_DRAIN))
    with pytest.raises(StepError):
        await operator.apply(plan)
    operator.model.faults.add(Fault(kind="hook-fails", node="w1", action=BEFORE_UNCORDON))
    told = "\n".join(await operator.abort())
    assert calls(operator)[-2:] == [BEFORE_UNCORDON, AFTER_UNCORDON]
    assert calls(operator, "w2") == []
    assert "your hook before-uncordon exited 1" in told
    golden.check_lines(told, "manually")
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_an_abort_brings_no_dead_node_back_to_service() -> None:
    operator = with_hooks()
    operator.model.faults.add(Fault(kind="node-stays-away", node="w1", action="reboot-node", seconds=7200))
    plan = await planned(operator, replace(OPTIONS, maintenance=Maintenance(reboot="always")))
    with golden.raises(StepError, "w1"):
        await operator.apply(plan)
    told = "\n".join(await operator.abort("w1"))
    assert calls(operator) == [BEFORE_DRAIN, AFTER_DRAIN]
    for name in (BEFORE_UNCORDON, AFTER_UNCORDON):
        golden.check_lines(told, name, "w1")


@pytest.mark.slow
async def test_a_rollback_has_its_hooks() -> None:
    operator = with_hooks()
    await operator.apply(await planned(operator))
    operator.model.hook_calls.clear()
    world = simulated_world(operator.model, operator.folder, HOOKS)
    rollback = load_checked(write((await plan_rollback(world, OPTIONS)).plan).encode(), "rollback.yaml")
    await operator.apply(rollback)
    for node in operator.model.nodes:
        assert calls(operator, node) == list(MOMENTS), node
