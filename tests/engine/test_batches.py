"""Workers in batches: canary, soak time, pauses, checks between batches, tolerated failures, maintenance windows."""

from functools import partial

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.sample import sample
from tests.support.drains import TO, add_workload, notes, options, small, upgraded_workers
from tests.support.operator import Operator, assert_upgraded, leftovers, when_noted, when_stage_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.stages import pool_stage_names
from tests.support.windows import EVENING, apply_error, set_clock, window_for_workers_only


@pytest.mark.slow
async def test_workers_follow_after_the_canarys_soak_time_and_pause() -> None:
    operator = small()
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600, pause=True)))
    begins = operator.model.now
    assert "the plan pauses after v1.35.4/canary" in await apply_error(operator, plan, StoppedError)
    assert operator.model.now - begins > 600
    assert upgraded_workers(operator) == {"w1"}
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_pod_that_begins_to_crash_on_the_new_kubelet_stops_the_next_batch() -> None:
    operator = small(workers=4)
    operator.model.workloads.crashing["web"] = Version.parse("v1.35.0")
    plan = await operator.plan(options=options())
    message = await apply_error(operator, plan, StepError)
    assert "Deployment shop/web has" in message
    assert "on w1: CrashLoopBackOff" in message
    upgraded_by_now = upgraded_workers(operator)
    assert upgraded_by_now < {"w1", "w2", "w3", "w4"}
    assert "CrashLoopBackOff" in await apply_error(operator, plan, StepError), "the same problem stops the next apply"
    assert upgraded_workers(operator) == upgraded_by_now
    operator.model.workloads.crashing.clear()
    for pod in operator.model.store.within("/api/v1/pods", "shop"):
        objects.set_running(pod, running=True)
    await operator.apply(plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_pod_that_crashed_before_the_upgrade_stops_no_batch() -> None:
    operator = small()
    operator.model.workloads.crashing["ill"] = Version.parse("v1.34.0")
    for pod in add_workload(operator.model, "ill", "w2", "w3"):
        objects.set_crash_looping(pod)
    await _whole(operator)
    assert_upgraded(operator.model)


async def _whole(operator: Operator) -> None:
    await operator.apply(await operator.plan(options=options()))
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_an_upgraded_worker_that_is_not_ready_stops_the_next_batch() -> None:
    operator = small(workers=4)

    def die() -> None:
        node = operator.model.nodes["w1"]
        node.kubelet.active = False
        operator.model.settle(node)
        node.heartbeat_lost = float("-inf")

    plan = await operator.plan(options=options(max_unavailable="2"))
    operator.limits = Limits(only=frozenset({"w1"}))
    await apply_error(operator, plan, StoppedError)
    operator.limits = Limits()
    die()
    assert "not Ready after the upgrade: w1" in await apply_error(operator, plan, StepError)
    assert "w4" not in upgraded_workers(operator)
    operator.model.nodes["w1"].kubelet.active = True
    operator.model.settle(operator.model.nodes["w1"])
    await operator.apply(plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_failures_within_the_limit_do_not_stop_the_run_and_are_reported() -> None:
    operator = small()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", text="no luck"))
    plan = await operator.plan(options=options(PoolOptions(max_failures=1), max_unavailable="2"))
    message = await apply_error(operator, plan, StepError)
    assert "1 of 3 targets of workers failed, 2 are done:" in message
    assert "v1.35.4/workers/w1/replace-kubelet" in message
    assert upgraded_workers(operator) == {"w2", "w3"}
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_one_failure_above_the_limit_stops_the_run() -> None:
    operator = small(workers=4)
    for name in ("w1", "w2"):
        operator.model.faults.add(Fault(kind="action-fails", node=name, action="replace-kubelet", moment=""))

    plan = await operator.plan(options=options(PoolOptions(max_failures=1), max_unavailable="2"))
    message = await apply_error(operator, plan, StepError)
    assert "2 of 4 targets of workers failed, 0 are done:" in message
    assert "w3" not in {e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.step == "drain-node"}


@pytest.mark.slow
async def test_no_worker_starts_outside_the_maintenance_window() -> None:
    operator = small()
    plan = await operator.plan(options=options(PoolOptions(window=EVENING)))
    message = await apply_error(operator, plan, StoppedError)
    assert "the window 22:00-23:00 UTC is not open; it opens again on Thu 2026-01-01 22:00 UTC" in message
    assert upgraded_workers(operator) == set()
    set_clock(operator.model, "2026-01-01T22:00:00")
    await operator.apply(plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_no_worker_starts_that_would_probably_outlast_the_window() -> None:
    operator = small()
    plan = window_for_workers_only(await operator.plan(options=options(PoolOptions(window=EVENING), drain_seconds=900)))
    # the drain's limit and 5 minutes: no drain has been measured yet
    when_stage_begins(operator, "workers", lambda: set_clock(operator.model, "2026-01-01T22:41:00"))
    message = await apply_error(operator, plan, StoppedError)
    assert lines_with(message, "1200 s", "timeouts", "5 minutes")
    assert "Fri 2026-01-02 22:00 UTC" in message
    assert upgraded_workers(operator) == set()
    # the first one starts with 1240 s left and is faster, so the next may start with less time left
    set_clock(operator.model, "2026-01-02T22:39:20")
    when_step_ends(operator, "w2", "unmark-node", lambda: set_clock(operator.model, "2026-01-02T22:59:57"))
    message = await apply_error(operator, plan, StoppedError)
    assert "slowest node" in message
    assert upgraded_workers(operator) == {"w1", "w2"}


@pytest.mark.slow
async def test_a_drained_worker_is_finished_outside_the_window() -> None:
    operator = small()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet", moment=""))

    set_clock(operator.model, "2026-01-01T22:00:00")
    plan = await operator.plan(options=options(PoolOptions(window=EVENING)))
    assert "replace-kubelet" in await apply_error(operator, plan, StepError)
    set_clock(operator.model, "2026-01-02T09:00:00")
    assert "is not open" in await apply_error(operator, plan, StoppedError)
    assert upgraded_workers(operator) == {"w1"}


async def test_workers_that_leave_join_or_are_upgraded_by_others_during_the_run() -> None:
    operator = small(workers=4)
    model = operator.model

    def change() -> None:
        leave(model, model.nodes["w2"])
        newer = model.nodes["w3"]
        newer.kubelet.version = newer.kubelet.reported = Version.parse("v1.36.0")
        joined = sample(control_planes=1, workers=5).nodes["w5"]
        model.add_node(joined, identity.uid(0, "node", "w5"))

    plan = await operator.plan(options=options())
    when_step_ends(operator, "w1", "unmark-node", change)
    await operator.apply(plan)
    assert upgraded_workers(operator) == {"w1", "w4"}
    assert "w2 has left the cluster: skipped" in notes(operator)
    assert "w3 is now at v1.36.0, which is newer than the target version: skipped" in notes(operator)
    assert "not in the plan, so not upgraded: w5 (v1.34.4)" in notes(operator)
    assert model.nodes["w5"].kubelet.version < TO


@pytest.mark.slow
@pytest.mark.parametrize("moment", ["drain-node", "soaking", "before the apply"])
async def test_no_other_worker_starts_when_the_canary_has_left_the_cluster(moment: str) -> None:
    """Nobody has seen the new kubelet work, so no other worker starts, in later applies neither."""
    operator = small(workers=4)
    go = partial(leave, operator.model, operator.model.nodes["w1"])

    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    if moment == "before the apply":
        go()
    elif moment == "soaking":
        when_noted(operator, "soaking for", go)
    else:
        when_step_ends(operator, "w1", moment, go)
    for _ in range(2):
        assert "no node of v1.35.4/canary (w1) is in the cluster at v1.35.4" in await apply_error(
            operator, plan, StepError
        )
        assert upgraded_workers(operator) == set()


async def test_a_removed_pool_does_not_block_the_next_one() -> None:
    """The removed pool's canary protects no workers any more. The next pool has its own canary."""
    operator = small(workers=4)
    for name in ("w1", "w2"):
        kubelet = operator.model.nodes[name].kubelet
        kubelet.version = kubelet.reported = Version.parse("v1.34.1")

    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    stages = pool_stage_names(plan.hops[0])
    assert stages == ["workers-1-canary", "workers-1", "workers-2-canary", "workers-2"]
    for name in ("w1", "w2"):
        leave(operator.model, operator.model.nodes[name])
    await operator.apply(plan)
    assert upgraded_workers(operator) == {"w3", "w4"}
    assert "workers-1-canary is done; soaking" not in notes(operator)
    assert "workers-2-canary is done; soaking" in notes(operator)
