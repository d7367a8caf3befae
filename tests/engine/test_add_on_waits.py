"""A run waits as long as pods declare, and for nothing that cannot happen."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta

import pytest

from kubectl_upgrade.engine.run_state.events import StepEnds
from kubectl_upgrade.model.errors import WindowClosedError
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine
from tests.support import add_ons, harm
from tests.support.add_ons import DEFAULTS, REBOOTS, add_pdb, is_cordoned
from tests.support.drains import notes, small, upgraded_workers
from tests.support.health_gate import finish, pods_of, stop
from tests.support.operator import when_step_ends
from tests.support.windows import EVENING, set_clock, window_for_workers_only
from tests.support.workloads import add_job, add_pod, findings_in, has_failed, was_evicted, with_drains, with_steps


def drain_seconds(operator):
    return max(one.seconds for one in operator.events if isinstance(one, StepEnds) and one.id.step == "drain-node")


@pytest.mark.slow
async def test_an_evicted_pod_gets_its_grace_period():
    operator = small(workers=1)
    add_ons.gitlab_manager(operator.model, "w1", 1200)
    plan = await operator.plan()
    assert findings_in(plan, "wait-limits") == []
    await finish(operator, plan)
    assert 1200 < drain_seconds(operator) < 1250


@pytest.mark.slow
@pytest.mark.parametrize(("typed", "cap", "seconds"), [(900, None, 900), (None, 900, 900), (None, 1000, 1000)])
async def test_a_typed_limit_and_the_cap_are_not_extended(typed, cap, seconds):
    operator = small(workers=1)
    add_ons.gitlab_manager(operator.model, "w1", 1200)
    plan = await operator.plan(options=replace(DEFAULTS, drain_seconds=typed))
    assert bool(findings_in(plan, "wait-limits")) is bool(typed)
    error = await stop(operator, plan if typed else with_drains(plan, max_timeout_seconds=cap))
    assert f"after {seconds} s" in error.message


@pytest.mark.slow
async def test_a_pod_that_declares_nothing_extends_nothing():
    operator = small(workers=1)
    harm.deploy(operator.model, "stuck", "w1")
    pods_of(operator.model, "stuck")[0]["metadata"]["finalizers"] = ["example.org/hold"]
    assert "example.org/hold" in (await stop(operator, await operator.plan())).message
    assert 900 < drain_seconds(operator) < 1000


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "seconds", "tries"), [(3, 500, 3), (2, 1100, 120)])
async def test_a_drain_counts_from_the_last_eviction_and_allows_for_probes(replicas, seconds, tries):
    operator, probe = small(workers=2), {"startupProbe": {"failureThreshold": tries}}
    harm.deploy(operator.model, "search", *["w2"] * replicas)
    for pod in pods_of(operator.model, "search"):
        pod["spec"]["containers"][0] |= probe
    add_pdb(operator.model, "search", {"k8s-app": "search"}, maxUnavailable=1)
    harm.start_slowly(operator.model, {"search": seconds}, {"search": probe})
    await finish(operator, await operator.plan())
    assert drain_seconds(operator) > 1000


@pytest.mark.slow
async def test_a_ci_pod_may_run_until_its_deadline():
    operator = small(workers=1)
    pod = add_pod(operator.model, "build", "w1", seconds=1500, restartPolicy="Never", activeDeadlineSeconds=3600)
    await finish(operator, await operator.plan())
    assert not was_evicted(pod)


def add_report(model, *, started_ago, seconds=1500, retries=0):
    """A Job on w1 with a deadline of one hour, which needs `seconds` more."""
    job = add_job(model, "report", "w1", seconds=seconds, backoffLimit=retries, activeDeadlineSeconds=3600)
    job["status"]["startTime"] = f"{model.epoch + timedelta(seconds=model.now - started_ago):%Y-%m-%dT%H:%M:%SZ}"
    return job


@pytest.mark.slow
async def test_a_job_may_run_until_its_deadline():
    operator = small(workers=1)
    job = add_report(operator.model, started_ago=600)
    await finish(operator, await operator.plan())
    assert not has_failed(job)
    assert drain_seconds(operator) > 900


@pytest.mark.slow
async def test_the_deadline_of_a_job_counts_from_its_start():
    operator = small(workers=1)
    add_report(operator.model, started_ago=1800, seconds=None)
    assert "shop/report" in str(await stop(operator, await operator.plan()))
    assert 1200 < drain_seconds(operator) < 2000


@pytest.mark.repeated
@pytest.mark.parametrize(("started_ago", "retries", "fits"), [(0, 0, False), (3300, 0, True), (0, 6, True)])
async def test_a_window_allows_for_the_rest_of_a_job_that_the_drain_waits_for(started_ago, retries, fits):
    operator = small(workers=1)
    plan = window_for_workers_only(
        await operator.plan(options=replace(DEFAULTS, pool_options=PoolOptions(window=EVENING)))
    )
    set_clock(operator.model, "2026-01-01T22:30:00")
    add_report(operator.model, started_ago=started_ago, seconds=600, retries=retries)
    with nullcontext() if fits else pytest.raises(WindowClosedError):
        await operator.apply(plan)


@pytest.mark.slow
async def test_time_behind_another_node_of_the_run_does_not_count():
    operator = small()
    for node in ("w2", "w3"):
        add_ons.with_local_volume(operator.model, f"broker-{node}", node, role="broker")
        operator.model.nodes[node].boot_seconds = 300
    add_pdb(operator.model, "brokers", {"role": "broker"}, maxUnavailable=1)
    harm.start_slowly(operator.model, {"broker-w2": 500, "broker-w3": 500})
    plan = await operator.plan("", replace(REBOOTS, max_unavailable="2"))
    await finish(operator, with_drains(plan, timeout_seconds=600))
    assert drain_seconds(operator) > 800


@pytest.mark.slow
async def test_a_window_allows_for_a_grace_period():
    operator = small(workers=2)
    add_ons.gitlab_manager(operator.model, "w2", 1200)
    plan = window_for_workers_only(
        await operator.plan(options=replace(DEFAULTS, pool_options=PoolOptions(window=EVENING)))
    )
    assert "1800 s" in findings_in(plan, "wait-limits")[0]
    set_clock(operator.model, "2026-01-01T22:30:00")
    with pytest.raises(WindowClosedError):
        await operator.apply(plan)
    assert (upgraded_workers(operator), is_cordoned(operator.model, "w2")) == ({"w1"}, False)
    set_clock(operator.model, "2026-01-02T22:05:00")
    await finish(operator, plan)


@pytest.mark.slow
@pytest.mark.parametrize("boot_seconds", [330, 630])
async def test_the_gate_outlasts_the_back_off_of_the_kubelet(boot_seconds):
    operator = small(workers=2)
    add_ons.database_client(operator.model, "w1", "w1")
    harm.start_slowly(operator.model, {"client": 20})  # by then, the database has been evicted too
    operator.model.nodes["w1"].boot_seconds = boot_seconds
    await finish(operator, await operator.plan("", REBOOTS))
    assert "CrashLoopBackOff" in notes(operator)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds", "fixed", "finishes"), [(1200, False, True), (1700, False, False), (420, True, False)]
)
async def test_a_rebooted_node_gets_the_time_of_its_startup_probes(seconds, fixed, finishes):
    operator = small(workers=2)
    add_ons.gpu_driver(operator.model, "w1", seconds)
    plan = await operator.plan("", REBOOTS)
    if finishes:
        await finish(operator, plan)
    else:
        error = await stop(operator, with_steps(plan, WaitMachine, max_timeout_seconds=300) if fixed else plan)
        assert "drivers/gpu-driver-w1" in error.fix


@pytest.mark.slow
async def test_a_pod_that_cannot_finish_is_named_but_not_awaited():
    operator = small(workers=1)
    add_ons.airflow_worker(operator.model, "w1")
    plan = await operator.plan()
    assert "shop/airflow" in findings_in(plan, "unfinished-work")[0]
    await finish(operator, plan)
    assert "evicting shop/airflow" in notes(operator)
    assert drain_seconds(operator) < 60


async def test_the_label_of_the_old_kernel_is_not_awaited():
    operator = small(workers=1)
    add_ons.precompiled_driver(operator.model, "w1")
    await finish(operator, await operator.plan("", REBOOTS))
    assert pods_of(operator.model, "driver-new")


@pytest.mark.repeated
@pytest.mark.parametrize(("user", "needed"), [("DaemonSet", True), ("replaced DaemonSet", False), ("Deployment", True)])
async def test_a_label_is_needed_by_workloads_that_have_left_the_node(user, needed):
    operator, old = small(workers=2), {"disk": "ssd"}
    model = operator.model
    labels = model.node_object(model.nodes["w1"])["metadata"]["labels"]
    labels |= old
    if user == "Deployment":
        owner = model.workloads.replica_set(harm.deploy(model, "cache", "w1"))
        for one in (owner["spec"]["template"], *pods_of(model, "cache")):
            one["spec"]["nodeSelector"] = old
    else:
        add_ons.daemon_set(model, "cache", ["w1"], old)
        # the simulation expects a DaemonSet on every node
        operator.ignored = frozenset({"drivers/cache"})

    def relabel():
        labels["disk"] = "nvme"
        for pod in pods_of(model, "cache", "w1"):
            harm.delete(model, PODS, pod)
        if not needed:
            add_ons.daemon_set(model, "cache-nvme", ["w1"], {"disk": "nvme"})

    when_step_ends(operator, "w1", "replace-kubelet", relabel)
    if needed:
        assert "label disk" in (await stop(operator, await operator.plan())).message
    else:
        await finish(operator, await operator.plan())
