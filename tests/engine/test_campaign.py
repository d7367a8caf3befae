"""`apply --campaign` is safe to repeat. Every apply here runs on a new machine, like a new pod of a Job."""

import asyncio
import json
from dataclasses import replace
from itertools import count
from random import Random

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import StepError, UpgradeError
from kubectl_upgrade.model.names import LOCK_COLLECTION, RESULTS_NAME, RESULTS_PATH
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.world import cluster
from tests.support import golden
from tests.support.campaigns import KILLED, Scheduler, fails, scheduler
from tests.support.operator import Operator, assert_upgraded, changed_nodes, leftovers
from tests.support.workloads import add_job

CANARY = Options(availability_probe=False, pool_options=PoolOptions(canary=1, pause=True))
REBOOT = Options(availability_probe=False, maintenance=Maintenance(reboot="always"), same_version=True)


KILLS = {
    "while the only API server is down": Fault(kind="client-kill", action="replace-control-plane", phase="restart"),
    "on a worker": Fault(kind="client-kill", node="w1", action="replace-kubelet", moment=""),
    "before the result is written": Fault(kind="client-kill", call="nodes.release"),
    "after the result is written": Fault(
        kind="client-kill", call="cluster.delete", path=f"{LOCK_COLLECTION}/upgrade-cp"
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("kill", KILLS.values(), ids=KILLS)
async def test_a_killed_run_is_resumed_from_another_machine(kill: Fault) -> None:
    job = await scheduler(workers=1)
    job.model.faults.add(kill)
    assert [await job.apply(), await job.apply(), await job.apply()] == [KILLED, 0, 0]
    assert_upgraded(job.model)
    assert job.repeated() == []
    assert await leftovers(job.model) == [RESULTS_NAME]


@pytest.mark.slow
async def test_a_finished_reboot_is_not_repeated_even_after_another_campaign() -> None:
    job = await scheduler(REBOOT, workers=1)
    assert (await job.read_state()).state == "pending"
    assert await job.apply() == 0
    once = job.started("reboot-node")
    assert set(once) == {"cp1", "w1"}
    assert (await job.apply(), job.started("reboot-node")) == (0, once)
    golden.check(str(job.error))
    assert (await job.apply(name="feb"), job.started("reboot-node")) == (0, once + once)
    assert (await job.apply(), job.started("reboot-node")) == (0, once + once)
    assert [(await job.read_state(name)).campaign for name in ("jan", "")] == ["jan", "feb"]


@pytest.mark.slow
async def test_a_pause_needs_its_own_approval() -> None:
    job, other = await scheduler(CANARY), await scheduler(CANARY)
    other.machines = count(200)
    assert await other.apply() == 8
    of_other = await other.approval()
    assert [await job.apply(of_other), await job.apply(of_other), await job.apply()] == [8, 8, 8]
    found = await job.read_state()
    assert (found.state, found.at) == ("paused", "v1.35.4/canary")
    assert found.approval.startswith("canary@")
    assert f"--approve {found.approval}" in job.error.fix
    assert f"--campaign jan --approve {found.approval}" in (await status_of(simulated_world(job.model))).next
    assert "w2" not in changed_nodes(job.model)
    job.model.faults.add(Fault(kind="client-kill", node="w2", action="replace-kubelet", moment=""))
    assert [await job.apply(of_other, found.approval), await job.apply()] == [KILLED, 0]
    assert_upgraded(job.model)


@pytest.mark.slow
@pytest.mark.parametrize(("stage", "options"), [("first-control-plane", None), ("canary", CANARY)])
async def test_pause_after_is_approved_with_the_same_command(stage: str, options: Options | None) -> None:
    job = await scheduler(options)
    job.limits = Limits(pause_after=stage)
    assert [await job.apply(), await job.apply()] == [8, 8]
    assert (await job.read_state()).at == f"v1.35.4/{stage}"
    job.model.faults.add(Fault(kind="client-kill", node="w2", action="replace-kubelet", moment=""))
    assert [await job.apply(await job.approval()), await job.apply()] == [KILLED, 0]


@pytest.mark.slow
async def test_the_stop_of_only_says_to_leave_that_flag_out() -> None:
    job = await scheduler()
    job.limits = Limits(only=frozenset({"w1"}))
    assert await job.apply() == 8
    assert "without --only" in job.error.fix
    job.limits = Limits()
    assert await job.apply(await job.approval()) == 0


@pytest.mark.slow
async def test_a_kill_just_after_the_pause_does_not_pass_it() -> None:
    job = await scheduler(CANARY)
    job.model.faults.add(Fault(kind="client-kill", call="journal.append", path="pause v1.35.4/canary"))
    assert [await job.apply(), await job.apply()] == [KILLED, 8]
    assert "w2" not in changed_nodes(job.model)


@pytest.mark.slow
async def test_an_approval_retries_one_failure() -> None:
    job = await scheduler(workers=1)
    job.model.faults.add(fails("w1", times=2))
    assert [await job.apply(), await job.apply()] == [5, 5]
    assert job.started("replace-kubelet")["w1"] == 1
    assert (await job.read_state()).changed
    first = await job.approval()
    assert [await job.apply(first), await job.apply(first)] == [5, 5]
    assert job.started("replace-kubelet")["w1"] == 2
    assert await job.apply(await job.approval()) == 0
    assert_upgraded(job.model)


@pytest.mark.slow
async def test_approving_a_failed_canary_does_not_pass_its_pause() -> None:
    job = await scheduler(CANARY)
    job.model.faults.add(fails("w1"))
    assert await job.apply() == 5
    retry = await job.approval()
    assert [await job.apply(retry), await job.apply(retry), await job.apply(await job.approval())] == [8, 8, 0]


@pytest.mark.slow
async def test_an_approval_does_not_cover_a_later_failure_of_the_same_apply() -> None:
    job = await scheduler(replace(CANARY, max_unavailable="2", pool_options=PoolOptions(max_failures=2)), workers=3)
    job.model.faults.add(fails("w1"), fails("w3"))
    applying = asyncio.create_task(job.apply())
    while not (early := await job.approval()):  # noqa: ASYNC110 - polls the cluster, like `status`
        await asyncio.sleep(1)
    assert [await applying, await job.apply(early)] == [5, 5]
    assert job.started("replace-kubelet")["w3"] == 1
    assert await job.apply(await job.approval()) == 0


@pytest.mark.slow
async def test_a_failure_that_no_client_has_seen_is_reported_and_not_retried() -> None:
    job = await scheduler(workers=1)
    job.model.faults.add(fails("w1"))
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", action="replace-kubelet", moment="after"))
    assert await job.apply() == KILLED
    await asyncio.sleep(120)
    assert await job.apply() == 5
    assert "disk full" in str(job.error)
    assert job.started("replace-kubelet")["w1"] == 1
    assert await job.apply(await job.approval()) == 0


@pytest.mark.slow
async def test_a_forecast_that_has_lost_its_client_is_repeated_without_approval() -> None:
    job = await scheduler(workers=1)
    add_job(job.model, "export", "w1")  # plain pods need no forecast
    job.model.faults.add(fails("cp1", "forecast-drains"))
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", action="forecast-drains", moment="after"))
    assert await job.apply() == KILLED
    await asyncio.sleep(180)
    assert await job.apply() == 0
    assert job.started("forecast-drains")["cp1"] == 2


async def test_an_aborted_plan_stays_aborted() -> None:
    job = await scheduler(CANARY)
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", action="backup-etcd"))
    assert await job.apply() == KILLED
    operator = Operator(job.model)
    await operator.abort(run=await operator.run_id(), plan=job.plan)
    assert (await job.apply(), (await job.read_state()).state) == (3, "aborted")
    assert changed_nodes(job.model) == set()


@pytest.mark.slow
async def test_a_refused_abort_leaves_the_run_to_its_campaign() -> None:
    job = await scheduler(workers=1)
    job.model.faults.add(Fault(kind="client-kill", action="kubeadm-apply", phase="etcd"))
    assert await job.apply() == KILLED
    operator = Operator(job.model)
    with golden.raises(StepError, "cp1") as refused:
        await operator.abort(run=await operator.run_id(), plan=job.plan)
    assert await job.apply() == 0
    golden.check(refused.value.fix)
    assert_upgraded(job.model)


@pytest.mark.slow
async def test_an_abort_takes_a_paused_run_from_its_campaign_only_once_it_starts() -> None:
    job = await scheduler(CANARY)
    assert await job.apply() == 8
    paused, operator = await job.read_state(), Operator(job.model)
    for event, state in (("cluster.patch", "paused"), ("nodes.release", "locked")):
        job.model.faults.add(Fault(kind="client-kill", call=event, moment="after"))
        with pytest.raises(ClientKilled):
            await operator.abort(run=paused.run, plan=job.plan)
        assert (await job.read_state()).state == state
    await operator.abort(run=paused.run, plan=job.plan)
    assert await job.apply(paused.approval) == 3


async def test_other_runs_are_not_taken_over() -> None:
    job = await scheduler(CANARY)
    assert await job.apply() == 8
    approval = await job.approval()
    assert [await job.apply(approval, name="feb"), await job.apply(name="")] == [7, 7]
    run = await Operator(job.model).run_id()
    assert await job.apply(approval, name="feb", take_over=run) == 7
    assert await job.apply(take_over=run) == 8
    assert (await job.read_state("feb")).state == "locked"
    assert await Scheduler(job.model, replace(job.plan, made_by="0.0")).apply(approval) == 7


async def test_an_operator_who_takes_over_keeps_the_run_and_its_result_counts() -> None:
    job = await scheduler(REBOOT, workers=1)
    job.model.faults.add(Fault(kind="client-kill", call="nodes.start", action="backup-etcd"))
    assert await job.apply() == KILLED
    operator = Operator(job.model)
    kill = Fault(kind="client-kill", call="nodes.start", node="w1", action="reboot-node")
    await operator.plan_and_crash(kill, job.plan, take_over=await operator.run_id())
    assert await job.apply() == 7
    await operator.apply(job.plan)
    rebooted = job.started("reboot-node")
    assert (await job.apply(), job.started("reboot-node")) == (0, rebooted)


@pytest.mark.slow
@pytest.mark.parametrize("delay", [0, 0.05, 20, 90])
async def test_of_two_live_clients_one_ends_with_7(delay: float) -> None:
    job = await scheduler(control_planes=3, workers=0)

    async def later() -> int:
        await asyncio.sleep(delay)
        return await job.apply()

    assert sorted(await asyncio.gather(job.apply(), later())) == [0, 7]
    assert_upgraded(job.model)
    assert job.repeated() == []


@pytest.mark.slow
@pytest.mark.parametrize(("options", "code"), [(REBOOT, 0), (CANARY, 8)], ids=["done", "paused"])
@pytest.mark.parametrize("first_ahead", [0, 30])
async def test_a_client_that_was_suspended_before_it_took_the_lock(
    options: Options, code: int, first_ahead: int
) -> None:
    job = await scheduler(options)
    other = asyncio.create_task(job.apply()) if first_ahead else None
    await asyncio.sleep(first_ahead)
    world, campaign = simulated_world(job.model, Folder(9, "late")), Campaign("jan")
    ready = await preflight(world, job.plan, "", campaign)
    assert await (other or job.apply()) == code
    actions = len(job.model.trace)
    with pytest.raises(UpgradeError) as late:
        await execute(world, ready, ApplyOptions(who="late", watch=lambda _: None, stop=Stop(), campaign=campaign))
    assert late.value.exit_code in {code, 7}
    assert (await job.apply(), len(job.model.trace)) == (code, actions)


@pytest.mark.slow
async def test_hooks_get_the_name_of_the_context() -> None:
    model, hooks = cluster(1, 1), {"before-drain": f"sha256:{'0' * 64}"}
    plan = await Operator(model, hooks=hooks).plan()
    world = replace(simulated_world(model, hooks=hooks), context="eu-1")
    await execute(world, await preflight(world, plan), ApplyOptions(who="ops", watch=lambda _: None, stop=Stop()))
    assert {call.environment["UPGRADE_CP_CONTEXT"] for call in model.hook_calls} == {"eu-1"}


async def test_a_forged_or_damaged_result_changes_nothing() -> None:
    job = await scheduler(workers=1)
    api = simulated_world(job.model).cluster
    forged = [{"campaign": "jan", "plan": digest(job.plan), "result": "done", "run": "0" * 32, "at": ""}]
    metadata = {
        "name": RESULTS_NAME,
        "namespace": "kube-system",
        "annotations": {"upgrade-cp/results": json.dumps(forged)},
    }
    await api.create(LOCK_COLLECTION, {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata})
    assert await job.apply() == 3
    golden.check(str(job.error), "cp1", "w1", "v1.35.4")
    await api.patch(RESULTS_PATH, {"metadata": {"annotations": {"upgrade-cp/results": "[1]"}}})
    assert (await job.apply(), job.model.trace) == (3, [])


async def test_a_client_in_a_pod_that_the_plan_evicts_is_blocked() -> None:
    job = await scheduler(workers=1)
    pods = await simulated_world(job.model).cluster.list("/api/v1/pods", fields="spec.nodeName=w1")
    assert await job.apply(name="", pod_uid=pods[0]["metadata"]["uid"]) == 4
    assert "from node w1" in str(job.error)
    assert (job.model.trace, await leftovers(job.model)) == ([], [])
    assert await job.apply(pod_uid="11111111-2222-3333-4444-555555555555") == 0


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 12))])
async def test_kills_at_random_repeat_nothing_and_pass_no_pause(seed: int) -> None:
    options = replace(CANARY, maintenance=Maintenance(reboot="always"))
    job, draw = await scheduler(options, control_planes=3 if seed % 2 else 1), Random(seed)  # noqa: S311

    async def until_it_ends(*approve: str) -> int:
        for _ in range(12):
            number = job.model.faults.points + draw.randrange(1, 900)
            job.model.faults.acts[number] = lambda: [client.kill() for client in job.model.clients]
            code = await job.apply(*approve)
            job.model.faults.acts.pop(number, None)
            if code not in {KILLED, 6}:
                return code
            await asyncio.sleep(draw.randrange(60))
        return await job.apply(*approve)

    assert [await until_it_ends(), await until_it_ends()] == [8, 8], job.error
    assert "w2" not in changed_nodes(job.model)
    approval = await job.approval()
    assert [await until_it_ends(approval), await until_it_ends(approval)] == [0, 0], job.error
    assert_upgraded(job.model)
    assert [node.boots for node in job.model.nodes.values()] == [2] * len(job.model.nodes)
    assert [action for _, action in job.repeated() if action != "reboot-node"] == []
    assert await leftovers(job.model) == [RESULTS_NAME]
