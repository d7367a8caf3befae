"""Gates, hooks, `status` and `abort` agree on how far a node has come, whether or not it has prepared ahead."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.model.errors import StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import RECORD_ANNOTATION
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.health_gate import crash
from tests.support.operator import Operator, lock_of, when_stage_begins, when_step_ends

HOOKS = dict.fromkeys(("before-drain", "after-uncordon"), f"sha256:{'a' * 64}")


def cut_ssh(model, name):
    model.nodes[name].cut_until = 1e9


def stop_kubelet(model, name):
    model.nodes[name].kubelet.active = False
    model.settle(model.nodes[name])


def crash_kube_proxy(model, name):
    crash(model, "kube-proxy", name)


def delete_node(model, name):
    leave(model, model.nodes[name])


def stop_etcd(model, name):
    model.nodes[name].static_pods["etcd"].running = False


def drained(*operators):
    ids = [event.id for one in operators for event in one.events if isinstance(event, StepBegins)]
    return {one.target for one in ids if one.step == "drain-node"}


def before_turn(operator, name, action):
    if name == "w2":
        when_step_ends(operator, "w1", "unmark-node", action)
    else:
        when_stage_begins(operator, "workers" if name == "w1" else "other-control-planes", action)


async def stop_before_turn(operator, plan, name):
    before_turn(operator, name, lambda: operator.stop.ask("asked"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)


async def stop_after(operator, plan, name, step):
    when_step_ends(operator, name, step, lambda: operator.stop.ask("asked"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)


async def outcome(fault, name, client, *, prepare_ahead):
    """The nodes that were drained, and those that stay cordoned, if the fault strikes just before this node's turn."""
    model = sample(3, 1) if name == "cp2" else sample(1, 2)
    first = second = Operator(model)
    plan = await first.plan()
    stages = tuple(replace(one, prepare_ahead=one.prepare_ahead and prepare_ahead) for one in plan.hops[0].stages)
    plan = replace(plan, hops=(replace(plan.hops[0], stages=stages),))
    if client == "running":
        before_turn(first, name, lambda: fault(model, name))
    else:
        await stop_before_turn(first, plan, name)
        fault(model, name)
        await asyncio.sleep(120)
        second = first.successor() if client == "takeover" else first
    with suppress(UpgradeError):
        await second.go_on(plan)
    nodes = await first.world().cluster.list("/api/v1/nodes")
    return drained(first, second), {one["metadata"]["name"] for one in nodes if one["spec"].get("unschedulable")}


QUICK = {(cut_ssh, "w1", "running"), (stop_kubelet, "w1", "resumed"), (crash_kube_proxy, "w2", "takeover")}
CASES = [
    pytest.param(fault, name, client, marks=() if (fault, name, client) in QUICK else pytest.mark.slow)
    for name in ("cp2", "w1", "w2")
    for fault in (cut_ssh, stop_kubelet, crash_kube_proxy, stop_etcd if name == "cp2" else delete_node)
    for client in ("running", "resumed" if name == "w1" else "takeover")
]


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "name", "client"), CASES)
async def test_a_fault_leaves_the_same_nodes_drained_with_and_without_prepare_ahead(fault, name, client):
    assert await outcome(fault, name, client, prepare_ahead=True) == await outcome(
        fault, name, client, prepare_ahead=False
    )


async def test_a_prepared_worker_that_is_unreachable_is_not_drained_and_does_not_block_abort():
    operator = Operator(sample(1, 2))
    before_turn(operator, "w1", lambda: cut_ssh(operator.model, "w1"))
    with golden.raises(StepError, "w1", "unreachable"):
        await operator.apply(await operator.plan())
    assert "w1" not in drained(operator)
    await operator.abort()
    assert await lock_of(operator.model) is None


async def test_a_prepared_worker_that_is_not_ready_counts_towards_max_unavailable():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    await stop_before_turn(operator, plan, "w1")
    stop_kubelet(operator.model, "w1")
    await asyncio.sleep(120)
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert "w1" not in drained(operator)


@pytest.mark.slow
@pytest.mark.parametrize("has_journal", [True, False])
async def test_abort_runs_the_hook_of_a_worker_that_an_earlier_release_drained_without_a_record(has_journal):
    operator = Operator(sample(1, 2, version="v1.36.3"))
    await operator.apply(await operator.plan("v1.37.3"))
    other = operator if has_journal else operator.successor()
    operator.hooks = other.hooks = HOOKS
    plan = (await plan_rollback(operator.world(), Options(availability_probe=False, hooks=HOOKS), "")).plan
    await stop_after(operator, plan, "w1", "drain-node")
    await operator.world().cluster.patch("/api/v1/nodes/w1", {"metadata": {"annotations": {RECORD_ANNOTATION: None}}})
    await other.abort_unfinished(plan)
    assert [(call.name, call.node) for call in operator.model.hook_calls] == [(name, "w1") for name in HOOKS]


async def test_status_tells_prepared_control_planes_from_the_one_in_process():
    operator = Operator(sample(3, 1))
    await stop_after(operator, await operator.plan(), "cp1", "drain-node")
    nodes = (await status_of(operator.successor().world())).nodes
    assert {one.name for one in nodes if one.working} == {"cp1"}
    assert {one.name for one in nodes if one.prepared} == {"cp2", "cp3"}


async def test_abort_names_the_nodes_that_keep_the_new_kubeadm_and_repository():
    operator = Operator(sample(3, 1))
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-preflight"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan())
    golden.check([line for line in await operator.abort() if " stays " in line], "cp1, cp2", "v1.35.4", "repository")
