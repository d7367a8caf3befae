"""The phases of a drain share its timeout, and a maintenance window reserves that timeout and what the pods declare."""

import re
from contextlib import nullcontext
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepEnds
from kubectl_upgrade.model.errors import WindowClosedError
from kubectl_upgrade.planner.options import PoolOptions
from tests.support import harm
from tests.support.add_ons import DEFAULTS, add_pdb, is_cordoned
from tests.support.apps import App
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import finish, pods_of, stop
from tests.support.operator import when_noted, when_stage_begins, when_step_ends
from tests.support.windows import EVENING, set_clock, window_for_workers_only
from tests.support.workloads import add_job, add_pod, add_stateful_set, has_failed, local_volume, was_evicted


def add_three_phases(model, node, seconds):
    """A Job to wait for, a pod that can move, and one that cannot. Each takes that long in turn."""
    job = add_job(model, "report", node, seconds=seconds, backoffLimit=0, activeDeadlineSeconds=seconds + 60)
    add_stateful_set(model, "db", node, pod=local_volume(model, "data", node))
    pods = [*App(model, "queue", node, space="shop").pods, *pods_of(model, "db")]
    for pod in pods:
        pod["spec"]["terminationGracePeriodSeconds"] = seconds
    return job, pods


def drain_seconds(operator, node="w1"):
    ends = (event for event in operator.events if isinstance(event, StepEnds))
    (seconds,) = (event.seconds for event in ends if (event.id.target, event.id.step) == (node, "drain-node"))
    return seconds


async def test_the_drain_timeout_limits_all_phases_together():
    operator = small(workers=2)
    plan = await operator.plan(options=options(drain_seconds=200))
    when_stage_begins(operator, "workers", lambda: add_three_phases(operator.model, "w1", 80))
    assert "timed out" in (await stop(operator, plan)).message
    assert drain_seconds(operator) <= 203
    assert not is_cordoned(operator.model, "w1")


@pytest.mark.slow
async def test_by_default_each_phase_gets_the_time_that_its_pods_declare():
    operator = small(workers=2)
    job, _ = add_three_phases(operator.model, "w1", 1200)
    await finish(operator, await operator.plan())
    assert drain_seconds(operator) > 3000
    assert not has_failed(job)


async def test_nothing_is_evicted_if_a_job_leaves_too_little_time_for_that():
    operator, made = small(workers=2), []
    plan = await operator.plan(options=options(drain_seconds=200))
    when_stage_begins(operator, "workers", lambda: made.extend(add_three_phases(operator.model, "w1", 190)))
    assert "no pod was evicted" in (await stop(operator, plan)).message
    job, pods = made
    assert (has_failed(job), any(map(was_evicted, pods)), upgraded_workers(operator)) == (False, False, {"w2"})


async def test_work_that_may_be_lost_is_evicted_in_time_to_terminate():
    operator = small(workers=1)
    pod = add_pod(operator.model, "build", "w1", restartPolicy="Never", terminationGracePeriodSeconds=40)
    await finish(operator, await operator.plan(options=options(drain_seconds=200, may_lose=("shop",))))
    assert was_evicted(pod)
    assert 100 < drain_seconds(operator) <= 200


async def windowed(operator, **changes):
    planning = replace(DEFAULTS, pool_options=PoolOptions(window=EVENING), **changes)
    return window_for_workers_only(await operator.plan(options=planning))


@pytest.mark.parametrize(
    ("declared", "now", "fits"),
    [(0, "22:44:00", True), (0, "22:46:00", False), (200, "22:30:00", True), (200, "22:35:00", False)],
)
async def test_a_later_worker_needs_the_drain_timeout_and_what_its_pods_declare_for_each_phase(declared, now, fits):
    operator = small(workers=2)
    plan = await windowed(operator)
    set_clock(operator.model, "2026-01-01T22:00:00")

    def later():
        set_clock(operator.model, f"2026-01-01T{now}")
        if declared:
            add_three_phases(operator.model, "w2", declared)

    when_step_ends(operator, "w1", "unmark-node", later)
    with nullcontext() if fits else pytest.raises(WindowClosedError, match="drain timeout"):
        assert "window" not in (await operator.apply(plan)).with_downtime()
    assert ("w2" in upgraded_workers(operator), is_cordoned(operator.model, "w2")) == (fits, False)
    assert "has closed" not in notes(operator)


async def test_an_overrun_is_reported_when_the_window_closes_and_in_the_result():
    operator, noted_at = small(workers=2), []
    plan, model = await windowed(operator), operator.model
    # Each replica waits for the replacement of the last one, which no pod declares, so the drain takes 1,500 s.
    harm.deploy(model, "search", *["w1"] * 4)
    add_pdb(model, "search", {"k8s-app": "search"}, maxUnavailable=1)
    harm.start_slowly(model, {"search": 500})
    set_clock(model, "2026-01-01T22:37:00")
    when_noted(operator, "has closed, and w1", lambda: noted_at.append(f"{operator.world().clock.now():%H:%M:%S}"))
    with pytest.raises(WindowClosedError) as stopped:
        await operator.apply(plan)
    assert (noted_at, upgraded_workers(operator)) == (["23:00:00"], {"w1"})
    sentence = stopped.value.downtime.partition("outside the maintenance window")[2]
    assert re.fullmatch(r": w1 [2-5] min( \d+ s)?\.", sentence)
    set_clock(model, "2026-01-02T22:00:00")
    assert (await operator.apply(plan)).with_downtime().endswith(sentence)
