"""Describes the availability of the API for summaries and reports, and names the periods that were not measured."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.measurements import DELAY_SECONDS, Unmeasured
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.text.formatting import duration


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability:
    """Figures for reads or for writes."""

    requests: int
    failed: int
    delayed: int = 0
    gap: float
    """longest time between two successful requests of one apply, in seconds"""
    twice: bool
    """two requests in a row failed"""


def availability_of(past: JournalState) -> dict[str, Availability]:
    """Figures for `reads` and `writes`; empty if nothing was measured."""
    totals = past.availability.totals
    if not totals:
        return {}
    return {"reads": _sum([total.reads for total in totals]), "writes": _sum([total.writes for total in totals])}


def _sum(parts: list[journal_event.RequestFigures]) -> Availability:
    return Availability(
        requests=sum(part["requests"] for part in parts),
        failed=sum(part["failed"] for part in parts),
        delayed=sum(part.get("delayed", 0) for part in parts),
        gap=max(part["gap"] for part in parts),
        twice=any(part["twice"] for part in parts),
    )


def availability_lines(past: JournalState) -> Iterator[str]:
    """The figures as lines of a summary."""
    return describe_availability(availability_of(past), past.availability.unmeasured)


def describe_availability(by_kind: Mapping[str, Availability], unmeasured: Sequence[Unmeasured]) -> Iterator[str]:
    """The figures of `availability_of` as lines."""
    missing = not_measured(unmeasured)
    if not by_kind:
        yield "API availability was not measured."
        return
    for kind, seen in by_kind.items():
        delayed = f", delayed {seen.delayed}" if seen.delayed else ""
        yield f"{'API ' + kind:<12}{seen.requests:>6}, failed {seen.failed}{delayed}, {longest_gap([seen])}"
    if missing:
        yield f"API availability was {missing}."
    if any(seen.delayed for seen in by_kind.values()):
        yield (
            f"A delayed request succeeded after more than {DELAY_SECONDS} s. Clients and load balancers with a timeout "
            "shorter than the gap saw errors. Watches end whenever their API server restarts."
        )
    if any(seen.twice for seen in by_kind.values()):
        yield "Some requests failed twice in a row, so clients that retry once saw errors."
    elif any(seen.failed for seen in by_kind.values()) and not missing:
        yield "No request failed twice in a row, so clients that retry once saw no errors."


def longest_gap(figures: Iterable[Availability]) -> str:
    """`longest gap 4.7 s`."""
    return f"longest gap {max(seen.gap for seen in figures):.1f} s"


def not_measured(periods: Sequence[Unmeasured]) -> str:
    """For how long figures are missing, and why. Empty if they are complete."""
    if not periods:
        return ""
    seconds: dict[str, float] = {}
    for period in periods:
        seconds[period.reason] = seconds.get(period.reason, 0) + period.seconds
    named = {reason: duration(part) for reason, part in seconds.items() if round(part)}
    reasons = ", ".join(f"{reason}: {part}" if len(named) > 1 else reason for reason, part in named.items())
    return f"not measured for {duration(sum(seconds.values()))} ({reasons})"
