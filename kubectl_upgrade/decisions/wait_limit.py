"""Decides how long drains, rebooted nodes and the health gate wait for workloads.

A wait lasts as long as the awaited objects declare, counted from the last progress. Time spent waiting for another
node of the same run does not count. A cap from the plan ends the wait in any case.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from math import inf

# the defaults of new plans. The chart of GitLab's runner has a grace period of one hour
DRAIN_SECONDS, DRAIN_CAP_SECONDS = 900, 7200
RECOVERY_CAP_SECONDS = 1800


@dataclass(slots=True)
class WaitLimit:
    """Decides when one wait has lasted too long. If the cap equals `seconds`, it is a fixed timeout."""

    seconds: int
    """the limit for objects that declare less"""
    cap_seconds: int
    cap_from_last_progress: bool = False
    """the cap also counts from the last progress, instead of from the start"""
    waited: float = 0
    idle: float = 0
    """the time that counts towards the limit"""
    _progress_at: float = 0
    _fewest: float = inf

    def advance(
        self, seconds: float, missing: float, *, waits_for_other_node: bool = False, resets_timer: bool = False
    ) -> None:
        """Add elapsed time. It is progress if fewer things are `missing` than ever before.

        `resets_timer`: an object gets its full time again. That can happen any number of times, so it is no progress.
        """
        self.waited += seconds
        has_progressed = missing < self._fewest or waits_for_other_node
        self._fewest = min(self._fewest, missing)
        self.idle = 0 if has_progressed or resets_timer else self.idle + seconds
        if has_progressed:
            self._progress_at = self.waited

    def begin_phase(self) -> None:
        """Start to wait for something else. That counts as progress, and the cap still counts from the start."""
        self.idle, self._fewest = 0, inf

    @property
    def seconds_to_cap(self) -> float:
        return self.cap_seconds - self.waited

    @property
    def is_at_cap(self) -> bool:
        return self.waited - (self._progress_at if self.cap_from_last_progress else 0) >= self.cap_seconds

    async def has_expired(self, declared: Callable[[], Awaitable[int]]) -> bool:
        """Whether the wait has reached its cap, or has made no progress for as long as the awaited objects may take.

        `declared` returns that time in seconds. It may send requests, so it is only called when its result decides.
        """
        return self.is_at_cap or (self.idle >= self.seconds and self.idle >= await declared())
