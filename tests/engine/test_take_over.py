"""Runs that go on from another state folder, with a lost one, without the API, or after an interrupted end."""

import asyncio
from collections import Counter
from contextlib import suppress
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.engine.run_state.lock import Claim, holder, take
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    LockedError,
    PlanError,
    StepError,
    StoppedError,
    UpgradeError,
    UsageError,
)
from kubectl_upgrade.model.names import LOCK_PATH, NAMESPACE
from kubectl_upgrade.planfile.plan import After, Plan
from kubectl_upgrade.planner.options import Options, PoolOptions
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Fence
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_begins

KILLS = {
    "in kubeadm": Fault(kind="client-kill", action="kubeadm-apply", phase="etcd", moment=""),
    "before the first fence": Fault(kind="client-kill", call="nodes.raise_fence"),
    "while a control plane is replaced": Fault(
        kind="client-kill", node="cp2", action="replace-control-plane", phase="restart"
    ),
    "while a kubelet is installed": Fault(kind="client-kill", node="w1", action="apt-install-kubelet", moment=""),
    "after a drain": Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet"),
    "after a control plane's drain": Fault(
        kind="client-kill", call="nodes.start", node="cp2", action="replace-control-plane"
    ),
    "on a worker": Fault(kind="client-kill", node="w1", action="replace-kubelet", moment=""),
    "before the first release": Fault(kind="client-kill", call="nodes.release", node="cp1"),
    "between two releases": Fault(kind="client-kill", call="nodes.release", node="cp3", moment="after"),
}


async def _first_operator_applies_again(operator: Operator, plan: Plan) -> None:
    """The first operator applies again. At most some cleaning up is left to do."""
    with suppress(PlanError):
        await operator.apply(plan)
    assert await leftovers(operator.model) == []


def _assert_no_action_ran_twice(operator: Operator) -> None:
    runs = Counter((record.node, record.action) for record in operator.model.trace)
    assert {key: count for key, count in runs.items() if count > 1} == {}


@pytest.mark.slow
@pytest.mark.parametrize("kill", KILLS.values(), ids=KILLS)
async def test_a_successor_finishes_the_run(kill: Fault) -> None:
    operator = Operator(sample(workers=1))
    plan = await operator.plan_and_crash(kill)
    successor = operator.successor()
    run = await operator.run_id()
    with pytest.raises(LockedError, match=f"run {run[:8]} of ops@test"):
        await successor.apply(plan)
    await successor.apply(plan, take_over=run[:8])
    assert await leftovers(operator.model) == []
    await _first_operator_applies_again(operator, plan)
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


@pytest.mark.slow
async def test_a_successor_does_not_drain_an_upgraded_worker_again() -> None:
    operator = Operator(sample(workers=2))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", node="w2", action="replace-kubelet", moment=""))
    successor = operator.successor()
    await successor.apply(plan, take_over=await operator.run_id())
    events = " ".join(str(event) for event in successor.events)
    assert "'w1', step='drain-node'" not in events
    assert "target='w2', step='wait-node'" in events
    _assert_no_action_ran_twice(operator)


@pytest.mark.slow
async def test_a_finished_canary_does_not_wait_for_the_worker_that_is_drained() -> None:
    operator = Operator(sample(control_planes=1, workers=2))
    plan = await operator.plan(options=Options(availability_probe=False, pool_options=PoolOptions(canary=1)))
    await operator.plan_and_crash(Fault(kind="client-kill", node="w2", action="replace-kubelet", moment=""), plan)
    successor = operator.successor()
    await successor.apply(plan, take_over=await operator.run_id())
    assert "stage='canary'" not in " ".join(str(event) for event in successor.events)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_take_over_waits_for_an_api_server_that_is_stopping(operator: Operator) -> None:
    """The API server that the killed client was about to replace stops, and still gets requests."""
    plan = await operator.plan_and_crash(KILLS["in kubeadm"])
    operator.model.faults.add(Fault(kind="api-unreachable", call="cluster.get", path=NAMESPACE, seconds=8))
    await operator.successor().apply(plan, take_over=await operator.run_id())
    assert [fault.kind for fault, _ in operator.model.faults.struck] == ["client-kill", "api-unreachable"]
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


