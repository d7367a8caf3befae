"""The polling loop that all waits use."""

from math import inf
from typing import Self

from kubectl_upgrade.world import Clock

# short, because a run confirms hundreds of results
_SOON_SECONDS = 0.5
# a gap this long between two polls means that the client was suspended; the first one does not count towards a timeout
_SUSPENDED_SECONDS = 120


class Polls:
    """`async for number in Polls(...)` runs its body at once, with the number 0, and then every `every_seconds`.

    It ends after the first poll that finishes past the timeout. Where that is an error, use the engine's `until`.
    """

    def __init__(self, clock: Clock, every_seconds: float, limit_seconds: float = inf) -> None:
        self._clock, self._every_seconds = clock, every_seconds
        self._started = self._finished = clock.monotonic()
        self._deadline = self._started + limit_seconds
        self._suspended_seconds = 0.0
        self._number = -1
        self._soon = False

    def again_soon(self) -> None:
        """Poll once more after a short pause, even past the timeout, in order to confirm a success."""
        self._soon = True

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> int:
        if self._number >= 0:
            await self._pause()
        self._started = self._clock.monotonic()
        self._number += 1
        return self._number

    async def _pause(self) -> None:
        now = self._clock.monotonic()
        if not self._suspended_seconds and now - self._finished > _SUSPENDED_SECONDS:
            self._suspended_seconds = now - self._finished
        self._finished = now
        if self._soon:
            self._soon = False
            await self._clock.sleep(max(0.0, self._started + _SOON_SECONDS - now))
        elif now >= self._deadline + self._suspended_seconds:
            raise StopAsyncIteration
        else:  # a slow poll is still followed by a pause
            await self._clock.sleep(max(self._every_seconds / 2, self._started + self._every_seconds - now))
