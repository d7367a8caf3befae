"""A drain waits for pods whose work an eviction would lose."""

from dataclasses import replace

import pytest

from kubectl_upgrade.facts.pods.controllers import read_controllers
from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.workloads.evictions.holds import unfinished_work
from tests.support.drains import add_workload, notes, options, small, upgraded_workers
from tests.support.health_gate import finish, pods_of, stop
from tests.support.operator import leftovers, when_stage_begins, when_step_begins
from tests.support.sample_facts import waivers
from tests.support.workloads import (
    add_job,
    add_pod,
    as_released,
    findings_in,
    has_failed,
    succeed_after,
    was_evicted,
    with_drains,
)

DEFAULTS = options(waivers=(), drain_seconds=300)
NEVER = {"restartPolicy": "Never"}


async def test_a_ci_pod_that_starts_after_the_plan_finishes_before_anything_is_evicted():
    operator, seen = small(), []
    (neighbour,) = add_workload(operator.model, "neighbour", "w1")
    plan = await operator.plan(options=DEFAULTS)

    def start():
        seen.append(add_pod(operator.model, "runner", "w1", seconds=200, **NEVER))
        operator.model.later(199, lambda: seen.append(was_evicted(neighbour)))

    when_stage_begins(operator, "workers", start)
    await finish(operator, plan)
    assert (seen[0]["status"]["phase"], seen[1], was_evicted(neighbour)) == ("Succeeded", False, True)


async def test_a_ci_pod_blocks_only_a_released_plan():
    operator = small()
    plan = await operator.plan(options=DEFAULTS)
    when_stage_begins(operator, "workers", lambda: add_pod(operator.model, "runner", "w1", **NEVER))
    assert "no controller would recreate shop/runner" in (await stop(operator, as_released(plan))).message
    await operator.abort()
    again = await operator.plan(options=DEFAULTS)
    assert findings_in(again, "unmanaged-pods") == []
    assert "Pod shop/runner" in findings_in(again, "unfinished-work")[0]


@pytest.mark.slow
@pytest.mark.parametrize("is_stored_waiver", [False, True], ids=["--may-lose", "a stored waiver"])
async def test_a_namespace_or_a_stored_waiver_covers_pods_that_start_after_the_plan(is_stored_waiver):
    operator, pods = small(), []
    plan = await operator.plan(options=options(may_lose=("shop",)))
    if is_stored_waiver:
        plan = with_drains(replace(plan, may_lose=(), waivers=waivers("unmanaged-pods")), unmanaged_pods="delete")
    when_stage_begins(
        operator,
        "workers",
        lambda: pods.extend([add_pod(operator.model, "runner", "w1", **NEVER), add_pod(operator.model, "bare", "w2")]),
    )
    await finish(operator, plan)
    assert all(map(was_evicted, pods))
    assert "evicting shop/runner after waiting for 30 s" in notes(operator)


@pytest.mark.slow
async def test_a_worker_whose_job_does_not_finish_keeps_all_its_pods_and_the_others_are_upgraded():
    operator = small()
    job = add_job(operator.model, "month-end", "w1", backoffLimit=0)
    (neighbour,) = add_workload(operator.model, "neighbour", "w1")
    plan = await operator.plan(options=DEFAULTS)
    assert "Job shop/month-end" in findings_in(plan, "unfinished-work")[0]
    assert "--ignore-workload shop/month-end" in (await stop(operator, plan)).message
    assert (upgraded_workers(operator), has_failed(job), was_evicted(neighbour)) == ({"w2", "w3"}, False, False)
    assert not [one for one in await leftovers(operator.model) if "cordon" in one]
    succeed_after(operator.model, *pods_of(operator.model, "month-end"), 0)
    await finish(operator, plan)
    assert not has_failed(job)


async def test_a_control_plane_whose_job_does_not_finish_stops_the_run():
    operator = small()
    job = add_job(operator.model, "month-end", "cp1", backoffLimit=0)
    error = await stop(operator, await operator.plan(options=DEFAULTS))
    assert "--ignore-workload shop/month-end" in error.fix
    assert (upgraded_workers(operator), has_failed(job)) == (set(), False)


@pytest.mark.repeated
@pytest.mark.parametrize("how", ["ignored", "wait-then-evict", "released"])
async def test_a_job_is_evicted_on_request_and_named(how):
    operator = small()
    job = add_job(operator.model, "month-end", "w1", backoffLimit=0)
    plan = await operator.plan(options=DEFAULTS)
    if how == "ignored":
        operator.ignored = frozenset({"shop/month-end"})
    else:
        plan = as_released(plan) if how == "released" else with_drains(plan, unfinished_work=how)
    await finish(operator, plan)
    assert has_failed(job)
    assert ("evicting shop/month-end" in notes(operator)) is (how != "released")


