"""When the checks of a new run still hold after it has taken the lock."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.preflight.lock_watch import LockWatch
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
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


@pytest.mark.slow
async def test_a_whole_run_during_the_checks_is_noticed():
    operator = Operator(sample(3, 1))
    assert not await holds_after(operator, operator.successor().apply(await operator.plan()))


async def test_a_suspended_client_may_have_missed_a_run():
    operator = Operator(sample(1, 1))
    operator.model.later(20, lambda: set_clock(operator.model, "2030-01-01T00:00:00"))
    assert not await holds_after(operator, operator.world().clock.sleep(60))


class SlowChecks:
    """Nodes that need half a minute for the facts of the checks, and count how often cp1 is asked for them."""

    def __init__(self, world):
        self.world, self.count = world, 0

    def __getattr__(self, name):
        return getattr(self.world.nodes, name)

    async def probe(self, machine, facts):
        if machine.name == "cp1" and "packages" in facts:
            self.count += 1
            await self.world.clock.sleep(30)
        return await self.world.nodes.probe(machine, facts)


@pytest.mark.slow
@pytest.mark.parametrize(("at_prompt", "count"), [(0, 1), (11, 2)])
async def test_apply_repeats_slow_checks_only_after_a_delay(at_prompt, count):
    operator = Operator(sample(1, 1))
    plan, world = await operator.plan(), operator.world()
    world = replace(world, nodes=SlowChecks(world))
    ready = await preflight(world, plan)
    await world.clock.sleep(at_prompt)
    await execute(world, ready, ApplyOptions(who="ops@test", watch=lambda _: None, stop=Stop()))
    assert world.nodes.count == count
