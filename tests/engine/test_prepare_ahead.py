"""The next workers prepare while others are upgraded, and pass their gate only when it is their turn."""

from dataclasses import replace
from itertools import accumulate

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.report.progress import ProgressTracker
from kubectl_upgrade.simulation.faults import Fault
from tests.support import golden
from tests.support.drains import options, small, upgraded_workers
from tests.support.operator import assert_upgraded, leftovers, when_stage_begins, when_step_ends
from tests.support.windows import EVENING, apply_error, set_clock, window_for_workers_only


def _began(operator, step):
    """The workers on which the step began, in that order."""
    ids = [event.id for event in operator.events if isinstance(event, StepBegins)]
    return [one.target for one in ids if one.step == step and one.target.startswith("w")]


def _most_between(operator, first, last):
    """How many workers at most were between the beginning of one step and the end of another."""
    counts = {(StepBegins, first): 1, (StepEnds, last): -1}
    steps = [e for e in operator.events if isinstance(e, StepBegins | StepEnds) and e.id.stage == "workers"]
    return max(accumulate(counts.get((type(event), event.id.step), 0) for event in steps))


@pytest.mark.slow
@pytest.mark.parametrize("most", [1, 2])
async def test_as_many_workers_prepare_as_are_upgraded(most):
    operator = small(workers=6)
    await operator.apply(await operator.plan(options=options(max_unavailable=str(most))))
    assert _most_between(operator, "drain-node", "unmark-node") == most
    assert _most_between(operator, "mark-node", "prepare-kubelet") == most
    assert _most_between(operator, "mark-node", "unmark-node") == 2 * most
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_plan_without_the_field_keeps_its_order_and_takes_longer():
    ahead = small(workers=4)
    await ahead.apply(await ahead.plan(options=options()))
    took, plain = ahead.model.now, small(workers=4)
    plan = await plain.plan(options=options())
    stages = tuple(replace(stage, prepare_ahead=False) for stage in plan.hops[0].stages)
    await plain.apply(replace(plan, hops=(replace(plan.hops[0], stages=stages),)))
    assert _most_between(plain, "mark-node", "unmark-node") == 1
    assert _began(ahead, "drain-node") == _began(plain, "drain-node")
    assert took < plain.model.now - took


@pytest.mark.slow
async def test_a_worker_that_cannot_prepare_leaves_no_other_one_drained():
    operator = small()
    operator.model.faults.add(Fault(kind="action-fails", node="w2", action="apt-install-kubeadm", text="no luck"))
    plan = await operator.plan(options=options())
    assert "workers/w2/install-kubeadm" in await apply_error(operator, plan, StepError)
    assert _began(operator, "drain-node") == _began(operator, "unmark-node") == ["w1"]
    assert _began(operator, "mark-node") == ["w1", "w2"]
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def test_after_a_failure_a_prepared_worker_stays_in_service_and_abort_frees_it():
    operator = small()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="try-pod", times=2))
    await apply_error(operator, await operator.plan(options=options()), StepError)
    assert (_began(operator, "prepare-kubelet"), _began(operator, "drain-node")) == (["w1", "w2"], ["w1"])
    await operator.abort()
    assert await leftovers(operator.model) == []
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
@pytest.mark.parametrize("to", ["v1.35.4", "v1.34.9"], ids=["with drains", "a patch"])
async def test_a_prepared_worker_waits_for_the_next_window(to):
    operator = small()
    set_clock(operator.model, "2026-01-01T22:00:00")
    plan = await operator.plan(to, options(PoolOptions(window=EVENING)))
    when_step_ends(operator, "w1", "unmark-node", lambda: set_clock(operator.model, "2026-01-02T09:00:00"))
    for _ in range(2):
        assert "is not open" in await apply_error(operator, plan, StoppedError)
        assert (_began(operator, "prepare-kubelet"), _began(operator, "replace-kubelet")) == (["w1", "w2"], ["w1"])
    set_clock(operator.model, "2026-01-02T22:00:00")
    await operator.apply(plan)
    assert _began(operator, "prepare-kubelet") == _began(operator, "replace-kubelet") == ["w1", "w2", "w3"]


async def test_no_worker_prepares_whose_turn_may_come_too_late_for_the_window():
    operator = small(workers=2)
    plan = window_for_workers_only(await operator.plan(options=options(PoolOptions(window=EVENING), drain_seconds=900)))
    when_stage_begins(operator, "workers", lambda: set_clock(operator.model, "2026-01-01T22:30:00"))
    await operator.apply(plan)
    assert _most_between(operator, "mark-node", "unmark-node") == 1


async def test_no_worker_prepares_beside_a_canary():
    operator = small()
    await apply_error(operator, await operator.plan(options=options(PoolOptions(canary=1, pause=True))), StoppedError)
    assert _began(operator, "mark-node") == ["w1"]


async def test_progress_says_that_a_prepared_worker_waits():
    operator = small()
    plan = await operator.plan(options=options())
    await operator.apply(plan)
    tracker = ProgressTracker(plan, 0)
    for event in operator.events:
        tracker.take(event, 0)
        if isinstance(event, StepEnds) and (event.id.target, event.id.step) == ("w2", "prepare-kubelet"):
            break
    golden.check(tracker.at_work["w2"].title)
