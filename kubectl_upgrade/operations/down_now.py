"""Finds the workloads that are down now, for `status`. It does so as a resumed `apply` would, but records nothing."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from math import inf

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.run.downtime import Span
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.readiness import Readiness
from kubectl_upgrade.world import World

# `status --watch` spends at most a twentieth of its time on lists of all pods
_PAUSE_FACTOR = 20


@dataclass(frozen=True, slots=True)
class DownNow:
    """A workload that has been Ready during the run, and has no Ready pod."""

    kind: str
    name: str
    since: str


@dataclass(slots=True)
class DownWorkloads:
    """Keeps the last answer for a repeated status."""

    _down: tuple[DownNow, ...] | None = None
    _outdated_at: float = -inf

    async def read(self, world: World, run: str, journal: JournalState | None) -> tuple[DownNow, ...] | None:
        """Return the workloads that are down, the longest outage first.

        Returns None if the run has no baseline yet, or if the baseline or the pods cannot be read.
        """
        began = world.clock.monotonic()
        if began >= self._outdated_at:
            self._down = None
            with suppress(ApiError):
                self._down = await _read(world, run, journal)
            self._outdated_at = began + _PAUSE_FACTOR * (world.clock.monotonic() - began)
        return self._down


async def _read(world: World, run: str, journal: JournalState | None) -> tuple[DownNow, ...] | None:
    if journal and journal.baseline:
        baseline, outages = baseline_store.decode_baseline(journal.baseline), journal.downtime
    else:
        baseline, outages = await baseline_store.read_lease(world.cluster, run)
    if baseline is None:
        return None
    readiness = Readiness(world.clock, {}, _record_nothing)
    readiness.begin(baseline, outages)
    reader = HealthReader(
        world=world, short_run_id=run[:8], control_planes=(), notify=lambda _: None, readiness=readiness
    )
    if not await reader.look_for_outages(baseline):
        return None
    return tuple(
        DownNow(visible(kind), visible(name), datetime.fromtimestamp(since, UTC).isoformat(timespec="seconds"))
        for (kind, name), since in sorted(readiness.down.items(), key=lambda pair: (int(pair[1]), pair[0]))
    )


async def _record_nothing(_: Mapping[Workload, Sequence[Span]]) -> None:
    """Only `apply` writes to the journal."""
