"""How long a run waits for an action on a slow node, and how often it restarts an interrupted one."""

import asyncio
from dataclasses import dataclass, replace
from typing import cast

import pytest

from kubectl_upgrade.engine.remote.actions import ActionRunner
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.world import Fence, Machine, Nodes, RealClock, UnitStatus


class LoopClock(RealClock):
    def monotonic(self):
        return asyncio.get_running_loop().time()


@dataclass
class SlowNode:
    """A node on which every action takes five minutes."""

    slowness: int
    seconds_left: int = 0

    async def start(self, *_):
        self.seconds_left = 300

    async def wait(self, _machine, _unit, seconds, offset):
        await asyncio.sleep(seconds)
        self.seconds_left -= seconds
        if self.seconds_left > 0:
            return UnitStatus("running", None, "", offset, self.slowness)
        return UnitStatus("exited", 0, "done\n", offset + 5)


def runner(slowness, *, reboots=False):
    return ActionRunner(
        nodes=cast("Nodes", SlowNode(slowness)),
        clock=LoopClock(),
        machine=Machine("w1", "127.0.0.1"),
        fence=Fence("0123456789abcdef" * 2, 1, "0" * 16),
        id=StepId.parse("v1.35.4/workers/w1/example"),
        last=None,
        reboots=reboots,
        progress=lambda _: None,
    )


async def test_an_action_may_take_longer_on_a_slow_node():
    assert "done" in await runner(3)(Action("example", (), 120))


@pytest.mark.parametrize(("slowness", "reboots", "limit"), [(1, False, 120), (2, False, 240), (3, True, 120)])
async def test_the_limit_follows_the_slowness_unless_the_plan_sets_it(slowness, reboots, limit):
    with pytest.raises(StepError, match=f"after {limit} s"):
        await runner(slowness, reboots=reboots)(Action("example", (), 120))


@dataclass
class InterruptingNode:
    """A node on which the attempts end in these states, without an exit code."""

    states: tuple[str, ...]
    starts: int = 0

    async def start(self, *_):
        self.starts += 1

    async def wait(self, _machine, _unit, _seconds, offset):
        return UnitStatus(self.states[self.starts - 1], None, "", offset)


@pytest.mark.parametrize(
    ("states", "blames_reboots"),
    [(("interrupted",) * 3, True), (("interrupted", "stopped", "stopped"), True), (("stopped",) * 3, False)],
)
async def test_only_real_restarts_are_announced_and_the_advice_fits_the_cause(states, blames_reboots):
    node, lines = InterruptingNode(states), []
    with pytest.raises(StepError) as raised:
        await replace(runner(1), nodes=node, progress=lines.append)(Action("example", (), 120))
    assert (node.starts, len(lines)) == (3, 2)
    assert ("reboots" in raised.value.fix) == blames_reboots
    assert ("journalctl" in raised.value.fix) != blames_reboots
