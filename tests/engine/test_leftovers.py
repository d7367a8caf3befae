"""Ended runs leave nothing on any node. What an unreachable node keeps is reported and can be removed."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Note, StageBegins
from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.model.errors import (
    ApiError,
    LockedError,
    NodeUnreachableError,
    PlanError,
    PreflightError,
    StepError,
    UsageError,
)
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import locate
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers, when_stage_begins


def _crash_on(node: str, action: str = "apt-install-kubeadm") -> Fault:
    return Fault(kind="client-kill", node=node, action=action, moment="")


@pytest.mark.slow
@pytest.mark.parametrize("twice", [True, False])
async def test_a_worker_that_was_done_before_a_take_over_is_cleaned(*, twice: bool) -> None:
    """The first operator's journal says that w1 is done, but its fence is of an earlier epoch."""
    operator = Operator(sample(workers=3))
    plan = await operator.plan_and_crash(_crash_on("w2"))
    run = await operator.run_id()
    if twice:
        await operator.successor().plan_and_crash(_crash_on("w3"), plan, run)
    await operator.apply(plan, take_over=run)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize("returns", [True, False])
async def test_a_finished_worker_that_is_unreachable_during_a_takeover_is_cleaned_or_reported(returns):
    operator = Operator(sample(1, 2))
    w1 = operator.model.nodes["w1"]
    plan = await operator.plan_and_crash(_crash_on("w2", "replace-kubelet"))
    run = await operator.run_id()
    successor = operator.successor()
    w1.cut_until = float("inf")
    if returns:
        when_stage_begins(successor, "workers", lambda: setattr(w1, "cut_until", 0))

    await successor.apply(plan, take_over=run)

    if not returns:
        notes = [event.line for event in successor.events if isinstance(event, Note)]
        assert "cannot reach w1: records of this run may remain there" in notes
        w1.cut_until = 0
        await successor.abort(run=run[:8], plan=plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_leftovers_on_an_unreachable_worker_block_new_runs_until_they_are_removed() -> None:
    operator = Operator(sample(workers=2))
    model = operator.model
    w1 = model.nodes["w1"]

    await operator.plan_and_crash(_crash_on("w1", "replace-kubelet"))
    run = (await operator.run_id())[:8]
    w1.cut_until = float("inf")
    notes = await operator.abort("w1")
    golden.check_lines(notes, run, "--run", "w1")
    w1.cut_until = 0
    left = ["w1: fence", "w1: units", "w1: bundle"]
    assert await leftovers(model) == left
    plan, done = await operator.plan(), len(model.trace)
    with golden.raises(PreflightError, run, "--run", "w1"):
        await operator.apply(plan)
    assert (await leftovers(model), len(model.trace)) == (left, done)
    shown = await status_of(simulated_world(model))
    assert (shown.run[:8], [node.name for node in shown.nodes if node.run]) == (run, ["w1"])
    assert f"kubectl upgrade-cp abort --run {run} PLAN" in shown.next
    with golden.raises(UsageError, "00000000"):
        await operator.abort(run="0" * 8, plan=plan)
    await operator.abort(run=run, plan=plan)
    assert await leftovers(model) == []
    await operator.apply(plan)
    assert_upgraded(model)


async def test_aborting_an_unfinished_take_over_raises_the_missing_fences() -> None:
    """Otherwise those fences stay unnoticed, and the first operator can go on with the aborted run."""
    operator = Operator(sample(workers=1))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="kubeadm-apply", phase="etcd", moment=""))
    successor = operator.successor()
    await successor.plan_and_crash(Fault(kind="client-kill", call="nodes.raise_fence"), plan, await operator.run_id())
    await asyncio.sleep(600)
    await successor.abort()
    assert await leftovers(operator.model) == []
    with pytest.raises(PlanError, match="was ended elsewhere"):
        await operator.apply(plan)


@pytest.mark.slow
async def test_an_abort_is_refused_when_a_successor_holds_the_fences() -> None:
    """The successor raised the fences without the API and gave up. The lock still names the first operator."""
    operator = Operator(sample(workers=1))
    model = operator.model
    plan = await operator.plan_and_crash(Fault(kind="client-kill", node="cp2", action="kubeadm-node", moment=""))
    run = await operator.run_id()
    await asyncio.sleep(900)
    model.api_cut_until = model.now + 1200
    with pytest.raises(ApiError):
        await operator.successor().apply(plan, take_over=run)
    await asyncio.sleep(1500)
    status = await status_of(simulated_world(model))
    assert (status.run, status.ours) == (run, False)
    assert f"apply PLAN --take-over {run[:8]}" in status.next
    before = await leftovers(model)
    with pytest.raises(LockedError, match="epoch 2") as refused:
        await operator.abort()
    assert "--take-over" in refused.value.fix
    assert await leftovers(model) == before
    await operator.apply(plan, take_over=run)
    assert await leftovers(model) == []
    assert_upgraded(model)


