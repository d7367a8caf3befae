"""Polls one part of a drain until it is done, or its WaitLimit has expired."""

from typing import Protocol

from kubectl_upgrade.model.errors import AccessError, StepError
from kubectl_upgrade.model.wait_limit import WaitLimit
from kubectl_upgrade.steps.base import StepContext

# a longer gap between two polls means that the client was suspended
_LONGEST_GAP_SECONDS = 120
# after this time without progress, polls are delayed by a share of the further time, up to the longest pause
_QUICK_SECONDS, _PAUSE_SHARE, _LONGEST_PAUSE = 30, 0.1, 10.0


class DrainPart(Protocol):
    """The wait for unfinished work, or the evictions."""

    context: StepContext

    async def round(self) -> str | None:
        """Poll once. Returns what is left, or None."""

    def missing(self) -> int:
        """A number that falls with each progress."""

    def may_wait_for_other_node(self) -> bool:
        """Whether it may be waiting for another node of this run."""

    async def declared_seconds(self) -> int:
        """The longest time that one of the remaining pods declares."""


async def wait_for(part: DrainPart, what: str, limit: WaitLimit, every_seconds: float = 1.0) -> None:
    """Raises StepError on timeout."""
    clock = part.context.clock
    polled_at = clock.monotonic()

    async def left() -> str | None:
        nonlocal polled_at
        pause = min(_PAUSE_SHARE * (limit.idle - _QUICK_SECONDS), _LONGEST_PAUSE, limit.cap_seconds - limit.waited)
        if pause > every_seconds:
            await clock.sleep(pause - every_seconds)
        try:
            remaining = await part.round()
        except AccessError as error:
            remaining = error.message
        gap, polled_at = min(clock.monotonic() - polled_at, _LONGEST_GAP_SECONDS), clock.monotonic()
        limit.advance(gap, part.missing(), waits_for_other_node=part.may_wait_for_other_node())
        if remaining and not limit.is_at_cap and await limit.has_expired(part.declared_seconds):
            raise StepError(f"timed out after {limit.waited:.0f} s waiting for {what}: {remaining}")
        return remaining

    # The list of pods is a consistent read, and a pod that is gone never comes back with the same UID.
    await part.context.until(what, limit.cap_seconds, left, every_seconds=every_seconds, conclusive=True)