@pytest.mark.slow
async def test_the_old_client_is_locked_out(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["in kubeadm"])
    successor = operator.successor()
    successor.limits = Limits(pause_after="first-control-plane")
    with golden.raises(StoppedError, "v1.35.4/first-control-plane"):
        await successor.apply(plan, take_over=await operator.run_id())
    with pytest.raises(LockedError, match=r"--take-over|locked by run"):
        await operator.apply(plan)
    successor.limits = Limits()
    await successor.apply(plan)
    assert_upgraded(operator.model)
    assert operator.model.nodes["cp1"].fence is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("one_restart", "running", "following"),
    [(True, "apt-install-kubeadm", "kubeadm-preflight"), (False, "kubeadm-apply", "kubelet-via-own-apiserver")],
)
async def test_the_old_client_is_locked_out_without_an_api_server(
    operator: Operator, running: str, following: str, *, one_restart: bool
) -> None:
    """Without a lock to read, fences decide. A successor raises its own before it sends the API any request."""
    successor = operator.successor()

    plan = await operator.plan(options=Options(availability_probe=False, one_restart=one_restart))
    old = asyncio.create_task(operator.apply(plan))
    while not any(landed.what == f"start cp1 {running}" for landed in operator.model.landed):
        assert not old.done(), "it ended before the action that this test waits for"
        await asyncio.sleep(1)
    lost = Fault(kind="api-unreachable", call="cluster.get", path=NAMESPACE, nth=3, seconds=600)
    operator.model.faults.add(lost)
    with pytest.raises(ApiError):
        await successor.apply(plan, await operator.run_id())
    with pytest.raises(LockedError):
        await old
    assert not any(following in landed.what for landed in operator.model.landed)
    await asyncio.sleep(600)
    await successor.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_an_interrupted_take_over_is_finished_by_apply(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["after a drain"])
    successor = operator.successor()
    run = await operator.run_id()
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.raise_fence", node="cp2"))
    with pytest.raises(ClientKilled):
        await successor.apply(plan, take_over=run)
    await successor.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


@pytest.mark.slow
async def test_a_run_without_a_lock_has_not_ended_while_it_holds_fences(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["in kubeadm"])
    run = await operator.run_id()
    api = simulated_world(operator.model).cluster
    await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])
    successor = operator.successor()
    with pytest.raises(UpgradeError):
        await successor.apply(plan)
    await successor.apply(plan, take_over=run[:8])
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


async def test_take_overs_that_are_refused(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["in kubeadm"])
    successor = operator.successor()
    run = await operator.run_id()
    with pytest.raises(LockedError, match="locked by run"):
        await successor.apply(plan, take_over="0" * 32)
    with golden.raises(UsageError):
        await successor.apply(plan, take_over="nonsense")
    cut_ssh(operator.model, operator.model.nodes["cp3"], 3600)
    with golden.raises(AccessError, "cp3"):
        await successor.apply(plan, take_over=run)
    assert await operator.run_id() == run


async def test_there_is_no_run_to_take_over(operator: Operator) -> None:
    plan = await operator.plan()
    with golden.raises(UsageError):
        await operator.apply(plan, take_over="0" * 8)
    assert operator.model.trace == []


@pytest.mark.slow
async def test_somebody_elses_run_is_ended_with_its_plan(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["after a drain"])
    await asyncio.sleep(60)  # the next worker's action ends
    successor = operator.successor()
    run = await operator.run_id()
    with pytest.raises(UsageError, match="requires its plan"):
        await successor.abort(run=run)
    await successor.abort(run=run, plan=plan)
    assert await leftovers(operator.model) == []
    await successor.apply(await successor.plan())
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize("kill", KILLS)
async def test_a_run_whose_plan_is_lost_is_ended_with_a_substitute(operator: Operator, kill: str) -> None:
    """The procedure in docs/guides/troubleshooting.md."""
    await operator.plan_and_crash(KILLS[kill])
    await asyncio.sleep(600)  # running actions end
    successor, run = operator.successor(), await operator.run_id()
    substitute, api = await successor.plan(), successor.world().cluster
    await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])
    with suppress(UsageError):  # no node has a fence
        await successor.abort(run=run, plan=substitute)
        assert await leftovers(operator.model) == []
    await successor.apply(await successor.plan())
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_an_interrupted_abort_is_finished_by_the_next_command(operator: Operator) -> None:
    plan = await operator.plan_and_crash(KILLS["after a drain"])
    await asyncio.sleep(60)  # the next worker's action ends
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.release", node="cp2"))
    with pytest.raises(ClientKilled):
        await operator.abort()
    successor = operator.successor()
    with golden.raises(StoppedError):
        await successor.apply(plan, take_over=await operator.run_id())
    assert await leftovers(operator.model) == []
    await successor.apply(await successor.plan())
    assert_upgraded(operator.model)


