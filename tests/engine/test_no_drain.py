"""Runs of plans with `--no-drain`."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planfile.plan import planned_steps
from kubectl_upgrade.planfile.stages.targets import upgraded_undrained
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from tests.support.no_drain import NO_DRAIN, nodes_with
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_ends
from tests.support.surge import add_deployment

FROM, NEXT, TWO_HOPS = "v1.35.3", "v1.36.3", "v1.37.3"
OPTIONS = replace(NO_DRAIN, availability_probe=False)


def ran(operator, action):
    return [record.node for record in operator.model.trace if record.action == action]


async def applications(operator):
    pods = await operator.world().cluster.list("/api/v1/pods")
    return {pod["metadata"]["uid"] for pod in pods if pod["metadata"]["namespace"] != "kube-system"}


@pytest.mark.slow
@pytest.mark.parametrize(("to", "hops"), [(NEXT, 1), (TWO_HOPS, 2)])
async def test_pods_stay_and_every_node_is_tested(to, hops):
    operator = Operator(sample(1, 2, FROM))
    add_deployment(operator.model)
    before = await applications(operator)
    await operator.apply(await operator.plan(to, OPTIONS))
    assert_upgraded(operator.model, to)
    assert before
    assert await applications(operator) == before
    assert sorted(ran(operator, "take-pod-baseline")) == ["cp1", "w1", "w2"]
    assert ran(operator, "try-pod") == ["cp1", "w1", "w2"] * hops
    assert await leftovers(operator.model) == []


async def test_prepare_starts_a_pod_on_the_control_plane():
    operator = Operator(sample(1, 0, FROM))
    plan = await operator.plan(NEXT, OPTIONS)
    await Preparation(world=operator.world(), plan=plan, watch=lambda _: None, stop=Stop()).prepare()
    assert ran(operator, "take-pod-baseline") == ["cp1"]


async def test_a_single_node_on_which_no_new_pod_starts_stops_the_run():
    operator = Operator(sample(1, 0, FROM))
    faults = operator.model.nodes["cp1"].pod_network_faults
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: faults.update(pod="no CNI plugin"))
    plan = await operator.plan(NEXT, OPTIONS)
    with pytest.raises(StepError, match="no CNI plugin"):
        await operator.apply(plan)

    faults.clear()
    await operator.apply(plan)
    assert_upgraded(operator.model, NEXT)
    assert len(ran(operator, "replace-control-plane")) == 1
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_what_failed_on_a_control_plane_before_the_run_is_not_required():
    operator = Operator(sample(1, 0, FROM))
    operator.model.nodes["cp1"].pod_network_faults["dns"] = "a NetworkPolicy"
    await operator.apply(await operator.plan(NEXT, OPTIONS))
    assert_upgraded(operator.model, NEXT)


@pytest.mark.slow
@pytest.mark.parametrize("action", ["take-pod-baseline", "replace-control-plane", "try-pod"])
async def test_another_operator_finishes_the_run(action):
    operator = Operator(sample(1, 1, FROM))
    plan = await operator.plan(NEXT, OPTIONS)
    await operator.plan_and_crash(Fault(kind="client-kill", node="cp1", action=action), plan)
    await operator.successor().go_on(plan)
    assert_upgraded(operator.model, NEXT)
    assert set(ran(operator, "try-pod")) == {"cp1", "w1"}
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_rollback_drains():
    operator = Operator(sample(1, 1, FROM))
    await operator.apply(await operator.plan(NEXT, OPTIONS))
    rollback = (await plan_rollback(operator.world(), Options())).plan
    assert sorted(nodes_with(rollback, DrainNode)) == ["cp1", "w1"]


@pytest.mark.slow
async def test_abort_after_the_test_pod_of_a_control_plane_has_failed():
    operator = Operator(sample(1, 1, FROM))
    faults = operator.model.nodes["cp1"].pod_network_faults
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: faults.update(pod="no CNI plugin"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(NEXT, OPTIONS))
    await operator.abort()
    assert ran(operator, "replace-kubelet") == []
    assert await leftovers(operator.model) == []


async def test_a_drain_after_the_new_kubelet_does_not_hide_that_pods_are_running():
    def with_late_drain(stage):
        if not stage.changes_kubelet_undrained:
            return stage
        *steps, unmark = stage.steps
        return replace(stage, steps=(*steps, *planned_steps(DrainNode(), UncordonNode()), unmark))

    plan = await Operator(sample(1, 2, FROM)).plan(NEXT, OPTIONS)
    (hop,) = plan.hops
    edited = replace(plan, hops=(replace(hop, stages=tuple(map(with_late_drain, hop.stages))),))
    assert len(edited.steps_of(DrainNode)) == 2
    assert upgraded_undrained(edited) == ("cp1", "w1", "w2")
    assert "waiver/drain" in [warning.name for warning in review(edited).warnings]
