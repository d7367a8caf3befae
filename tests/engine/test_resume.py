"""Runs that are killed, fail or meet changes, and how the next apply goes on."""

import asyncio
from collections import Counter
from collections.abc import Callable
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.applying.perform import perform
from kubectl_upgrade.engine.gates.control_plane_gate import control_plane_may_stop
from kubectl_upgrade.engine.run_state.run import ApplyOptions
from kubectl_upgrade.model.errors import LockedError, PlanError, PreflightError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import LOCK_PATH
from kubectl_upgrade.planfile.plan import After, Plan, Waiver
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import ClientKilled, Fault, Moment
from kubectl_upgrade.simulation.sample import from_plan, sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.waits import WaitEtcd
from tests.support import golden
from tests.support.external_etcd import with_external_etcd
from tests.support.operator import (
    Operator,
    assert_upgraded,
    changed_nodes,
    leftovers,
    restarted_control_planes,
    when_stage_begins,
    when_step_begins,
)
from tests.support.sample_facts import waivers

NODES = "/api/v1/nodes/{}"


async def _apply_twice(
    operator: Operator, disturb: Callable[[Plan], Plan | None], error: type[BaseException]
) -> BaseException:
    """Apply until it ends with `wanted`, then apply again to the end. Returns the first error."""
    plan = await operator.plan()
    plan = disturb(plan) or plan
    with pytest.raises(error) as ended:
        await operator.apply(plan)
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    ended = ended.value
    assert_upgraded(operator.model)
    return ended


def _action_counts(operator: Operator) -> Counter[tuple[str, str]]:
    return Counter((record.node, record.action) for record in operator.model.trace)


def _with_fault(operator: Operator, fault: Fault) -> Callable[[Plan], None]:
    return lambda _: operator.model.faults.add(fault)


async def _fault_points() -> int:
    operator = Operator(sample(workers=1))
    plan = await operator.plan()
    before = operator.model.faults.points
    await operator.apply(plan)
    return operator.model.faults.points - before


@pytest.mark.slow
@pytest.mark.parametrize("share", [pytest.param(i / 24, marks=[pytest.mark.slow] if i % 4 else []) for i in range(24)])
async def test_killed_anywhere_it_ends_where_an_undisturbed_run_ends(share: float) -> None:
    operator = Operator(sample(workers=1))
    nth = max(1, int(await _fault_points() * share))
    kill = Fault(kind="client-kill", moment="", nth=nth)
    await _apply_twice(operator, _with_fault(operator, kill), ClientKilled)
    again = {key: count for key, count in _action_counts(operator).items() if count > 1}
    assert again == {}, "a finished or running action must never start twice"


@pytest.mark.slow
async def test_killed_in_kubeadm_the_next_apply_attaches(operator: Operator) -> None:
    kill = Fault(kind="client-kill", action="kubeadm-apply", phase="etcd", moment="")
    killed = await _apply_twice(operator, _with_fault(operator, kill), ClientKilled)
    assert isinstance(killed, ClientKilled)
    assert _action_counts(operator)["cp1", "kubeadm-apply"] == 1


@pytest.mark.slow
async def test_a_reboot_in_kubeadm_is_noticed_and_kubeadm_runs_again(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="node-reboot", node="cp2", action="kubeadm-node", phase="kube-apiserver"))
    await operator.apply(await operator.plan())
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    assert _action_counts(operator)["cp2", "kubeadm-node"] == 2


@pytest.mark.slow
async def test_apply_waits_for_a_lost_connection(operator: Operator) -> None:
    operator.model.faults.add(
        Fault(kind="ssh-cut", node="cp2", action="kubeadm-node", phase="kube-apiserver", seconds=60)
    )

    await operator.apply(await operator.plan())
    assert_upgraded(operator.model)
    assert set(_action_counts(operator).values()) == {1}


@pytest.mark.slow
async def test_a_failed_action_is_reported_and_repeated_by_the_next_apply(operator: Operator) -> None:
    text = "[ERROR SystemVerification]: no cgroups"
    fails = Fault(kind="action-fails", node="w1", action="replace-kubelet", moment="", exit_code=1, text=text)
    error = await _apply_twice(operator, _with_fault(operator, fails), StepError)
    assert isinstance(error, StepError)
    golden.check(error.message, "w1", "v1.35.4/workers/w1/replace-kubelet", "replace-kubelet")
    assert text in error.message
    assert "run apply again" in error.fix
    golden.check_lines(operator.events, "w1", "cordoned")
    assert _action_counts(operator)["w1", "replace-kubelet"] == 2
    assert _action_counts(operator)["w1", "apt-install-kubeadm"] == 1


async def test_after_a_failure_nothing_new_starts(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="kubeadm-node", moment=""))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan())
    assert restarted_control_planes(operator.model) == {"cp1", "cp2"}
    assert "w1" not in changed_nodes(operator.model)


