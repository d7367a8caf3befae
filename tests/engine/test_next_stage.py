"""Nodes that prepare during the previous stage, and the guards that must still treat them as unchanged."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, StoppedError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support.health_gate import crash, stop
from tests.support.operator import Operator, assert_upgraded, leftovers, when_stage_begins, when_step_ends


@pytest.fixture
def operator():
    return Operator(sample(3, 2))


def steps(operator, kind=StepBegins):
    return [f"{event.id.target}/{event.id.step}" for event in operator.events if isinstance(event, kind)]


def position(operator, kind, name):
    found = (isinstance(event, kind) and f"{event.id.target}/{event.id.step}" == name for event in operator.events)
    return list(found).index(True)


async def stop_after(operator, target, step, plan=None):
    plan = plan or await operator.plan()
    when_step_ends(operator, target, step, lambda: operator.stop.ask("asked"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    return plan


@pytest.mark.slow
async def test_nodes_prepare_while_the_run_waits_and_no_member_is_stopped(operator):
    await operator.apply(await operator.plan())
    begins, ends = (lambda name, kind=kind: position(operator, kind, name) for kind in (StepBegins, StepEnds))
    assert ends("cp1/install-kubeadm") < begins("cp2/install-kubeadm") < ends("cp1/kubeadm-preflight")
    assert ends("cp2/install-kubeadm") < begins("cp3/install-kubeadm")
    assert ends("cp3/install-kubeadm") < begins("cp1/drain-node")
    assert ends("cluster/wait-kubelet-config-access") < begins("w1/mark-node") < ends("cluster/wait-add-ons")
    assert ends("cluster/wait-add-ons") < begins("w1/drain-node")
    assert len(steps(operator)) == len(set(steps(operator)))
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_no_worker_prepares_before_it_may_read_kubelet_config(operator):
    plan = await operator.plan()
    stages = (replace(one, steps=one.steps[::-1]) if one.stage == "add-ons" else one for one in plan.hops[0].stages)
    await operator.apply(replace(plan, hops=(replace(plan.hops[0], stages=tuple(stages)),)))
    access = position(operator, StepEnds, "cluster/wait-kubelet-config-access")
    assert access < position(operator, StepBegins, "w1/mark-node")


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("limits", "untouched"),
    [
        (Limits(pause_after="first-control-plane"), "cp2"),
        (Limits(pause_after="add-ons"), "w1"),
        (Limits(only=frozenset({"w2"})), "w1"),
    ],
)
async def test_no_node_prepares_beyond_the_limits_of_an_apply(operator, limits, untouched):
    operator.limits = limits
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan())
    assert f"{untouched}/mark-node" not in steps(operator)


async def test_a_control_plane_that_cannot_prepare_stops_the_run_before_any_drain(operator):
    operator.model.faults.add(Fault(kind="action-fails", node="cp3", action="apt-install-kubeadm", times=2))
    plan = await operator.plan()
    for _ in range(2):
        assert "cp3/install-kubeadm" in (await stop(operator, plan)).message
    assert "cp1/drain-node" not in steps(operator)
    await operator.abort()
    assert await leftovers(operator.model) == []


async def test_the_failure_of_a_worker_counts_in_its_own_stage(operator):
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="apt-install-kubeadm", text="no luck"))
    plan = await operator.plan()
    stages = (replace(one, max_failures=1) if one.works_on_pool else one for one in plan.hops[0].stages)
    error = await stop(operator, replace(plan, hops=(replace(plan.hops[0], stages=tuple(stages)),)))
    assert "w1/install-kubeadm" in error.message
    assert "w2/unmark-node" in steps(operator)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "step"), [("cp1", "drain-node"), ("w1", "install-kubeadm")], ids=["control plane", "add-ons"]
)
async def test_a_takeover_does_not_skip_the_stage_during_which_nodes_prepared(operator, target, step):
    plan, other = await stop_after(operator, target, step), operator.successor()
    await other.go_on(plan)
    assert ("cp1/replace-control-plane" in steps(other)) == (target == "cp1")
    assert "cluster/wait-add-ons" in steps(other)
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize("takes_over", [False, True])
async def test_the_gate_does_not_excuse_the_member_of_a_prepared_control_plane(operator, takes_over):
    plan = await stop_after(operator, "cp1", "unmark-node")
    operator = operator.successor() if takes_over else operator
    member = operator.model.nodes["cp2"].static_pods["etcd"]
    when_stage_begins(operator, "other-control-planes", lambda: setattr(member, "running", False))
    assert "etcd" in (await stop(operator, plan, await operator.run_id() if takes_over else "")).message
    assert "cp2/drain-node" not in steps(operator)


@pytest.mark.slow
@pytest.mark.parametrize(("stage", "node"), [("other-control-planes", "cp2"), ("workers", "w1")])
async def test_the_health_gate_checks_the_pods_of_a_prepared_node(operator, stage, node):
    when_stage_begins(operator, stage, lambda: crash(operator.model, "kube-proxy", node))
    assert "kube-proxy" in (await stop(operator, await operator.plan())).message
    assert f"{node}/drain-node" not in steps(operator)


async def test_a_changed_manifest_of_a_prepared_control_plane_is_drift(operator):
    plan = await stop_after(operator, "cp1", "drain-node")
    operator.model.nodes["cp3"].static_pods["kube-apiserver"].manifest_hash = f"sha256:{'e' * 64}"
    with pytest.raises(PlanError, match="cp3"):
        await operator.apply(plan)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("to", "options", "step"),
    [("v1.34.7", Options(), "replace-control-plane"), ("v1.35.4", Options(two_step=True), "replace-static-pods")],
    ids=["patch", "two steps"],
)
async def test_without_the_api_a_prepared_control_plane_is_not_replaced_out_of_turn(operator, to, options, step):
    plan = await stop_after(operator, "cp1", step, await operator.plan(to, options))
    operator.model.api_cut_until = operator.model.now + 200
    await stop_after(operator, "cp2", step, plan)
    assert position(operator, StepEnds, "cp1/kubeadm-apply") < position(operator, StepBegins, f"cp2/{step}")


@pytest.mark.slow
async def test_a_takeover_finishes_a_drained_worker_without_waiting_for_add_ons_again(operator):
    plan, other = await stop_after(operator, "w1", "drain-node"), operator.successor()
    await other.go_on(plan)
    assert "cluster/wait-add-ons" not in steps(other)


async def test_an_abort_without_the_journal_runs_no_hook_for_a_prepared_control_plane(operator):
    other = operator.successor()
    operator.hooks = other.hooks = dict.fromkeys(("before-drain", "after-uncordon"), f"sha256:{'a' * 64}")
    plan = await stop_after(operator, "cp1", "drain-node", await operator.plan(options=Options(hooks=operator.hooks)))
    await other.abort(run=await operator.run_id(), plan=plan)
    assert [(call.name, call.node) for call in operator.model.hook_calls] == [(name, "cp1") for name in operator.hooks]
