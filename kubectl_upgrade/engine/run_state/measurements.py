"""Reads the results of the availability probe from a journal, and finds the periods that they do not cover.

The probe sends a small read and a small write to the API server at regular intervals, for as long as an `apply` runs.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import pairwise
from typing import Literal

from kubectl_upgrade.model.run import journal_event

type Kind = Literal["reads", "writes"]
type Reason = Literal[
    "another client",
    "between applies",
    "client interrupted",
    "client suspended",
    "login failed",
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

    _latest: dict[str, journal_event.Availability] = field(default_factory=dict)
    _measured: dict[str, Measured] = field(default_factory=dict)
    _outages: dict[tuple[Kind, str], Outage] = field(default_factory=dict)
    _applies: list[_Apply] = field(default_factory=list)
    _first: datetime | None = None
    """when the first step began"""
    _last: datetime | None = None
    """the last sign that the run was not complete"""
    _done: bool = False

    def take(self, event: journal_event.JournalEvent, at: datetime) -> None:
        """Update the state from any event of the journal."""
        if isinstance(event, journal_event.ApplyBegins) or not self._applies:
            self._applies.append(_Apply(at, at))
        apply = self._applies[-1]
        apply.ended = at
        match event:
            case journal_event.StepBegins() if self._first is None:
                self._first = at
            case journal_event.Availability():
                apply.probing = event.interim
                self._take_figures(event)
            case journal_event.ApplyEnds():
                apply.closed = True
            case journal_event.RunEnding():
                apply.closed = True
                self._done |= event.subject == "done"
        if not self._done and not isinstance(event, (journal_event.ApplyEnds, journal_event.Neighbours)):
            self._last = at

    def _take_figures(self, event: journal_event.Availability) -> None:
        self._latest[event.since] = event
        self._measured[event.since] = Measured(
            since=datetime.fromisoformat(event.since),
            until=datetime.fromisoformat(event.until),
            requests=event.reads["requests"] + event.writes["requests"],
            failed=event.reads["failed"] + event.writes["failed"],
            delayed=event.reads.get("delayed", 0) + event.writes.get("delayed", 0),
        )
        for kind, figures in zip(KINDS, (event.reads, event.writes), strict=True):
            for recorded in figures["outages"]:
                since = datetime.fromisoformat(recorded["since"])
                outage = Outage(kind=kind, since=since, seconds=recorded["seconds"], failed=recorded["failed"])
                self._outages[kind, recorded["since"]] = outage

    @property
    def totals(self) -> list[journal_event.Availability]:
        """The last figures of each apply."""
        return list(self._latest.values())

    @property
    def outages(self) -> list[Outage]:
        return list(self._outages.values())

    @property
    def measured(self) -> list[Measured]:
        return list(self._measured.values())

    @property
    def unmeasured(self) -> list[Unmeasured]:
        """The periods without figures, from the run's first step until its last or until it was aborted."""
        periods = [part for since, until in self._gaps() for part in self._split(since, until)]
        for total in self.totals:
            periods += (_unmeasured(period, "client suspended") for period in total.suspended)
            periods += (_unmeasured(period, "login failed") for period in total.without_login)
        return sorted(periods, key=lambda period: period.since)

    def _gaps(self) -> Iterator[tuple[datetime, datetime]]:
        """Yield the start and end of each period of the run that no apply has measured."""
        starts = [datetime.fromisoformat(total.run_began) for total in self.totals if total.run_began]
        covered = min([*starts, self._first] if self._first else starts, default=None)
        if covered is None or self._last is None:
            return
        for since, until in [*((period.since, period.until) for period in self.measured), (self._last, self._last)]:
            if (since - covered).total_seconds() > DELAY_SECONDS:
                yield covered, since
            covered = max(covered, until)

    def _split(self, since: datetime, until: datetime) -> Iterator[Unmeasured]:
        """Divide a gap by its reasons. The checks before an apply's probe starts count as time between applies."""
        # a timeline: each reason holds from its time until that of the next entry
        parts: list[tuple[datetime, Reason]] = [(since, "another client")]
        periods = self.measured
        for apply in self._applies:
            measured = next((period for period in periods if apply.began <= period.since <= apply.ended), None)
            last = apply is self._applies[-1]
            reason = _NO_PROBE
            if not apply.closed and (apply.probing or measured is None):
                reason = "not recorded yet" if last else "client interrupted"
            parts.append((measured.since if measured else apply.began, reason))
            if not last:
                parts.append((apply.ended, "between applies" if apply.closed else "client interrupted"))
        changes = [part for number, part in enumerate(parts) if not number or part[1] != parts[number - 1][1]]
        for (begin, reason), (end, _) in pairwise([*changes, (until, _NO_PROBE)]):
            seconds = (min(end, until) - max(begin, since)).total_seconds()
            if seconds > 0:
                yield Unmeasured(since=max(begin, since), seconds=round(seconds, 3), reason=reason)


def _unmeasured(period: journal_event.Period, reason: Reason) -> Unmeasured:
    return Unmeasured(since=datetime.fromisoformat(period["since"]), seconds=period["seconds"], reason=reason)