@pytest.mark.slow
async def test_ctrl_c_finishes_the_running_step(operator: Operator) -> None:
    when_step_begins(operator, "cp1", "kubeadm-apply", lambda: operator.stop.ask("stopped on request"))
    stopped = await _apply_twice(operator, lambda _: None, StoppedError)
    assert "stopped on request" in str(stopped)
    assert set(_action_counts(operator).values()) == {1}


@pytest.mark.slow
async def test_a_pause_ends_with_the_next_apply(operator: Operator) -> None:
    def pause(plan: Plan) -> Plan:
        (hop,) = plan.hops
        stages = tuple(
            replace(stage, after=After(pause=True)) if stage.stage == "other-control-planes" else stage
            for stage in hop.stages
        )
        return replace(plan, hops=(replace(hop, stages=stages),))

    stopped = await _apply_twice(operator, pause, StoppedError)
    assert "pauses after v1.35.4/other-control-planes" in str(stopped)


@pytest.mark.slow
async def test_a_node_is_uncordoned_when_a_budget_blocks_its_drain(operator: Operator) -> None:
    world = simulated_world(operator.model)
    budgets = "/apis/policy/v1/namespaces/shop/poddisruptionbudgets"

    plan = await operator.plan(options=Options(waivers=waivers("disruption-budgets")))
    body = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "nothing", "namespace": "shop"},
        "spec": {"maxUnavailable": 0, "selector": {"matchLabels": {"k8s-app": "web"}}},
    }
    await world.cluster.create(budgets, body)
    with golden.raises(StepError, "shop/nothing", "maxUnavailable"):
        await operator.apply(plan)
    assert "cordoned" not in str(await leftovers(operator.model))
    (budget,) = await world.cluster.list(budgets)
    await world.cluster.delete(f"{budgets}/nothing", uid=budget["metadata"]["uid"])
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def _apply_fails(operator: Operator, error: type[UpgradeError], match: str, change: Callable[[], None]) -> None:
    plan = await operator.plan()
    change()
    with pytest.raises(error, match=match):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()


async def test_an_etcd_alarm_stops_the_run_before_the_next_control_plane(operator: Operator) -> None:
    alarms = operator.model.nodes["cp3"].etcd_alarms
    when_stage_begins(operator, "prepare", lambda: alarms.append("NOSPACE"))
    await _apply_fails(operator, StepError, "healthy control plane before changing cp1.*NOSPACE", lambda: None)


async def test_an_etcd_alarm_before_apply_stops_it_at_once(operator: Operator) -> None:
    def alarm() -> None:
        operator.model.nodes["cp3"].etcd_alarms.append("NOSPACE")

    await _apply_fails(operator, PreflightError, "etcd-healthy: etcd is not healthy.*NOSPACE", alarm)


async def test_two_etcd_members_cannot_lose_one() -> None:
    operator = Operator(sample(control_planes=2))
    await _apply_fails(operator, PreflightError, "quorum: .* 2 members", lambda: None)

    world = simulated_world(operator.model)
    with golden.raises(StepError):
        await control_plane_may_stop(world, await operator.plan(), "cp1", short_run_id="", disrupted=False)


async def _patch(operator: Operator, name: str, body: dict[str, object]) -> None:
    await simulated_world(operator.model).cluster.patch(NODES.format(name), body)


async def test_a_control_plane_cordoned_by_others_stops_the_run(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.start", node="cp1"))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await _patch(operator, "cp3", {"spec": {"unschedulable": True}})
    with golden.raises(PlanError, "cp3", "controlPlanes"):
        await operator.apply(plan)


async def test_a_stale_plan_names_the_drift(operator: Operator) -> None:
    def change() -> None:
        node = operator.model.nodes["cp2"]
        node.held.remove("kubelet")
        node.repository = "v1.35"

    held = r"controlPlanes\[cp2\].held: was \[kubeadm, kubectl, kubelet\], is \[kubeadm, kubectl\]"
    await _apply_fails(operator, PlanError, rf"(?s)repository: was v1.34, is v1.35.*{held}", change)


async def test_an_expired_waiver_is_refused(operator: Operator) -> None:
    for node in operator.model.nodes.values():
        node.cgroup = "v1"

    plan = await operator.plan()
    past = replace(plan, waivers=(_waiver("2000-01-01"),))
    with golden.raises(PlanError, "2000-01-01", "cgroup-v1"):
        await operator.apply(past)


def _waiver(until: str) -> Waiver:
    return Waiver(check="cgroup-v1", kubeadm_errors=("SystemVerification",), reason="r", until=until)


@pytest.mark.slow
async def test_a_second_operator_is_locked_out(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-kill", action="kubeadm-apply", phase="etcd", moment=""))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    other = Operator(operator.model, Folder(1, "other"))
    with golden.raises(LockedError, "v1.35.4/first-control-plane/cp1"):
        await other.apply(plan)
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def test_a_deleted_lock_stops_the_run_before_the_next_change(operator: Operator) -> None:
    plan = await operator.plan()
    api = simulated_world(operator.model).cluster

    async def delete_lock() -> None:
        await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])

    when_step_begins(operator, "cp1", "kubeadm-apply", lambda: operator.model.spawn(delete_lock()))
    with pytest.raises(LockedError, match="is gone"):
        await operator.apply(plan)