async def test_a_job_is_evicted_only_while_it_has_retries():
    operator = small(workers=2)
    job = add_job(operator.model, "export", "w1", backoffLimit=1)
    plan = await operator.plan(options=DEFAULTS)
    assert findings_in(plan, "unfinished-work")[0].startswith("info")
    await stop(operator, plan)
    assert (job["status"]["failed"], has_failed(job), upgraded_workers(operator)) == (1, False, {"w1"})


async def test_without_the_permission_to_list_jobs_the_drain_waits_but_does_not_stop():
    operator = small()
    operator.model.denied.add("list jobs")
    short, endless = add_job(operator.model, "short", "w1", backoffLimit=0), add_job(operator.model, "endless", "w3")
    plan = await operator.plan(options=DEFAULTS)
    (pod,) = pods_of(operator.model, "short")
    when_step_begins(operator, "w1", "drain-node", lambda: succeed_after(operator.model, pod, 200))
    await finish(operator, plan)
    assert (has_failed(short), endless["status"]["failed"]) == (False, 1)


async def test_a_pod_is_evicted_as_soon_as_it_drops_its_annotation():
    operator = small()
    add_job(operator.model, "encoder", "w1")
    (pod,) = pods_of(operator.model, "encoder")
    pod["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    plan = await operator.plan(options=DEFAULTS)
    when_step_begins(
        operator, "w1", "drain-node", lambda: operator.model.later(90, pod["metadata"]["annotations"].clear)
    )
    await finish(operator, plan)
    assert "waiting for shop/encoder" in notes(operator)
    assert "evicting" not in notes(operator)


@pytest.mark.slow
async def test_the_wait_continues_after_a_killed_client():
    operator = small()
    job = add_job(operator.model, "month-end", "w1", backoffLimit=0)
    plan = await operator.plan(options=DEFAULTS)
    kill = Fault(kind="client-kill", call="cluster.list", path="/apis/batch/v1/namespaces/shop/jobs", nth=2)
    await operator.plan_and_crash(kill, plan)
    succeed_after(operator.model, *pods_of(operator.model, "month-end"), 200)
    await finish(operator, plan)
    assert not has_failed(job)


def policy(*rules):
    return {"podFailurePolicy": {"rules": list(rules)}}


def on_disruption(action):
    return {"action": action, "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}


def on_exit(action, operator, *values):
    return {"action": action, "onExitCodes": {"operator": operator, "values": list(values)}}


@pytest.mark.parametrize(
    ("spec", "status", "pods", "index_failures", "waits"),
    [
        ({}, {}, 1, 0, False),
        ({}, {"failed": 6}, 1, 0, True),
        ({}, {"failed": 5, "uncountedTerminatedPods": {"failed": ["uid"]}}, 1, 0, True),
        ({"podReplacementPolicy": "Failed"}, {"failed": 5, "terminating": 1}, 1, 0, True),
        ({}, {"failed": 5, "terminating": 1}, 1, 0, False),
        ({"backoffLimit": 2}, {}, 2, 0, False),
        ({"backoffLimit": 2}, {}, 3, 0, True),
        ({"backoffLimit": 0, **policy(on_disruption("Ignore"))}, {}, 3, 0, False),
        (policy(on_disruption("FailJob")), {}, 1, 0, True),
        (policy(on_exit("FailJob", "NotIn", 0, 42), on_disruption("Ignore")), {}, 1, 0, True),
        (policy(on_exit("FailJob", "In", 42), on_disruption("Ignore")), {"failed": 6}, 1, 0, False),
        ({"backoffLimit": 0, **policy(on_exit("Ignore", "In", 143))}, {}, 1, 0, True),
        ({"backoffLimit": 2**31 - 1, "backoffLimitPerIndex": 1}, {}, 9, 0, False),
        ({"backoffLimit": 2**31 - 1, "backoffLimitPerIndex": 1}, {}, 9, 1, True),
    ],
)
async def test_which_jobs_survive_an_eviction(spec, status, pods, index_failures, waits):
    model = small().model
    add_job(model, "export", *["w1"] * pods, **spec)["status"] |= status
    pod = pods_of(model, "export")[0]
    pod["metadata"]["annotations"] = {"batch.kubernetes.io/job-index-failure-count": str(index_failures)}
    jobs = await read_controllers(simulated_world(model).cluster, {"Job"})
    assert bool(unfinished_work(moving_pod(pod, ()), jobs)) is waits
