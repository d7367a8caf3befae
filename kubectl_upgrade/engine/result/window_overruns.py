"""Reports work that continues while its maintenance window is closed: at once, and in the journal for the result."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.steps.base import Step


@dataclass(slots=True)
class _Periods:
    """The periods in which this apply has worked outside a window."""

    since: dict[str, datetime] = field(default_factory=dict)
    """`hop/stage/target` → since when its steps have run outside the window, without one inside it in between"""


@asynccontextmanager
async def reporting_overrun(call: StepCall[Step]) -> AsyncIterator[None]:
    """Watch the window during one step."""
    run, window, name = call.run, call.stage_target.stage.window, call.target.name
    if window is None:
        yield
        return
    clock, periods, key = run.world.clock, run.state(_Periods).since, str(call.stage_target)
    closes = window.closes(clock.now())
    if closes is not None:
        periods.pop(key, None)
    since = closes or periods.setdefault(key, clock.now())

    def warn() -> None:
        run.notify_once(f"warning: the maintenance window {window} has closed, and {name} is still in progress")

    async def warn_when_closed() -> None:
        await clock.sleep(max((since - clock.now()).total_seconds(), 0))
        warn()

    async def record() -> None:
        if clock.now() >= since:
            periods[key] = since
            warn()
            await run.history.record(journal_event.OutsideWindow(name, since=since.isoformat(timespec="milliseconds")))

    timer = asyncio.create_task(warn_when_closed())
    try:
        yield
    except UpgradeError:
        with suppress(UpgradeError):  # the first error matters more
            await record()
        raise
    finally:
        timer.cancel()
    await record()