async def test_a_run_cannot_be_resumed_with_another_plan(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.wait", node="cp1"))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    (pool,) = plan.pools
    with golden.raises(PlanError):
        await operator.apply(replace(plan, pools=(replace(pool, name="others"),)))


@pytest.mark.slow
async def test_an_external_etcd_only_has_to_be_healthy() -> None:
    model = from_plan(with_external_etcd(await Operator(sample(workers=1)).plan()))
    operator = Operator(model)
    plan = await operator.plan()
    assert not [stage for hop in plan.hops for stage in hop.stages if stage.steps_of(WaitEtcd)]
    model.external_etcd_up = False
    with golden.raises(PreflightError, "cp1", "https://192.0.2.5:2379"):
        await operator.apply(plan)
    with golden.raises(StepError, "cp1", "https://192.0.2.5:2379"):
        await control_plane_may_stop(simulated_world(model), plan, "cp1", short_run_id="", disrupted=False)
    assert changed_nodes(model) == set()
    model.external_etcd_up = True
    await operator.apply(plan)
    assert_upgraded(model)


@pytest.mark.slow
@pytest.mark.parametrize("control_planes", [3, 1])
@pytest.mark.parametrize("phase", ["write", "exchange", "restart"])
async def test_a_reboot_while_a_control_plane_is_replaced_puts_all_back_and_it_is_replaced_again(
    phase: str, control_planes: int
) -> None:
    operator = Operator(sample(control_planes, workers=1))
    node = operator.model.nodes["cp1"]
    before = {name: static.manifest for name, static in node.static_pods.items()}
    kubelet = node.packages["kubelet"]
    plan = await operator.plan()
    kill = Fault(kind="client-kill", node="cp1", action="replace-control-plane", phase=phase)
    operator.model.faults.add(kill, replace(kill, kind="node-reboot"))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await asyncio.sleep(120)
    assert {name: static.manifest for name, static in node.static_pods.items()} == before
    assert (node.packages["kubelet"], node.kubelet.version, node.kubelet.active) == (kubelet, kubelet, True)
    assert all(static.running for static in node.static_pods.values())
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    assert {key: count for key, count in _action_counts(operator).items() if count > 1} == {
        ("cp1", "replace-control-plane"): 2
    }


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["before", "after"])
@pytest.mark.parametrize(
    ("node", "action", "phase"),
    [
        ("cp1", "kubeadm-preflight", "preflight"),
        *(("cp2", "replace-control-plane", phase) for phase in ("write", "exchange", "restart")),
        ("cp1", "kubeadm-apply", "upload-config"),
        ("cp3", "kubeadm-node", "addon"),
    ],
)
async def test_killed_while_a_control_plane_is_replaced_the_next_apply_attaches(
    node: str, action: str, phase: str, moment: Moment
) -> None:
    operator = Operator(sample(workers=1))
    kill = Fault(kind="client-kill", node=node, action=action, phase=phase, moment=moment)
    await _apply_twice(operator, _with_fault(operator, kill), ClientKilled)
    assert set(_action_counts(operator).values()) == {1}


async def test_a_control_plane_that_does_not_come_up_runs_as_before_and_is_replaced_by_the_next_apply() -> None:
    operator = Operator(sample(workers=1))
    node = operator.model.nodes["cp2"]
    plan = await operator.plan()
    when_step_begins(
        operator,
        "cp2",
        "replace-control-plane",
        lambda: node.kubelet.extra_flags.append("--pod-infra-container-image=x"),
    )
    with golden.raises(StepError, "cp2/replace-control-plane"):
        await operator.apply(plan)
    assert str(node.kubelet.version) == "v1.34.4"
    assert node.kubelet.active
    assert all(static.running and "v1.35" not in static.image for static in node.static_pods.values())
    node.kubelet.extra_flags.clear()
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


async def test_a_stop_during_the_checks_of_a_resumed_run_unlocks_the_state_directory():
    operator = Operator(sample(1, 1))
    plan = await operator.plan()
    when_stage_begins(operator, "workers", lambda: operator.stop.ask("stopped"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.on_event = None
    already_stopped = ApplyOptions(who="ops", watch=lambda _: None, stop=operator.stop)
    with pytest.raises(StoppedError):
        await perform(operator.world(), plan, already_stopped, confirm=False)
    await operator.apply(plan)
    assert_upgraded(operator.model)