@pytest.mark.slow
async def test_an_abort_cleans_a_worker_that_its_journal_does_not_name() -> None:
    """An earlier apply dropped damaged lines, or the state folder is an old copy."""
    operator = Operator(sample(workers=2))
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", moment=""))
    with pytest.raises(StepError):
        await operator.apply(plan)
    ((stored,),) = operator.model.folder.runs.values()
    del stored.entries[next(i for i, entry in enumerate(stored.entries) if "workers/w1" in entry) :]
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize("lost", [False, True])
async def test_an_abort_refuses_another_plan_than_the_runs(*, lost: bool) -> None:
    operator = Operator(sample(workers=3))
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", moment=""))
    with pytest.raises(StepError):
        await operator.apply(plan)
    if lost:
        ((stored,),) = operator.model.folder.runs.values()
        stored.entries.clear()
    other = replace(plan, pools=(replace(plan.pools[0], nodes=plan.pools[0].nodes[1:]),))
    with golden.raises(PlanError):
        await operator.abort(plan=other)
    await operator.abort(plan=plan)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_an_abort_uncordons_and_unlabels_a_worker_without_ssh() -> None:
    operator = Operator(sample(workers=2))
    plan = await operator.plan_and_crash(_crash_on("w1", "replace-kubelet"))
    run = await operator.run_id()
    operator.model.nodes["w1"].cut_until = float("inf")
    await operator.successor().abort("w1", run=run, plan=plan)
    assert await leftovers(operator.model) == ["w1: fence", "w1: units", "w1: bundle"]


@pytest.mark.slow
async def test_an_abort_names_the_workers_that_it_could_not_ask() -> None:
    operator = Operator(sample(workers=2))
    await operator.plan_and_crash(Fault(kind="client-kill", node="cp2", action="replace-control-plane", moment=""))
    await asyncio.sleep(60)
    operator.model.nodes["w2"].cut_until = float("inf")
    notes = await operator.abort()
    assert any("w2 does not answer; this run's files remain" in note and "abort --run" in note for note in notes)


@pytest.mark.slow
async def test_a_successor_finishes_the_control_planes_although_a_worker_is_unreachable() -> None:
    operator = Operator(sample(workers=3))
    successor = operator.successor()

    plan = await operator.plan_and_crash(_crash_on("cp2", "kubeadm-node"))
    run = await operator.run_id()
    operator.model.nodes["w3"].cut_until = float("inf")
    with pytest.raises((NodeUnreachableError, StepError), match=r"w3|192\.0\.2\.103"):
        await successor.apply(plan, take_over=run)
    assert {str(n.static_pods["kube-apiserver"].image).rpartition(":")[2] for n in operator.model.control_planes} == {
        "v1.35.4"
    }
    assert any("w3 is not prepared" in event.line for event in successor.events if isinstance(event, Note))


@pytest.mark.slow
async def test_an_unreachable_worker_does_not_stop_a_take_over() -> None:
    operator = Operator(sample(workers=20))
    model = operator.model
    successor = operator.successor()

    plan = await operator.plan_and_crash(_crash_on("w1", "replace-kubelet"))
    run = await operator.run_id()
    model.nodes["w1"].cut_until = float("inf")
    with suppress(NodeUnreachableError, StepError):
        await successor.apply(plan, take_over=run)
    assert any("w1 is unreachable" in event.line for event in successor.events if isinstance(event, Note))
    assert any(isinstance(event, StageBegins) for event in successor.events)
    with pytest.raises(LockedError):
        await operator.apply(plan)
    model.nodes["w1"].cut_until = 0
    await successor.apply(plan)
    assert await leftovers(model) == []
    assert_upgraded(model)


@pytest.mark.slow
async def test_an_aborted_run_is_not_started_again_because_a_workers_fence_is_left(operator: Operator) -> None:
    """The run was aborted while a worker that it had only prepared was away."""
    successor = operator.successor()

    plan = await operator.plan_and_crash(_crash_on("cp2", "replace-control-plane"))
    run = await operator.run_id()
    await asyncio.sleep(60)
    cut_ssh(operator.model, operator.model.nodes["w1"], 1000)
    await operator.abort()
    await asyncio.sleep(1000)
    before = len(operator.model.landed)
    with golden.raises(PlanError, run[:8]) as ended:
        await successor.apply(plan, take_over=run)
    assert f"abort --run {run[:8]} PLAN" in ended.value.fix
    assert operator.model.landed[before:] == []
    await successor.abort(run=run, plan=plan)
    assert await leftovers(operator.model) == []
    await successor.apply(await successor.plan())
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_an_abort_does_not_touch_a_machine_that_has_joined_another_cluster(operator: Operator) -> None:
    """The worker was removed from the cluster during its upgrade. The abort ends the run nevertheless."""
    model = operator.model
    model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))

    with pytest.raises(StepError):
        await operator.apply(await operator.plan())
    model.nodes["w1"].joined = ("w1", "sha256:" + "e" * 64)
    at = locate("/api/v1/nodes/w1")
    model.store.delete(at, model.store.get(at)["metadata"]["uid"])
    golden.check_lines(await operator.abort(), "w1")
    assert await holder(simulated_world(model).cluster) is None
