"""Runs that meet other people's work, or nodes that they have left cordoned themselves."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply
from tests.support import golden
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.operator import (
    Operator,
    changed_nodes,
    leftovers,
    restarted_control_planes,
    when_noted,
    when_step_begins,
    when_step_ends,
)

KUBEONE = "kubeone.io/upgrade-in-process"
ABOVE = Version.parse("v1.35.6")


def _mark(model: ModelCluster, name: str) -> None:
    model.node_object(model.nodes[name])["metadata"]["labels"][KUBEONE] = ""


def _cordoned(model: ModelCluster) -> list[str]:
    return [n.name for n in model.nodes.values() if model.node_object(n)["spec"].get("unschedulable")]


async def test_a_control_plane_that_kubeone_upgrades_is_not_restarted() -> None:
    operator = Operator(sample(workers=1))
    when_step_ends(operator, "cp1", "unmark-node", lambda: _mark(operator.model, "cp2"))
    with golden.raises(StepError, "cp2", "KubeOne"):
        await operator.apply(await operator.plan())
    assert restarted_control_planes(operator.model) == {"cp1"}


async def test_a_worker_that_kubeone_upgrades_is_not_touched() -> None:
    operator = Operator(sample(workers=2))
    when_step_ends(operator, "cp3", "uncordon-node", lambda: _mark(operator.model, "w1"))
    plan = await operator.plan()
    with golden.raises(StepError, "w1", "KubeOne"):
        await operator.apply(plan)
    with pytest.raises(PreflightError, match=r"no-upgrade-in-process: w1"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == {"cp1", "cp2", "cp3"}


def _with_max_failures(plan: Plan, failures: int) -> Plan:
    hop = plan.hops[0]
    stages = tuple(replace(s, max_failures=failures) if s.stage == "workers" else s for s in hop.stages)
    return replace(plan, hops=(replace(hop, stages=stages),))


@pytest.mark.slow
async def test_failed_workers_that_stay_cordoned_count_as_unavailable() -> None:
    """Ten per cent of six nodes is one. While the first is away no second one is drained, however many may fail."""
    operator = Operator(sample(workers=6))
    operator.model.faults.add(*(Fault(kind="action-fails", node=n, action="replace-kubelet") for n in ("w1", "w2")))
    plan = _with_max_failures(await operator.plan(), 3)
    with golden.raises(StepError, "w1"):
        await operator.apply(plan)
    assert _cordoned(operator.model) == ["w1"]


@pytest.mark.slow
async def test_only_one_worker_is_away_although_the_chosen_one_is_another() -> None:
    operator = Operator(sample(workers=10))
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", moment=""))
    plan = await operator.plan()
    with pytest.raises(StepError, match="w1"):
        await operator.apply(plan)
    operator.limits = Limits(only=frozenset({"w2"}))
    with golden.raises(StepError, "w1"):
        await operator.apply(plan)
    operator.limits = Limits()
    await operator.apply(plan)
    assert _cordoned(operator.model) == []


@pytest.mark.slow
async def test_a_worker_that_is_down_during_its_own_upgrade_can_be_finished() -> None:
    """The kubelet died, and the step that starts it again is still to come."""
    operator = Operator(sample(workers=2))
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet"))
    plan = await operator.plan()
    with suppress(ClientKilled):
        await operator.apply(plan)
    await asyncio.sleep(600)
    node = operator.model.nodes["w1"]
    node.kubelet.active = False
    operator.model.settle(node)
    await asyncio.sleep(120)
    await operator.apply(plan)
    assert _cordoned(operator.model) == []


def _cut_api(operator: Operator, seconds: float) -> None:
    operator.model.api_cut_until = operator.model.now + seconds


@pytest.mark.slow
@pytest.mark.parametrize(("one_restart", "action"), [(True, "replace-control-plane"), (False, "kubeadm-node")])
async def test_without_an_api_a_control_plane_that_quorum_needs_is_not_touched(
    action: str, *, one_restart: bool
) -> None:
    operator = Operator(sample(workers=1))
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action=action))
    plan = await operator.plan(options=Options(availability_probe=False, one_restart=one_restart))
    with pytest.raises(StepError):
        await operator.apply(plan)
    cp3 = operator.model.nodes["cp3"]
    cp3.static_pods["etcd"].running = False
    operator.model.settle(cp3)
    began = len(operator.model.trace)
    _cut_api(operator, 400)
    with golden.raises(StepError, "cp2", "cp3"):
        await operator.apply(plan)
    assert len(operator.model.trace) == began


async def test_without_an_api_a_stop_takes_effect_before_the_next_action() -> None:
    operator = Operator(sample(control_planes=1, workers=1))
    operator.model.faults.add(Fault(kind="client-kill", node="cp1", call="nodes.wait"))
    plan = await operator.plan()
    with suppress(ClientKilled):
        await operator.apply(plan)
    _cut_api(operator, 200)
    when_noted(operator, "is unavailable", lambda: operator.stop.ask("asked"))
    with pytest.raises(StoppedError, match="asked"):
        await operator.apply(plan)
    assert "kubeadm-apply" not in {record.action for record in operator.model.trace}


@pytest.mark.repeated
@pytest.mark.parametrize("change", ["ignored errors", "failures"])
async def test_a_changed_plan_is_refused_while_the_api_is_away(change: str) -> None:
    operator = Operator(sample(workers=1))
    operator.model.faults.add(Fault(kind="client-kill", node="cp1", action="kubeadm-apply", phase="etcd", moment=""))
    # kubeadm still runs when the successor looks: it restarts one program after the other
    plan = await operator.plan(options=Options(availability_probe=False, one_restart=False))
    with suppress(ClientKilled):
        await operator.apply(plan)
    held = await holder(simulated_world(operator.model).cluster)
    assert held is not None
    successor = operator.successor()
    other = _with_max_failures(plan, 5) if change == "failures" else _ignoring(plan)
    _cut_api(operator, 60)
    with golden.raises(PlanError) as stopped:
        await successor.apply(other, take_over=held.run)
    await asyncio.sleep(300)
    now = await holder(simulated_world(operator.model).cluster)
    assert now is not None
    assert now.plan == held.plan
    await successor.apply(plan, take_over=held.run)
    message = stopped.value.message
    assert ("but this plan has" in message) == (change == "ignored errors")


def _ignoring(plan: Plan) -> Plan:
    hop = plan.hops[0]
    stages = tuple(
        replace(
            stage,
            steps=tuple(
                replace(planned, step=replace(planned.step, ignore_preflight_errors=("Swap",)))
                if isinstance(planned.step, KubeadmApply)
                else planned
                for planned in stage.steps
            ),
        )
        for stage in hop.stages
    )
    return replace(plan, hops=(replace(hop, stages=stages),))


@pytest.mark.slow
async def test_a_failed_wait_collects_logs() -> None:
    operator = Operator(sample(workers=1))

    def stop_pods() -> None:
        operator.model.nodes["cp1"].static_pods["kube-scheduler"].running = False
        operator.model.nodes["cp1"].static_pods["kube-apiserver"].running = False

    when_step_begins(operator, "cp1", "wait-control-plane", stop_pods)
    with pytest.raises(StepError) as stopped:
        await operator.apply(await operator.plan())
    golden.check(str(stopped.value), "cp1")


async def test_a_look_from_before_another_run_is_repeated() -> None:
    """A laptop slept during its first look, and somebody else upgraded the cluster meanwhile."""
    operator = Operator(sample(workers=1))
    other = Operator(operator.model, Folder(7, "other"))

    plan = await operator.plan()
    asleep = Fault(kind="client-freeze", call="nodes.probe", node="w1", moment="after", seconds=7200)
    operator.model.faults.add(asleep)
    looking = asyncio.create_task(operator.apply(plan))
    await asyncio.sleep(10)
    await other.apply(plan)
    done = len(operator.model.trace)
    with golden.raises(PlanError):
        await looking
    assert len(operator.model.trace) == done


def _upgrade_past_target(operator: Operator) -> None:
    """Upgrade w1 past the target, as somebody else would."""
    kubelet = operator.model.nodes["w1"].kubelet
    kubelet.version = kubelet.reported = ABOVE


def _fail_on_w1(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", moment=""))


async def _assert_clean(operator: Operator) -> None:
    assert not operator.model.node_object(operator.model.nodes["w1"])["spec"].get("unschedulable")
    assert await leftovers(operator.model) == []
    assert "w1: uncordon: done" in notes(operator)
    assert upgraded_workers(operator) == {"w2", "w3"}


@pytest.mark.slow
@pytest.mark.parametrize("at_once", ["1", "2"])
async def test_a_worker_that_others_upgrade_past_the_target_is_skipped_between_two_applies(at_once: str) -> None:
    operator = small()
    _fail_on_w1(operator)

    plan = await operator.plan(options=options(max_unavailable=at_once))
    with pytest.raises(StepError):
        await operator.apply(plan)
    _upgrade_past_target(operator)
    await operator.apply(plan)
    await _assert_clean(operator)


async def test_a_worker_that_others_upgrade_past_the_target_is_skipped_when_its_step_fails() -> None:
    operator = small()
    _fail_on_w1(operator)
    when_step_begins(operator, "w1", "replace-kubelet", lambda: _upgrade_past_target(operator))
    await operator.apply(await operator.plan(options=options()))
    await _assert_clean(operator)


async def test_a_cluster_with_an_old_kubelet_package_is_not_called_upgraded():
    operator = Operator(sample(control_planes=1, workers=1))
    kill = Fault(kind="client-kill", call="nodes.start", node="w1", action="apt-install-kubelet", moment="before")
    plan = await operator.plan_and_crash(kill)
    await operator.abort()
    with pytest.raises(PlanError, match=r"cluster\.from"):
        await operator.apply(plan)
