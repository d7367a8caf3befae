"""Calculates the figures of `make bench-upgrade` from results."""

from __future__ import annotations

import statistics
from collections.abc import Iterable, Iterator, Mapping

from bench.figures import Figure
from bench.upgrade.results import Result

DOCUMENTED, ANSIBLE, OURS = "documented", "ansible", "ours"
WAYS = (DOCUMENTED, ANSIBLE, OURS)
REPORTED = "reported"
RATIO = "ratio"


def figures(results: Iterable[Result]) -> list[Figure]:
    """Return the median over all rounds of each figure that these results allow, ratios first."""
    rounds: dict[tuple[int, int], dict[str, Result]] = {}
    for result in results:
        rounds.setdefault((result.workers, result.round), {})[result.way] = result
    by_name: dict[str, list[Figure]] = {}
    for ways in rounds.values():
        for figure in _of_one_round(ways):
            by_name.setdefault(figure.name, []).append(figure)
    found = [same[0]._replace(value=statistics.median(figure.value for figure in same)) for same in by_name.values()]
    return sorted(found, key=lambda figure: (figure.unit != RATIO, figure.goal == REPORTED))


def _of_one_round(ways: Mapping[str, Result]) -> Iterator[Figure]:
    ours = ways.get(OURS)
    if ours:
        yield from _ratios(ours, ways)
    for result in ways.values():
        yield from _api(result)
        yield from _seconds(result)


def _ratios(ours: Result, ways: Mapping[str, Result]) -> Iterator[Figure]:
    size = _size(ours)
    for way in (DOCUMENTED, ANSIBLE):
        if way in ways:
            other = ways[way]
            yield Figure(
                f"whole-run-ratio-to-{way}-{size}", ours.measured.seconds / other.measured.seconds, RATIO, "<= 0.4"
            )
            gaps = ours.writes.longest_gap / other.writes.longest_gap
            yield Figure(f"longest-write-gap-ratio-to-{way}-{size}", gaps, RATIO, "<= 1")
            if other.failures:
                failed = ours.failures / other.failures
                yield Figure(f"failed-requests-ratio-to-{way}-{size}", failed, RATIO, "<= 0.333")


def _api(result: Result) -> Iterator[Figure]:
    where = f"{_size(result)}-{result.way}"
    for report in (result.reads, result.writes):
        name = f"api-{report.kind}s"
        in_a_row = "<= 0" if result.way == OURS else REPORTED
        yield Figure(f"{name}-failed-twice-in-a-row-{where}", report.failed_again, "requests", in_a_row)
        yield Figure(f"{name}-failed-{where}", report.failures, "requests", REPORTED)
        yield Figure(f"{name}-asked-{where}", report.requests, "requests", REPORTED)
        yield Figure(f"{name}-longest-gap-{where}", report.longest_gap, "s", REPORTED)
        yield Figure(f"{name}-longest-gap-began-after-{where}", report.gap_after, "s", REPORTED)
        yield Figure(f"{name}-p99-{where}", 1000 * report.p99, "ms", REPORTED)


def _seconds(result: Result) -> Iterator[Figure]:
    where = f"{_size(result)}-{result.way}"
    yield Figure(f"whole-run-{where}", result.measured.seconds, "s", REPORTED)
    yield Figure(f"kubeadm-on-control-planes-{where}", result.kubeadm, "s", REPORTED)
    if result.load:
        yield Figure(f"processors-busy-{where}", 100 * result.load.busy, "%", REPORTED)
        yield Figure(f"disk-longest-sync-{where}", result.load.longest_sync, "s", REPORTED)
        yield Figure(f"disk-longest-sync-began-after-{where}", result.load.sync_after, "s", REPORTED)
    if result.measured.nodes:
        slowest = max(result.measured.nodes[name] for name in result.control_planes)
        yield Figure(f"slowest-control-plane-{where}", slowest, "s", "<= 30")


def _size(result: Result) -> str:
    return f"{len(result.control_planes)}+{result.workers}"
