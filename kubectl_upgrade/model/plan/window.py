"""Maintenance windows: the hours in which the upgrade of a node may start."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, time, timedelta, tzinfo
from itertools import groupby
from typing import Literal, get_args
from zoneinfo import ZoneInfo

from kubectl_upgrade.model.plan.types import ClosingTime, TimeOfDay, TimeZone

Day = Literal["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
DAYS: tuple[Day, ...] = get_args(Day)
# for packages, kubeadm, kubelet and their waits. They take one or two minutes, or longer with a slow mirror or disk
SECONDS_BESIDE_DRAIN = 300
DAY_SECONDS = 86400


@dataclass(frozen=True, slots=True, kw_only=True)
class Window:
    """Hours in which the upgrade of a node may start, if it can be expected to end before the window closes."""

    days: tuple[Day, ...] = ()
    """days on which the window opens; every day when left out"""
    from_: TimeOfDay
    to: ClosingTime
    """on the next day if it is earlier than `from`; from 00:00 to 24:00, consecutive days form one window"""
    zone: TimeZone
    """a name from the time zone database, or UTC"""

    def __str__(self) -> str:
        days = f"{','.join(self.days)} " if self.days else ""
        return f"{days}{self.from_}-{self.to} {self.zone}"

    @property
    def seconds(self) -> float:
        """Length of the longest opening, in a week without a change to or from summer time."""
        seconds = (since_midnight(self.to) - since_midnight(self.from_)).total_seconds()
        if seconds < DAY_SECONDS:
            return seconds % DAY_SECONDS
        two_weeks = groupby(not self.days or day in self.days for day in DAYS * 2)
        return seconds * max(len(list(days)) for is_open, days in two_weeks if is_open)

    def closes(self, now: datetime) -> datetime | None:
        """When the window that is open now closes. None when it is closed, and next week if it is always open."""
        closes = None
        for start, end in self._near(now):
            if start <= now < end or start == closes:
                closes = end
        return closes

    def opens(self, now: datetime) -> datetime:
        """When the window opens next, in its own time zone. Tomorrow if it is always open."""
        ends = {end for _, end in self._near(now)}
        starts = [start for start, _ in self._near(now) if start > now]
        start = next((start for start in starts if start not in ends), starts[0])
        return start.astimezone(zone_of(self.zone))

    def _near(self, now: datetime) -> Iterator[tuple[datetime, datetime]]:
        """Openings and closings from yesterday until next week. They are in UTC: Python compares two times of one zone
        by their wall clocks, which is wrong when the clocks change in between.
        """
        zone = zone_of(self.zone)
        today = now.astimezone(zone).date()
        for offset in range(-1, 9):
            day = today + timedelta(days=offset)
            if self.days and DAYS[day.weekday()] not in self.days:
                continue
            last = day + timedelta(days=int(self.to <= self.from_))
            start = datetime.combine(day, time(), zone) + since_midnight(self.from_)
            end = datetime.combine(last, time(), zone) + since_midnight(self.to)
            yield start.astimezone(UTC), end.astimezone(UTC)


def since_midnight(text: str) -> timedelta:
    """The time on a wall clock, from `00:00` to `24:00`."""
    hours, _, minutes = text.partition(":")
    return timedelta(hours=int(hours), minutes=int(minutes))


def zone_of(name: str) -> tzinfo:
    """The time zone with this name. ValueError when this machine's database does not have it."""
    if name == "UTC":
        return UTC
    try:
        return ZoneInfo(name)
    except (OSError, ValueError, KeyError) as error:
        raise ValueError(f"this machine's time zone database has no {name}") from error
