"""The hooks before-hop and after-hop run once around each hop of an upgrade."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, PoolOptions
from kubectl_upgrade.simulation.faults import HOOK_CALL, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.drains import add_budget, add_workload, delete_budget, options
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers

HOOKS = {"before-hop": f"sha256:{1:064x}", "after-hop": f"sha256:{2:064x}"}


@pytest.fixture
def operator():
    return Operator(sample(1, 2), hooks=HOOKS)


def checked(plan):
    return load_checked(write(plan).encode(), "p.yaml")


def calls(operator):
    return [call.name for call in operator.model.hook_calls]


@pytest.mark.slow
async def test_they_run_around_each_hop_with_its_versions(operator):
    plan = checked(await operator.plan("v1.36.4", options()))
    await operator.apply(plan)
    assert_upgraded(operator.model, "v1.36.4")
    seen = [
        (call.name, call.environment["UPGRADE_CP_HOP_FROM"], call.environment["UPGRADE_CP_HOP_TO"])
        for call in operator.model.hook_calls
    ]
    assert seen == [(name, str(hop.from_), str(hop.to)) for hop in plan.hops for name in HOOKS]
    assert len(seen) == 4


@pytest.mark.slow
async def test_before_hop_follows_backup_and_trial_and_its_failure_changes_no_node(operator):
    plan = await operator.plan(options=options())
    stages = [stage.stage for stage in plan.hops[0].stages]
    assert stages[stages.index("trial") :][:3] == ["trial", "forecast", "before-hop"]
    operator.model.faults.add(Fault(kind="hook-fails", call=HOOK_CALL, action="before-hop"))
    with pytest.raises(StepError, match="before-hop exited 1"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    await operator.apply(plan)
    assert calls(operator) == ["before-hop", "before-hop", "after-hop"]


@pytest.mark.slow
@pytest.mark.parametrize("name", HOOKS)
@pytest.mark.parametrize("ending", ["take-over", "abort"])
async def test_a_client_that_dies_in_the_hook(operator, name, ending):
    plan = await operator.plan_and_crash(Fault(kind="client-kill", call=HOOK_CALL, action=name))
    if ending == "abort":
        await operator.abort()
    else:
        await operator.successor().apply(plan, await operator.run_id())
        assert calls(operator) == sorted([*HOOKS, name], reverse=True)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_after_hop_waits_for_workers_that_were_left_for_later(operator):
    plan = await operator.plan(options=options())
    operator.limits = Limits(only=frozenset({"w1"}))
    with pytest.raises(StoppedError, match="w2"):
        await operator.apply(plan)
    assert calls(operator) == ["before-hop"]
    operator.limits = Limits()
    await operator.apply(plan)
    assert calls(operator) == list(HOOKS)


@pytest.mark.slow
async def test_after_hop_waits_for_skipped_workers(operator):
    add_workload(operator.model, "db", "w2")
    add_budget(operator.model, "db", 0)
    plan = await operator.plan(options=options(PoolOptions(on_drain_timeout="skip-node")))
    with pytest.raises(StepError, match="skipped"):
        await operator.apply(plan)
    assert calls(operator) == ["before-hop"]
    delete_budget(operator.model, "db")
    await operator.apply(plan)
    assert calls(operator) == list(HOOKS)


@pytest.mark.parametrize("variant", [{"two_step": True}, {"one_restart": False}, {"trial": False}])
async def test_other_orders_stay_valid(variant):
    operator = Operator(sample(3, 1), hooks=HOOKS)
    assert checked(await operator.plan(options=options(**variant))).hooks == HOOKS


@pytest.mark.slow
async def test_maintenance_and_rollback_run_neither(operator):
    assert not (await operator.plan(options=options(same_version=True, maintenance=Maintenance()))).hooks
    await operator.apply(await operator.plan(options=options()))
    assert not (await plan_rollback(simulated_world(operator.model, hooks=HOOKS), options())).plan.hooks


@pytest.mark.parametrize("name", HOOKS)
async def test_a_plan_cannot_move_them_into_the_hop(operator, name):
    plan = await operator.plan(options=options())
    stages = list(plan.hops[0].stages)
    own = stages.pop(next(index for index, stage in enumerate(stages) if stage.stage == name))
    stages.insert(next(index for index, stage in enumerate(stages) if stage.stage == "workers"), own)
    with pytest.raises(PlanError, match=f"{name} is not"):
        checked(replace(plan, hops=(replace(plan.hops[0], stages=tuple(stages)),)))
