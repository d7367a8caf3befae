"""Compares the clocks of nodes."""

from collections.abc import Sequence
from typing import NamedTuple

# a new ServiceAccount token is not valid yet for an API server that is further behind (go-jose's DefaultLeeway, which
# pkg/serviceaccount of Kubernetes uses)
TOKEN_SECONDS = 60


class ClockOffset(NamedTuple):
    """How many seconds a clock is ahead of this machine's: a range, because it took a round trip to read it."""

    least: float
    most: float


def agreed_offset(clocks: Sequence[ClockOffset]) -> ClockOffset:
    """The range on which most clocks agree (Marzullo's algorithm, which NTP uses to find wrong clocks)."""
    # Sweep over the ends of all ranges (0 opens a range, 1 closes it), and count how many ranges are open.
    edges = sorted([(clock.least, 0) for clock in clocks] + [(clock.most, 1) for clock in clocks])
    best = count = 0
    agreed = clocks[0]
    for i, (edge, closes) in enumerate(edges):
        count += -1 if closes else 1
        if count > best:
            best, agreed = count, ClockOffset(edge, edges[i + 1][0])
    return agreed


def skew(clock: ClockOffset, other: ClockOffset) -> float:
    """By how many seconds `clock` is ahead of `other` at least, negative if it is behind; 0 if the ranges overlap."""
    if clock.least > other.most:
        return clock.least - other.most
    return min(clock.most - other.least, 0)
