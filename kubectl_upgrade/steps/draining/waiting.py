"""Polls one phase of a drain until it is done, or its time is up.

All phases share one WaitLimit. A phase that is followed by evictions ends early enough for those pods to terminate.
"""

from collections.abc import Iterable
from typing import Protocol

from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.facts.pods.declared_times import stop_seconds
from kubectl_upgrade.model.errors import AccessError, StepError
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.world import Json

# a longer gap between two polls means that the client was suspended
_LONGEST_GAP_SECONDS = 120
# after this time without progress, polls are delayed by a share of the further time, up to the longest pause
_QUICK_SECONDS, _PAUSE_SHARE, _LONGEST_PAUSE = 30, 0.1, 10.0
# Most pods terminate long before their grace period ends, so a later phase is granted at most this share of the time.
_RESERVED_SHARE = 0.25


class DrainPart(Protocol):
    """The wait for unfinished work, or the evictions."""

    context: StepContext

    async def round(self) -> str | None:
        """Poll once. Returns what is left, or None."""

    def missing(self) -> int:
        """A count of the remaining work. The wait has made progress whenever it decreases."""

    def may_wait_for_other_node(self) -> bool:
        """Whether it may be waiting for another node of this run."""

    async def declared_seconds(self) -> int:
        """The longest time that one of the remaining pods may need, according to its own settings."""

    def reserved_seconds(self) -> float:
        """How much of the drain's maximum timeout this phase must leave for later phases."""


def time_to_terminate(pods: Iterable[Json], available_seconds: float) -> float:
    """The part of the available time to reserve for a phase that evicts these pods."""
    return min(max(map(stop_seconds, pods), default=0), _RESERVED_SHARE * available_seconds)


async def wait_for(part: DrainPart, what: str, limit: WaitLimit, every_seconds: float = 1.0) -> None:
    """Call `part.round` until nothing is left. Raises StepError on timeout, with `what` in its message."""
    clock = part.context.clock
    polled_at = clock.monotonic()
    limit.begin_phase()

    def seconds_left() -> float:
        return limit.seconds_to_cap - part.reserved_seconds()

    async def left() -> str | None:
        nonlocal polled_at
        pause = min(_PAUSE_SHARE * (limit.idle - _QUICK_SECONDS), _LONGEST_PAUSE, seconds_left())
        if pause > every_seconds:
            await clock.sleep(pause - every_seconds)
        try:
            remaining = await part.round()
        except AccessError as error:
            remaining = error.message
        gap, polled_at = min(clock.monotonic() - polled_at, _LONGEST_GAP_SECONDS), clock.monotonic()
        limit.advance(gap, part.missing(), waits_for_other_node=part.may_wait_for_other_node())
        if remaining and (seconds_left() <= 0 or await limit.has_expired(part.declared_seconds)):
            waited = f"{min(limit.waited, limit.cap_seconds):.0f} s"
            if seconds_left() <= 0 < part.reserved_seconds():
                waited += f" (the rest of the {limit.cap_seconds} s is reserved for the last evictions)"
            raise StepError(f"timed out after {waited} waiting for {what}: {remaining}")
        return remaining

    # The list of pods is a consistent read, and a pod that is gone never comes back with the same UID.
    await part.context.until(
        what, limit.cap_seconds + _LONGEST_GAP_SECONDS, left, every_seconds=every_seconds, conclusive=True
    )
