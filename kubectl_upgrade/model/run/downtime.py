"""Reads from a run's journal how long workloads had no Ready pod, and which nodes had DiskPressure."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from math import inf

from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.text.formatting import duration, some_of, visible

DOWN = "Down during the run"
DISK_PRESSURE = "DiskPressure during the run"
# a start and an end in seconds since 1970. The end is infinite until it is known
type Span = tuple[float, float]
# a workload's kind, its name and its outages, as JSON can hold them
type StoredOutages = tuple[str, str, Sequence[tuple[float, float | None]]]


def as_stored[Subject: tuple[str, str]](
    outages: Mapping[Subject, Sequence[Span]], shift: float = 0
) -> list[StoredOutages]:
    """`shift`: seconds to add, for another clock."""
    return [
        (
            kind,
            name,
            [(round(since + shift, 3), None if until == inf else round(until + shift, 3)) for since, until in spans],
        )
        for (kind, name), spans in sorted(outages.items())
    ]


@dataclass(frozen=True, slots=True)
class DownPeriod:
    """A period without a Ready pod."""

    since: datetime
    seconds: float


@dataclass(frozen=True, slots=True, kw_only=True)
class DownWorkload:
    """An entry of `downtime` in `report -o json`."""

    kind: str
    name: str
    seconds: float
    ongoing: bool
    """the run has not seen it Ready again"""
    periods: list[DownPeriod]

    def __str__(self) -> str:
        return f"{self.name} {duration(self.seconds)}" + (" (not seen Ready again)" if self.ongoing else "")


@dataclass(slots=True)
class Downtime:
    """Collects the entries about outages."""

    outages: dict[tuple[str, str], list[Span]] = field(default_factory=dict)
    """by kind and name"""
    watched_until: float = 0
    """the last entry of the last apply that has followed the workloads; 0 if none has"""
    disk_pressure: set[str] = field(default_factory=set)
    """names of nodes"""
    _is_watching: bool = False

    def take(self, event: journal_event.JournalEvent, at: datetime) -> None:
        """Update the state from any event of the journal."""
        match event:
            case journal_event.ApplyBegins():
                self._is_watching = False
            case journal_event.DiskPressure():
                self.disk_pressure.add(visible(event.subject))
            case journal_event.Outages():
                self._is_watching = True
                self.update(event.workloads)
        if self._is_watching:
            self.watched_until = at.timestamp()

    def update(self, workloads: Iterable[StoredOutages], shift: float = 0) -> None:
        """The reverse of `as_stored`."""
        for kind, name, spans in workloads:
            self.outages[kind, name] = [(since + shift, (until or inf) + shift) for since, until in spans]

    @property
    def workloads(self) -> list[DownWorkload]:
        """The longest outage comes first."""
        down = []
        for (kind, name), spans in sorted(self.outages.items()):
            lengths = ((since, max(min(until, self.watched_until) - since, 0)) for since, until in spans)
            periods = [DownPeriod(datetime.fromtimestamp(since, UTC), round(length, 1)) for since, length in lengths]
            if periods:
                seconds, ongoing = round(sum(period.seconds for period in periods), 1), spans[-1][1] == inf
                down.append(
                    DownWorkload(kind=kind, name=visible(name), seconds=seconds, ongoing=ongoing, periods=periods)
                )
        return sorted(down, key=lambda workload: -workload.seconds)

    def sentence(self, *, shared: bool) -> str:
        """Empty if nothing has happened. `shared`: other clients have done a part of the run."""
        names = some_of([*map(str, self.workloads)])
        down = names and f"{DOWN}{', as far as is known after the takeover' if shared else ''}: {names}."
        nodes = some_of(sorted(self.disk_pressure))
        return f"{down} {DISK_PRESSURE}: {nodes}.".strip() if nodes else down
