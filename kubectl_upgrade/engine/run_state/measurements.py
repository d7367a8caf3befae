"""The results of the availability probe according to a journal, and the periods that they do not cover."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import pairwise
from typing import Literal, TypeAlias

from kubectl_upgrade.model.journal_event import JournalEvent
from kubectl_upgrade.world import Json

Kind: TypeAlias = Literal["reads", "writes"]
Reason: TypeAlias = Literal[
    "another client",
    "between applies",
    "client interrupted",
    "client suspended",
    "not recorded yet",
    "probe not running",
]
KINDS: tuple[Kind, ...] = ("reads", "writes")
_NO_PROBE: Reason = "probe not running"
# a successful request that takes longer counts as delayed, so a shorter period cannot hide a delay
DELAY_SECONDS = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """A period in which the API was unavailable."""

    kind: Kind
    since: datetime
    seconds: float
    failed: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """Figures of the availability probe for one apply."""

    since: datetime
    until: datetime
    requests: int
    failed: int
    delayed: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Unmeasured:
    """A period of the run for which the journal has no figures."""

    since: datetime
    seconds: float
    reason: Reason


@dataclass(slots=True)
class _Apply:
    began: datetime
    ended: datetime
    probing: bool = False
    """its probe had not recorded its final figures"""
    closed: bool = False
    """it has recorded how it ended"""


@dataclass(slots=True)
class Measurements:
    """Collects the probe's entries. Each has the totals of its apply so far, and the outages that are new or longer."""

    _latest: dict[str, Json] = field(default_factory=dict)
    _outages: dict[tuple[Kind, str], Outage] = field(default_factory=dict)
    _applies: list[_Apply] = field(default_factory=list)
    _first: datetime | None = None
    """when the first step began"""
    _last: datetime | None = None
    """the last sign that the run was not complete"""
    _done: bool = False

    def take(self, entry: Json) -> None:
        """Update the state from any entry of the journal."""
        event, at = entry["event"], datetime.fromisoformat(entry["at"])
        if event == JournalEvent.APPLY_BEGINS or not self._applies:
            self._applies.append(_Apply(at, at))
        apply = self._applies[-1]
        apply.ended, apply.closed = at, apply.closed or event in {JournalEvent.APPLY_ENDS, JournalEvent.RUN_ENDING}
        if event == JournalEvent.AVAILABILITY:
            apply.probing = entry.get("interim", False)
            self._take_figures(entry)
        if event == JournalEvent.STEP_BEGINS and self._first is None:
            self._first = at
        if event == JournalEvent.RUN_ENDING and entry["subject"] == "done":
            self._done = True
        if not self._done and event not in {JournalEvent.APPLY_ENDS, JournalEvent.NEIGHBOURS}:
            self._last = at

    def _take_figures(self, entry: Json) -> None:
        self._latest[entry["since"]] = entry
        for kind in KINDS:
            for one in entry[kind]["outages"]:
                since = datetime.fromisoformat(one["since"])
                outage = Outage(kind=kind, since=since, seconds=one["seconds"], failed=one["failed"])
                self._outages[kind, one["since"]] = outage

    @property
    def totals(self) -> list[Json]:
        """The last entry of each apply."""
        return list(self._latest.values())

    @property
    def outages(self) -> list[Outage]:
        return list(self._outages.values())

    @property
    def measured(self) -> list[Measured]:
        return [
            Measured(
                since=datetime.fromisoformat(entry["since"]),
                until=datetime.fromisoformat(entry.get("until") or entry["at"]),
                **{name: sum(entry[kind].get(name, 0) for kind in KINDS) for name in ("requests", "failed", "delayed")},
            )
            for entry in self.totals
        ]

    @property
    def unmeasured(self) -> list[Unmeasured]:
        """The periods without figures, from the run's first step until its last or until it was aborted."""
        found = [part for since, until in self._gaps() for part in self._split(since, until)]
        found += (
            Unmeasured(since=datetime.fromisoformat(one["since"]), seconds=one["seconds"], reason="client suspended")
            for entry in self.totals
            for one in entry.get("suspended", ())
        )
        return sorted(found, key=lambda one: one.since)

    def _gaps(self) -> Iterator[tuple[datetime, datetime]]:
        starts = [datetime.fromisoformat(entry["run_began"]) for entry in self.totals if "run_began" in entry]
        covered = min([*starts, self._first] if self._first else starts, default=None)
        if covered is None or self._last is None:
            return
        for since, until in [*((one.since, one.until) for one in self.measured), (self._last, self._last)]:
            if (since - covered).total_seconds() > DELAY_SECONDS:
                yield covered, since
            covered = max(covered, until)

    def _split(self, since: datetime, until: datetime) -> Iterator[Unmeasured]:
        """Divide a gap by its reasons. The checks before an apply's probe starts count as time between applies."""
        parts: list[tuple[datetime, Reason]] = [(since, "another client")]
        periods = self.measured
        for apply in self._applies:
            measured = next((one for one in periods if apply.began <= one.since <= apply.ended), None)
            last = apply is self._applies[-1]
            reason = _NO_PROBE
            if not apply.closed and (apply.probing or measured is None):
                reason = "not recorded yet" if last else "client interrupted"
            parts.append((measured.since if measured else apply.began, reason))
            if not last:
                parts.append((apply.ended, "between applies" if apply.closed else "client interrupted"))
        changes = [one for number, one in enumerate(parts) if not number or one[1] != parts[number - 1][1]]
        for (begin, reason), (end, _) in pairwise([*changes, (until, _NO_PROBE)]):
            seconds = (min(end, until) - max(begin, since)).total_seconds()
            if seconds > 0:
                yield Unmeasured(since=max(begin, since), seconds=round(seconds, 3), reason=reason)
