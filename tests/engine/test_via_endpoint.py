"""While kubeadm replaces static pods, the kubelet uses the cluster's endpoint. Afterwards it returns to its own API
server. A control plane that is replaced in one restart needs no such thing.
"""

import asyncio
import re
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import LOCK_PATH
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers, lock_of

TO_ENDPOINT, TO_OWN = "kubelet-via-endpoint", "kubelet-via-own-apiserver"
BY_KUBEADM = Options(availability_probe=False, one_restart=False)
WITHOUT = replace(BY_KUBEADM, kubelet_via_endpoint=False)
KUBEADM_FAILS = Fault(kind="action-fails", node="cp2", action="kubeadm-node", phase="kube-apiserver")


async def _unready(model: ModelCluster) -> set[str]:
    """Collect every control plane that becomes NotReady, until cancelled."""
    seen: set[str] = set()
    try:
        while True:
            seen |= {node.name for node in model.control_planes if not model.ready(node)}
            await asyncio.sleep(1)
    except asyncio.CancelledError:
        return seen


async def _watched(operator: Operator, plan: Plan) -> tuple[set[str], list[float]]:
    """Apply, and return the control planes that became NotReady and kubeadm's seconds on each."""
    watch = asyncio.create_task(_unready(operator.model))
    await operator.apply(plan)
    watch.cancel()
    kubeadm = [r for r in operator.model.trace if r.action.startswith("kubeadm") and r.node.startswith("cp")]
    return await watch, [record.duration for record in kubeadm]


@pytest.mark.slow
async def test_kubeadm_takes_half_the_time_and_no_control_plane_turns_not_ready(operator: Operator) -> None:
    found = await _watched(operator, await operator.plan(options=BY_KUBEADM))
    assert await leftovers(operator.model) == []
    unready, seconds = found
    assert_upgraded(operator.model)
    assert unready == set()
    assert len(seconds) == 3
    assert all(25 < each < 55 for each in seconds)


@pytest.mark.slow
async def test_without_this_option_control_planes_become_not_ready(operator: Operator) -> None:
    plan = await operator.plan(options=WITHOUT)
    assert TO_ENDPOINT not in str(plan)
    unready, seconds = await _watched(operator, plan)
    assert unready == {"cp1", "cp2", "cp3"}
    assert all(each > 95 for each in seconds)


@pytest.mark.slow
async def test_one_restart_needs_no_endpoint(operator: Operator) -> None:
    plan = await operator.plan()
    assert TO_ENDPOINT not in str(plan)
    unready, _ = await _watched(operator, plan)
    assert_upgraded(operator.model)
    assert unready == set()


@pytest.mark.slow
async def test_kubeadm_that_fails_runs_again_through_the_endpoint(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    plan = await operator.plan(options=BY_KUBEADM)
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert operator.model.nodes["cp2"].kubelet.via_endpoint
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    runs = [(record.node, record.action) for record in operator.model.trace]
    assert runs.count(("cp2", "kubeadm-node")) == 2
    assert runs.count(("cp2", TO_ENDPOINT)) == 1


@pytest.mark.slow
async def test_an_abort_returns_the_kubelet_to_its_own_api_server(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))
    notes = await operator.abort()
    golden.check_lines(notes, "cp2", "kubelet")
    assert not any(note.startswith(("cp1: let", "cp3: let")) for note in notes)
    assert await leftovers(operator.model) == []
    await operator.apply(await operator.plan(options=BY_KUBEADM))
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_an_abort_with_a_substitute_plan_also_restores_the_kubelet(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))
    assert operator.model.nodes["cp2"].kubelet.conf_via_endpoint
    colleague, run = operator.successor(), await operator.run_id()
    substitute = await colleague.plan(options=WITHOUT)
    api = colleague.world().cluster
    await api.delete(LOCK_PATH, uid=(await api.get(LOCK_PATH))["metadata"]["uid"])
    await colleague.abort(run=run, plan=substitute)
    assert await leftovers(operator.model) == []
    assert [record.node for record in operator.model.trace if record.action == TO_OWN] == ["cp1", "cp2"]


async def test_an_abort_where_the_kubelet_stays_down_can_be_run_again(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS, Fault(kind="action-fails", node="cp2", action=TO_OWN, phase="restart"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))
    with pytest.raises(StepError, match=TO_OWN) as failed:
        await operator.abort()
    golden.check(failed.value.fix, "--without", "cp2", "-c")
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_control_plane_that_is_lost_during_an_abort_can_be_left_out(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))

    async def lose_cp1() -> None:
        """The lock says that the run is ending once all nodes were found idle."""
        while not (await lock_of(operator.model)).ending:  # noqa: ASYNC110 - simulated time
            await asyncio.sleep(0.001)
        cut_ssh(operator.model, operator.model.nodes["cp1"], 3600)

    losing = asyncio.create_task(lose_cp1())
    with pytest.raises(StepError, match="which actions have run on cp1") as failed:
        await operator.abort()
    await losing
    await operator.abort(*re.findall(r"--without (\w+)", failed.value.fix))
    assert {left.partition(":")[0] for left in await leftovers(operator.model)} == {"cp1"}


@pytest.mark.slow
async def test_an_interrupted_abort_restarts_no_kubelet_twice(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))
    operator.model.faults.add(Fault(kind="client-kill", call="cluster.patch", path="/api/v1/nodes/cp2"))
    with pytest.raises(ClientKilled):
        await operator.abort()
    await operator.abort()
    assert await leftovers(operator.model) == []
    restarts = [record for record in operator.model.trace if (record.node, record.action) == ("cp2", TO_OWN)]
    assert [record.exit_code for record in restarts] == [0]


async def test_an_abort_without_the_node_says_what_stays_there(operator: Operator) -> None:
    operator.model.faults.add(KUBEADM_FAILS)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(options=BY_KUBEADM))
    cut_ssh(operator.model, operator.model.nodes["cp2"], 10_000)
    notes = await operator.abort("cp2")
    (note,) = [note for note in notes if "may still use" in note]
    golden.check(note, "cp2", "-c")
    assert "/var/lib/upgrade-cp/keep-*/kubelet-server" in note
    assert operator.model.nodes["cp2"].kubelet.via_endpoint


@pytest.mark.slow
@pytest.mark.parametrize(
    "kill",
    [
        Fault(kind="client-kill", node="cp2", action=TO_ENDPOINT, phase="restart"),
        Fault(kind="client-kill", node="cp2", action="kubeadm-node", phase="etcd"),
        Fault(kind="client-kill", node="cp2", action=TO_OWN, phase="restart", moment="after"),
    ],
    ids=["before kubeadm", "in kubeadm", "after kubeadm"],
)
@pytest.mark.parametrize("how", ["take-over", "abort", "abort elsewhere"])
async def test_a_run_killed_in_between_can_be_finished_or_aborted(operator: Operator, kill: Fault, how: str) -> None:
    successor = operator.successor()
    plan = await operator.plan_and_crash(kill, await operator.plan(options=BY_KUBEADM))
    run = await operator.run_id()
    await asyncio.sleep(300)
    if how == "take-over":
        await successor.apply(plan, run)
    elif how == "abort":
        await operator.abort()
    else:
        await successor.abort(run=run, plan=plan)
    assert await leftovers(operator.model) == []
    if how == "take-over":
        assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_reboot_during_kubeadm_leaves_nothing_behind(operator: Operator) -> None:
    operator.model.faults.add(Fault(kind="node-reboot", node="cp2", action="kubeadm-node", phase="kube-apiserver"))
    await operator.apply(await operator.plan(options=BY_KUBEADM))
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
