"""Every run can be finished or aborted, whatever happens to its nodes, its lock or its plan file."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Note, StageBegins, StepBegins
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import AccessError, PlanError, StepError, StoppedError, UsageError
from kubectl_upgrade.model.names import LOCK_PATH
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.drains import upgraded_workers
from tests.support.operator import (
    Operator,
    assert_upgraded,
    changed_nodes,
    leftovers,
    when_stage_begins,
    when_step_begins,
)


async def _stop_at(operator: Operator, plan: Plan, target: str, step: str) -> None:
    when_step_begins(operator, target, step, lambda: operator.stop.ask("stopped on request"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)


@pytest.mark.slow
@pytest.mark.parametrize("step", ["mark-node", "drain-node", "replace-kubelet"])
async def test_a_worker_that_leaves_before_its_kubelet_is_replaced_is_skipped(operator: Operator, step: str) -> None:
    plan = await operator.plan()
    when_step_begins(operator, "w2", step, lambda: leave(operator.model, operator.model.nodes["w2"]))
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    golden.check_lines([e.line for e in operator.events if isinstance(e, Note)], "w2", "skipped")
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_worker_that_leaves_after_its_upgrade_does_not_block_the_end(operator: Operator) -> None:
    plan = await operator.plan()
    when_step_begins(operator, "w3", "mark-node", lambda: leave(operator.model, operator.model.nodes["w1"]))
    await operator.apply(plan)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_worker_replaced_under_its_name_is_skipped(operator: Operator) -> None:
    plan = await operator.plan()
    (pool,) = plan.pools
    other = "00000000-0000-4000-8000-000000000000"
    nodes = (replace(pool.nodes[0], uid=other), *pool.nodes[1:])
    await operator.apply(replace(plan, pools=(replace(pool, nodes=nodes),)))
    assert str(operator.model.nodes["w1"].kubelet.version) == "v1.34.4"
    assert str(operator.model.nodes["w2"].kubelet.version) == "v1.35.4"


@pytest.mark.slow
async def test_abort_cleans_up_and_a_new_plan_completes_the_upgrade(operator: Operator) -> None:
    await _stop_at(operator, await operator.plan(), "cp2", "kubeadm-node")
    notes = await operator.abort()
    assert await leftovers(operator.model) == []
    golden.check_lines(notes, "--to", "v1.35.4")
    again = await operator.plan()
    assert "blocker" not in {entry.result for entry in again.preflight}
    await operator.apply(again)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_abort_uncordons_the_worker_that_was_being_upgraded(operator: Operator) -> None:
    await _stop_at(operator, await operator.plan(), "w1", "drain-node")
    assert "w1: cordoned" in await leftovers(operator.model)
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_abort_cleans_up_without_a_lock(operator: Operator) -> None:
    plan = await operator.plan()
    await _stop_at(operator, plan, "w1", "drain-node")
    world = simulated_world(operator.model)
    lease = await world.cluster.get(LOCK_PATH)
    await world.cluster.delete(LOCK_PATH, uid=lease["metadata"]["uid"])
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_abort_can_skip_an_unreachable_node(operator: Operator) -> None:
    await _stop_at(operator, await operator.plan(), "cp2", "kubeadm-node")
    operator.model.nodes["cp3"].up = False
    with pytest.raises((StepError, AccessError), match="cp3"):
        await operator.abort()
    await operator.abort("cp3")
    left = await leftovers(operator.model)
    assert left
    assert all(line.startswith("cp3: ") for line in left)


@pytest.mark.repeated
@pytest.mark.parametrize(("action", "phase"), [("replace-control-plane", "restart"), ("kubeadm-apply", "etcd")])
async def test_abort_refuses_while_an_action_runs(operator: Operator, action: str, phase: str) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-kill", action=action, phase=phase))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    with golden.raises(StepError, "cp1"):
        await operator.abort()
    await operator.apply(plan)


@pytest.mark.slow
async def test_abort_after_a_reboot_while_a_control_plane_was_replaced(operator: Operator) -> None:
    """The node has put everything back by itself. A new plan upgrades it."""
    kill = Fault(kind="client-kill", node="cp2", action="replace-control-plane", phase="restart")
    operator.model.faults.add(kill, replace(kill, kind="node-reboot"))
    with pytest.raises(ClientKilled):
        await operator.apply(await operator.plan())
    await asyncio.sleep(120)
    await operator.abort()
    assert await leftovers(operator.model) == []
    assert str(operator.model.nodes["cp2"].kubelet.version) == "v1.34.4"
    await operator.apply(await operator.plan())
    assert_upgraded(operator.model)


async def test_abort_where_nothing_runs_says_so(operator: Operator) -> None:
    with pytest.raises(UsageError, match="no unfinished run"):
        await operator.abort()


@pytest.mark.slow
async def test_a_failed_check_before_the_first_node_keeps_what_was_prepared(operator: Operator) -> None:
    plan = await operator.plan()
    alarms = operator.model.nodes["cp3"].etcd_alarms
    when_stage_begins(operator, "prepare", lambda: alarms.append("NOSPACE"))
    with pytest.raises(StepError, match="NOSPACE"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    await operator.abort()
    assert await leftovers(operator.model) == []
    with pytest.raises(UsageError):
        await operator.abort()


@pytest.mark.slow
async def test_the_first_error_is_reported_when_the_clean_up_fails_too(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="ssh-cut", call="nodes.raise_fence", node="cp3", seconds=600))
    with pytest.raises(AccessError) as stopped:
        await operator.apply(plan)
    assert "cannot be cleaned" not in stopped.value.message
    await simulated_world(operator.model).clock.sleep(600)
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert any("lock and fences stay" in e.line for e in operator.events if isinstance(e, Note))
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_changes_made_during_the_prompt_are_noticed(operator: Operator) -> None:
    late = await operator.plan("v1.34.9")
    world = simulated_world(operator.model, operator.folder)
    ready = await preflight(world, late)
    await operator.apply(await operator.plan())
    with pytest.raises(PlanError, match="stale"):
        await execute(world, ready, ApplyOptions(who="late@test", watch=lambda _: None, stop=Stop()))
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_an_unexpected_error_in_one_step_stops_the_run(operator: Operator) -> None:
    operator.model = sample(workers=6)

    def burst() -> None:
        raise OSError("too many open files")

    plan = await operator.plan()
    when_step_begins(operator, "w1", "wait-node", burst)
    with golden.raises(OSError):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == {"cp1", "cp2", "cp3", "w1", "w2"}, "w2 has prepared"
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
async def test_upgraded_nodes_that_become_not_ready_stop_the_rollout(operator: Operator) -> None:
    operator.model = sample(workers=6)
    plan = await operator.plan()

    def die() -> None:
        node = operator.model.nodes["w1"]
        node.kubelet.active = False
        node.heartbeat_lost = float("-inf")

    when_step_begins(operator, "w2", "drain-node", die)
    with golden.raises(StepError, "w3", "w1"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == {"cp1", "cp2", "cp3", "w1", "w2", "w3"}, "w3 has prepared"
    assert upgraded_workers(operator) == {"w1", "w2"}


@pytest.mark.slow
async def test_an_unhealthy_worker_does_not_block_a_half_done_control_plane(operator: Operator) -> None:
    plan = await operator.plan()
    await _stop_at(operator, plan, "cp2", "kubeadm-node")
    worker = operator.model.nodes["w3"]
    worker.kubelet.active = False
    worker.heartbeat_lost = float("-inf")
    with pytest.raises(StepError, match="w3"):
        await operator.apply(plan)
    worker.kubelet.active = True
    worker.heartbeat_lost = None
    await operator.apply(plan)
    assert "workers" in [event.stage for event in operator.events if isinstance(event, StageBegins)]
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_worker_that_somebody_uncordoned_is_drained_again(operator: Operator) -> None:
    plan = await operator.plan()
    fails = Fault(kind="action-fails", node="w1", action="replace-kubelet")
    operator.model.faults.add(fails)
    with pytest.raises(StepError):
        await operator.apply(plan)
    world = simulated_world(operator.model)
    await world.cluster.patch("/api/v1/nodes/w1", {"spec": {"unschedulable": None}})
    await operator.apply(plan)
    drains = [e for e in operator.events if isinstance(e, StepBegins) and str(e.id).endswith("w1/drain-node")]
    assert len(drains) == 2


@pytest.mark.slow
async def test_a_control_plane_that_does_not_answer_is_not_called_drift(operator: Operator) -> None:
    plan = await operator.plan()
    await _stop_at(operator, plan, "cp2", "kubeadm-node")
    operator.model.nodes["cp3"].up = False
    with golden.raises(AccessError):
        await operator.apply(plan)


@pytest.mark.slow
async def test_an_api_that_is_busy_is_asked_again(operator: Operator) -> None:
    busy = Fault(kind="api-unreachable", call="cluster.patch", nth=3, times=2)
    operator.model.faults.add(busy)
    await operator.apply(await operator.plan())
    assert_upgraded(operator.model)
