"""When the checks of a new run still hold after it has taken the lock."""

from __future__ import annotations

import pytest

from kubectl_upgrade.engine.preflight.lock_watch import LockWatch
from kubectl_upgrade.simulation.sample import sample
from tests.support.operator import Operator
from tests.support.windows import set_clock


async def holds_after(operator, checks, then=0):
    world = operator.world()
    watch = LockWatch(world.clock.now())
    await watch.during(world, checks)
    await world.clock.sleep(then)
    return watch.rules_out_other_runs(world.clock.now())


@pytest.mark.parametrize(("at_prompt", "holds"), [(1, True), (11, False)])
async def test_slow_checks_hold_only_right_after_their_end(at_prompt, holds):
    operator = Operator(sample(1, 1))
    assert await holds_after(operator, operator.world().clock.sleep(60), at_prompt) == holds


async def test_a_whole_run_during_the_checks_is_noticed():
    operator = Operator(sample(3, 1))
    assert not await holds_after(operator, operator.successor().apply(await operator.plan()))


async def test_a_suspended_client_may_have_missed_a_run():
    operator = Operator(sample(1, 1))
    operator.model.later(20, lambda: set_clock(operator.model, "2030-01-01T00:00:00"))
    assert not await holds_after(operator, operator.world().clock.sleep(60))
