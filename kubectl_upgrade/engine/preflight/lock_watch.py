"""Watches the lock during the checks of a new run, so that slow checks need not be repeated under the lock.

Their result holds unless another run has taken the lock, changed the cluster and ended in the meantime.
"""

from collections.abc import Awaitable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta

from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import in_background
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.world import World

# no run that changes a cluster holds its lock for less time than this
_SHORTEST_RUN = timedelta(seconds=10)
_EVERY_SECONDS = 4.0


@dataclass(slots=True)
class LockWatch:
    """Polls the lock to prove that it has stayed free. It uses the wall clock, which counts a suspension too."""

    free_at: datetime
    """when the last request was sent in an unbroken series that found no lock"""
    was_held: bool = False

    def rules_out_other_runs(self, now: datetime) -> bool:
        """Whether no other run can have started and ended since the watch began."""
        return not self.was_held and timedelta(0) <= now - self.free_at <= _SHORTEST_RUN

    async def during[T](self, world: World, checks: Awaitable[T]) -> T:
        """Keep reading the lock until the checks are done, and return their result."""
        async with in_background(self._watch(world)):
            return await checks

    async def _watch(self, world: World) -> None:
        with suppress(UpgradeError):
            while True:
                await world.clock.sleep(_EVERY_SECONDS)
                asked = world.clock.now()
                self.was_held = await lock.holder(world.cluster) is not None
                if not self.rules_out_other_runs(world.clock.now()):
                    return
                self.free_at = asked
