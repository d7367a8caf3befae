"""Calculates the figures of `make bench-outages`, with their goals."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from bench.figures import Figure
from bench.upgrade.figures import DOCUMENTED, OURS, RATIO, REPORTED
from bench.upgrade.machine import Load
from tests.lab.service_probe import Outage

ONE_NODE, SLOW_NEIGHBOR = "one-node", "slow-neighbor"
NO_DRAIN = "no-drain"


@dataclass(frozen=True, kw_only=True)
class Result:
    """The measurements of one successful upgrade."""

    outages: Mapping[str, list[Outage]]
    """by application, as its Service's clients saw them"""
    reported: Mapping[str, float] | None
    """the seconds that the tool's own result gives, by application; None for the manual procedure"""
    seconds: float
    load: Load
    at: str
    revision: str

    def down(self, application: str) -> float:
        """The seconds of all outages of an application."""
        return sum(outage.seconds for outage in self.outages[application])


def figures(case: str, ways: Mapping[str, Result]) -> list[Figure]:
    """All figures that these results of one case allow, those with a goal first."""
    every = [figure for way, result in ways.items() for figure in _of_one_way(f"{case}-{way}", way, result)]
    if OURS in ways and DOCUMENTED in ways:
        every += _beside_manual(case, ways[OURS], ways[DOCUMENTED])
    return sorted(every, key=lambda figure: figure.goal == REPORTED)


def _of_one_way(name: str, way: str, result: Result) -> Iterator[Figure]:
    for application in result.outages:
        down = result.down(application)
        yield Figure(f"{name}-{application}-down", down, "s", "at most 5" if way == NO_DRAIN else REPORTED)
        if result.reported is not None:
            reported = result.reported.get(application, 0)
            yield Figure(f"{name}-{application}-down-in-result", reported, "s", REPORTED)
            yield Figure(f"{name}-{application}-error-of-result", reported - down, "s", "between -10 and 10")
    yield Figure(f"{name}-whole-run", result.seconds, "s", REPORTED)
    yield Figure(f"{name}-cpus-busy", 100 * result.load.busy, "%", REPORTED)


def _beside_manual(case: str, ours: Result, manual: Result) -> Iterator[Figure]:
    for application in ours.outages:
        longer = ours.down(application) - manual.down(application)
        goal = "at most 5" if case == ONE_NODE else REPORTED
        yield Figure(f"{case}-{application}-down-longer-than-{DOCUMENTED}", longer, "s", goal)
    if case == SLOW_NEIGHBOR:
        ratio = ours.down("db") / manual.down("db")
        yield Figure(f"{case}-db-down-ratio-to-{DOCUMENTED}", ratio, RATIO, "at most 0.333")
