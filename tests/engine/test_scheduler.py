"""No drain starts while kube-scheduler ignores pods, unless it has never placed a test pod."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.planner.options import PoolOptions
from tests.support import golden, harm
from tests.support.add_ons import DEFAULTS, REBOOTS, is_cordoned
from tests.support.drains import notes, small, upgraded_workers
from tests.support.health_gate import finish, pods_of, stop
from tests.support.operator import leftovers, when_noted, when_stage_begins, when_step_ends
from tests.support.workloads import was_evicted


def with_single_replica(workers=2):
    operator = small(workers)
    harm.deploy(operator.model, "checkout", "w1")
    return operator, pods_of(operator.model, "checkout")[0]


def set_scheduler(model, *, works):
    model.workloads.has_scheduler = works
    model.workloads.schedule_pending()


def break_scheduler_after(operator, node, step):
    when_step_ends(operator, node, step, lambda: set_scheduler(operator.model, works=False))


@pytest.mark.parametrize(
    ("to", "options", "after"),
    [("v1.35.4", DEFAULTS, ("cluster", "wait-add-ons")), ("", REBOOTS, ("cp1", "reboot-node"))],
    ids=["upgrade", "reboot"],
)
async def test_the_run_stops_before_the_drain_until_the_scheduler_is_repaired(to, options, after):
    operator, pod = with_single_replica()
    plan = await operator.plan(to, options)
    break_scheduler_after(operator, *after)
    with golden.raises(StepError, "kube-scheduler", "w1", "cp1"):
        await operator.apply(plan)
    assert (was_evicted(pod), is_cordoned(operator.model, "w1")) == (False, False)
    assert not [name for name in await leftovers(operator.model) if "try-pod" in name]
    set_scheduler(operator.model, works=True)
    await finish(operator, plan)


@pytest.mark.slow
@pytest.mark.parametrize("takes_over", [False, True])
async def test_the_next_apply_stops_too(takes_over):
    operator, pod = with_single_replica()
    plan = await operator.plan()
    break_scheduler_after(operator, "cluster", "wait-add-ons")
    await stop(operator, plan)
    with pytest.raises(StepError, match="kube-scheduler"):
        await (operator.successor() if takes_over else operator).go_on(plan)
    assert not was_evicted(pod)


@pytest.mark.slow
async def test_max_failures_does_not_make_every_worker_wait():
    operator, _ = with_single_replica(workers=3)
    plan = await operator.plan(options=replace(DEFAULTS, pool_options=PoolOptions(max_failures=2)))
    break_scheduler_after(operator, "cluster", "wait-add-ons")
    await stop(operator, plan)
    assert notes(operator).count("for kube-scheduler") == 1


async def test_a_scheduler_that_is_slow_to_start_stops_nothing():
    operator, _ = with_single_replica()
    model = operator.model

    def pause_scheduler():
        set_scheduler(model, works=False)
        model.later(200, lambda: set_scheduler(model, works=True))

    when_stage_begins(operator, "workers", pause_scheduler)
    await finish(operator, await operator.plan())
    assert "for kube-scheduler" in notes(operator)


async def test_ctrl_c_ends_the_wait():
    operator, _ = with_single_replica()
    plan, pressed_at = await operator.plan(), []

    def press():
        pressed_at.append(operator.model.now)
        operator.stop.interrupt()

    def break_scheduler():
        set_scheduler(operator.model, works=False)
        when_noted(operator, "for kube-scheduler", press)

    when_stage_begins(operator, "workers", break_scheduler)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert operator.model.now - pressed_at[0] < 10


async def test_a_scheduler_that_has_never_placed_a_test_pod_is_not_required():
    operator = small(workers=1)
    set_scheduler(operator.model, works=False)
    when_step_ends(operator, "cp1", "drain-node", lambda: operator.stop.ask("the drain is done"))
    with pytest.raises(StoppedError, match="the drain is done"):
        await operator.apply(await operator.plan())
    assert "has placed no test pod" in notes(operator)


async def test_a_cluster_that_refuses_test_pods_is_upgraded():
    operator = small(workers=1)
    operator.model.denied.add("create pods")
    await finish(operator, await operator.plan())
    assert upgraded_workers(operator) == {"w1"}