@pytest.mark.repeated
@pytest.mark.parametrize(("one_restart", "action"), [(True, "replace-control-plane"), (False, "restart-kubelet")])
async def test_without_the_api_the_run_that_holds_the_fences_finishes_its_action(
    action: str, *, one_restart: bool
) -> None:
    """The client died while the only control plane restarted, and its API server does not start by itself."""
    operator = Operator(sample(control_planes=1, workers=1))
    plan = await operator.plan(options=Options(availability_probe=False, one_restart=one_restart))
    faults = operator.model.faults
    faults.add(Fault(kind="client-kill", node="cp1", action=action, phase="restart"))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    operator.model.api_cut_until = operator.model.now + 200
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)
    assert any("continues over ssh" in str(event) for event in operator.events)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("last", "waited_for", "following"),
    [
        ("kubeadm-preflight", "drain-node", "replace-control-plane"),
        ("replace-control-plane", "uncordon-node", "kubeadm-apply"),
    ],
)
async def test_without_the_api_no_action_starts_before_steps_that_need_it(
    operator: Operator, last: str, waited_for: str, following: str
) -> None:
    plan = await operator.plan()
    when_step_begins(operator, "cp1", last, lambda: operator.stop.ask("asked"))
    with pytest.raises(StoppedError, match="asked"):
        await operator.apply(plan)
    operator.events.clear()
    operator.model.api_cut_until = operator.model.now + 200
    await operator.apply(plan)
    begun = [event.id.step for event in operator.events if isinstance(event, StepBegins) and event.id.target == "cp1"]
    assert begun.index(waited_for) < begun.index(following)
    assert any("no action is unfinished" in str(event) for event in operator.events)
    assert_upgraded(operator.model)


async def test_a_new_run_never_starts_without_the_api(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.api_cut_until = operator.model.now + 3600
    with pytest.raises(AccessError):
        await operator.apply(plan)
    assert operator.model.trace == []


@pytest.mark.slow
async def test_a_record_that_contradicts_its_node_stops_the_run(operator: Operator) -> None:
    """The node's record says that the installation succeeded, but somebody has reinstalled the old package."""
    plan = await operator.plan()
    fails = Fault(kind="action-fails", node="w1", action="replace-kubelet", moment="")
    operator.model.faults.add(fails)
    with pytest.raises(StepError):
        await operator.apply(plan)
    packages = operator.model.nodes["w1"].packages
    packages["kubeadm"] = packages["kubelet"]
    with golden.raises(StepError, "w1", "install-kubeadm", "v1.34.4"):
        await operator.apply(plan)


@pytest.mark.slow
async def test_only_chosen_workers_are_upgraded(operator: Operator) -> None:
    operator.limits = Limits(only=frozenset({"w2"}))
    plan = await operator.plan()
    with golden.raises(StoppedError, "w1", "w3"):
        await operator.apply(plan)
    assert {r.node for r in operator.model.trace if r.node.startswith("w")} == {"w2"}
    operator.limits = Limits()
    await operator.apply(plan)
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


@pytest.mark.slow
async def test_a_successor_does_not_repeat_earlier_pauses(operator: Operator) -> None:
    plan = _pausing(await operator.plan(), "first-control-plane", "other-control-planes", "add-ons")
    for stage in ("first-control-plane", "other-control-planes"):
        with pytest.raises(StoppedError, match=f"pauses after v1.35.4/{stage}"):
            await operator.apply(plan)
    successor = operator.successor()
    with pytest.raises(StoppedError, match=r"pauses after v1\.35\.4/add-ons"):
        await successor.apply(plan, take_over=await operator.run_id())
    await successor.apply(plan)
    assert_upgraded(operator.model)
    _assert_no_action_ran_twice(operator)


def _pausing(plan: Plan, *names: str) -> Plan:
    (hop,) = plan.hops
    stages = tuple(replace(s, after=After(pause=True)) if s.stage in names else s for s in hop.stages)
    return replace(plan, hops=(replace(hop, stages=stages),))


@pytest.mark.slow
async def test_a_client_does_not_delete_the_lock_of_its_successor(operator: Operator) -> None:
    """The old client has read the lock as its own and freezes before it deletes it."""
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-freeze", call="cluster.delete", path=LOCK_PATH, seconds=600))
    old = operator.model.spawn(_refused(operator, plan))
    world = simulated_world(operator.model)
    while not operator.model.faults.struck:
        await world.clock.sleep(1)
    run = await operator.run_id()
    held = await holder(world.cluster)
    assert held is not None
    claim = Claim(fence=Fence(run, 2, "f" * 16), nonce="successor", plan=held.plan, who="successor@test", since="now")
    await take(world.cluster, claim, create=False)
    await old
    assert (await holder(world.cluster)) is not None


async def _refused(operator: Operator, plan: Plan) -> None:
    with pytest.raises(LockedError, match="was taken over by"):
        await operator.apply(plan)
