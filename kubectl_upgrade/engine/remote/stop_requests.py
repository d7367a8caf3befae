"""Asks a node to end a trial or a forecast: after Ctrl-C, when the client is terminated, and for `abort`."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress

from kubectl_upgrade.engine.run_state.retry import in_background, retry_ssh
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.run.ended_work import DISPOSABLE_ACTIONS
from kubectl_upgrade.model.run.node_records import UnitRecord
from kubectl_upgrade.world import Fence, Machine, World

# how long a client that is terminated tries to reach the node
_LAST_REQUEST_SECONDS = 5
_END_SECONDS = 30


@asynccontextmanager
async def forwarding_stop(
    stop: Stop, request: Callable[[], Awaitable[None]], on_failure: Callable[[str], None]
) -> AsyncIterator[None]:
    """Send the `request` as soon as a stop is requested during this block, or if the block is cancelled."""
    asked = asyncio.Event()

    async def send(limit_seconds: float | None) -> None:
        why = f"no response within {limit_seconds} s"
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(limit_seconds):
                    await request()
                    return
        except UpgradeError as error:
            why = error.message
        on_failure(why)

    async def forward() -> None:
        if not stop.reason:
            await asked.wait()
        await send(None)

    stop.listeners.append(asked.set)
    async with in_background(forward()):
        try:
            yield
        except asyncio.CancelledError:
            await send(_LAST_REQUEST_SECONDS)
            raise
        finally:
            stop.listeners.remove(asked.set)


def is_running_trial(unit: UnitRecord) -> bool:
    """Whether the unit is a trial of the control plane, or a forecast, that is still running."""
    return unit.state == "running" and not DISPOSABLE_ACTIONS.isdisjoint(unit.action[:1])


async def end_trial(world: World, machine: Machine, fence: Fence, unit: str) -> bool:
    """Stop a trial or forecast that another process has started. Returns whether it has ended."""
    await retry_ssh(world.clock, lambda: world.nodes.stop(machine, fence, unit))
    status = await retry_ssh(world.clock, lambda: world.nodes.wait(machine, unit, _END_SECONDS))
    return status.state != "running"
