"""What `status` reports, and to whom."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import AccessError, ApiError, StepError
from kubectl_upgrade.operations.status import NodeStatus, Status, status_of
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.client.api import SimulatedApi
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Json
from tests.support import golden
from tests.support.operator import Operator

REPLACING = Fault(kind="client-kill", action="replace-control-plane", phase="write")


def _node(status: Status, name: str) -> NodeStatus:
    (found,) = [node for node in status.nodes if node.name == name]
    return found


async def test_status_says_that_nothing_runs(operator: Operator) -> None:
    status = await status_of(simulated_world(operator.model))
    assert (status.api, status.run, status.ours) == ("answers", "", False)
    assert [node.name for node in status.nodes] == ["cp1", "cp2", "cp3"]
    assert all(node.ready and not node.working and not node.action for node in status.nodes)
    assert status.answer.state == "none"
    assert status.next.endswith("kubectl upgrade-cp plan")


async def test_a_forbidden_request_is_reported(operator: Operator) -> None:
    class Refusing(SimulatedApi):
        async def get(self, path: str) -> Json:
            raise ApiError(f"GET {path}: 403 Forbidden", status=403)

    world = simulated_world(operator.model)
    with pytest.raises(ApiError, match="403 Forbidden"):
        await status_of(replace(world, cluster=Refusing(Client(operator.model))))


@pytest.mark.slow
async def test_a_run_without_a_client_seen_by_its_operator_and_by_another(operator: Operator) -> None:
    await operator.plan_and_crash(REPLACING)
    other = simulated_world(operator.model, Folder(3, "other"))
    own, others = await status_of(simulated_world(operator.model)), await status_of(other)
    assert own.run == others.run != ""
    assert (own.who, own.epoch, own.step) == ("ops@test", 1, "v1.35.4/first-control-plane/cp1")
    cp1 = _node(own, "cp1")
    assert (cp1.working, cp1.state) == (True, "running")
    golden.check(cp1.action, "replace-control-plane", "v1.35.4")
    assert cp1.since.startswith("2026-01-01T00:0")
    golden.check(own.next, "apply PLAN")
    assert own.answer.state == "unknown", "nothing shows whether a client without an availability probe is alive"
    assert f"--take-over {own.run[:8]}" in others.next
    assert (own.ours, others.ours) == (True, False)


@pytest.mark.slow
async def test_a_run_that_was_taken_over_belongs_to_the_successor(operator: Operator) -> None:
    plan = await operator.plan_and_crash(REPLACING)
    folder = Folder(3, "successor")
    successor = Operator(operator.model, folder)
    run = await operator.run_id()
    await successor.plan_and_crash(Fault(kind="client-kill", node="cp2", action="kubeadm-node", moment=""), plan, run)
    own, successors = [await status_of(simulated_world(operator.model, whose)) for whose in (None, folder)]
    assert (own.run, own.ours, successors.run, successors.ours) == (run, False, run, True)
    golden.check(own.next, run[:8], "--take-over", "--run")
    operator.model.api_cut_until = operator.model.now + 3600
    assert not (await status_of(simulated_world(operator.model))).ours
    assert (await status_of(simulated_world(operator.model, folder))).ours


@pytest.mark.slow
async def test_a_failed_step_is_shown_with_its_output(operator: Operator) -> None:
    fails = Fault(kind="action-fails", node="w1", action="replace-kubelet", exit_code=3, text="no such image")

    plan = await operator.plan()
    operator.model.faults.add(fails)
    with pytest.raises(StepError):
        await operator.apply(plan)
    w1 = _node(await status_of(simulated_world(operator.model)), "w1")
    assert (w1.state, w1.working, w1.cordoned_by_run) == ("exited 3", True, True)
    assert w1.output[-1] == "no such image"


async def test_status_works_without_an_api_server(operator: Operator) -> None:
    """The operator's own state folder knows the plan. Anybody else has to name the plan file."""
    plan = await operator.plan_and_crash(REPLACING)
    run = await operator.run_id()
    operator.model.api_cut_until = operator.model.now + 3600
    own = await status_of(simulated_world(operator.model))
    assert own.run == run
    assert "no answer" in own.api
    assert (own.answer.state, own.answer.nodes_done, own.answer.nodes_planned) == ("unknown", 0, 6)
    assert _node(own, "cp1").state == "running"
    assert _node(own, "cp1").ready is None
    other = simulated_world(operator.model, Folder(3, "other"))
    with golden.raises(AccessError):
        await status_of(other)
    others = await status_of(other, plan)
    assert (others.run, others.answer.nodes_done) == (run, None)
    for name in ("cp1", "cp2", "cp3"):
        cut_ssh(operator.model, operator.model.nodes[name], 3600)
    with golden.raises(AccessError):
        await status_of(other, plan)


async def test_status_suggests_only_the_file_of_the_runs_own_plan() -> None:
    operator = Operator(sample(1, 0))
    plan, other = await operator.plan(), await operator.plan(options=Options(one_restart=False))
    await operator.plan_and_crash(Fault(kind="client-kill", call="nodes.start"), plan)
    world = simulated_world(operator.model)
    assert "own.yaml" in (await status_of(world, plan, file="own.yaml")).next
    assert "other.yaml" not in (await status_of(world, other, file="other.yaml")).next
