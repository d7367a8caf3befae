"""Calculates the figures of `make bench-upgrade` from results."""

import statistics
from collections.abc import Iterator, Mapping, Sequence

from bench.figures import Figure
from bench.upgrade.commits import is_commit
from bench.upgrade.results import Result, Size

DOCUMENTED, ANSIBLE, OURS, NO_HOLD, PREPARED = "documented", "ansible", "ours", "no-hold", "prepared"
REPORTED = "reported"
RATIO = "ratio"


def figures(results: Sequence[Result]) -> list[Figure]:
    """Return the median over all rounds of each figure that these results allow, ratios first.

    Figures of clients in the cluster are given for each round, because a median would hide a round with failures.
    """
    rounds: dict[tuple[Size, int], dict[str, Result]] = {}
    for result in results:
        rounds.setdefault((result.size, result.round), {})[result.way] = result
    by_name: dict[str, list[Figure]] = {}
    for ways in rounds.values():
        for figure in _of_one_round(ways):
            by_name.setdefault(figure.name, []).append(figure)
    found = [same[0]._replace(value=statistics.median(figure.value for figure in same)) for same in by_name.values()]
    found += [figure for result in results for figure in _in_cluster(result, results)]
    return sorted(found, key=lambda figure: (figure.unit != RATIO, figure.goal == REPORTED))


def _of_one_round(ways: Mapping[str, Result]) -> Iterator[Figure]:
    ours = ways.get(OURS)
    if ours:
        yield from _ratios(ours, ways)
    for result in ways.values():
        yield from _api(result)
        yield from _seconds(result)
        yield from _rollback(result)


def _ratios(ours: Result, ways: Mapping[str, Result]) -> Iterator[Figure]:
    size = ours.size
    for commit in filter(is_commit, ways):
        ratio = ours.measured.seconds / ways[commit].measured.seconds
        yield Figure(f"whole-run-ratio-to-{commit}-{size}", ratio, RATIO, REPORTED)
    for way in (DOCUMENTED, ANSIBLE):
        if way in ways:
            other = ways[way]
            yield Figure(
                f"whole-run-ratio-to-{way}-{size}", ours.measured.seconds / other.measured.seconds, RATIO, "<= 0.45"
            )
            if ours.writes and other.writes:
                gaps = ours.writes.longest_gap / other.writes.longest_gap
                yield Figure(f"longest-write-gap-ratio-to-{way}-{size}", gaps, RATIO, "<= 1")
            if other.failures:
                failed = ours.failures / other.failures
                yield Figure(f"failed-requests-ratio-to-{way}-{size}", failed, RATIO, "<= 0.333")


def _api(result: Result) -> Iterator[Figure]:
    where = f"{result.size}-{result.way}"
    for report in filter(None, (result.reads, result.writes)):
        name = f"api-{report.kind}s"
        in_a_row = "<= 0" if result.way == OURS else REPORTED
        yield Figure(f"{name}-failed-twice-in-a-row-{where}", report.failed_again, "requests", in_a_row)
        yield Figure(f"{name}-failed-{where}", report.failures, "requests", REPORTED)
        yield Figure(f"{name}-asked-{where}", report.requests, "requests", REPORTED)
        yield Figure(f"{name}-longest-gap-{where}", report.longest_gap, "s", REPORTED)
        yield Figure(f"{name}-longest-gap-began-after-{where}", report.gap_after, "s", REPORTED)
        yield Figure(f"{name}-p99-{where}", 1000 * report.p99, "ms", REPORTED)


def _seconds(result: Result) -> Iterator[Figure]:
    where = f"{result.size}-{result.way}"
    yield Figure(f"whole-run-{where}", result.measured.seconds, "s", REPORTED)
    if result.measured.window:
        yield Figure(f"maintenance-window-{where}", result.measured.window, "s", REPORTED)
    yield Figure(f"kubeadm-on-control-planes-{where}", result.kubeadm, "s", REPORTED)
    if result.measured.estimate:
        yield from estimate_figures(where, result.measured.estimate, result.measured.applied)
    if result.load:
        yield Figure(f"cpu-time-{where}", result.load.cpu_seconds, "s", REPORTED)
        yield Figure(f"processors-busy-{where}", 100 * result.load.busy, "%", REPORTED)
        yield Figure(f"processors-stolen-{where}", 100 * result.load.stolen, "%", REPORTED)
        yield Figure(f"disk-longest-sync-{where}", result.load.longest_sync, "s", REPORTED)
        yield Figure(f"disk-longest-sync-began-after-{where}", result.load.sync_after, "s", REPORTED)
    if result.measured.nodes:
        slowest = max(result.measured.nodes[name] for name in result.control_planes)
        yield Figure(f"slowest-control-plane-{where}", slowest, "s", "<= 30")


def estimate_figures(where: str, estimate: float, applied: float) -> Iterator[Figure]:
    """The estimate of `apply`, beside the time that it took from then on."""
    yield Figure(f"apply-estimated-{where}", estimate, "s", REPORTED)
    yield Figure(f"apply-took-{where}", applied, "s", REPORTED)
    yield Figure(f"apply-estimate-off-by-{where}", max(estimate / applied, applied / estimate), RATIO, "<= 2")


def _rollback(result: Result) -> Iterator[Figure]:
    if not (rollback := result.rollback):
        return
    yield Figure(f"rollback-{result.size}", rollback.seconds, "s", REPORTED)
    yield Figure(f"rollback-disk-longest-sync-{result.size}", rollback.load.longest_sync, "s", REPORTED)
    goal = "<= 5" if result.size.control_planes > 1 else REPORTED
    for report in (rollback.reads, rollback.writes):
        name = f"rollback-{report.kind}s"
        yield Figure(f"{name}-longest-gap-{result.size}", report.longest_gap, "s", goal)
        yield Figure(f"{name}-longest-gap-began-after-{result.size}", report.gap_after, "s", REPORTED)
        yield Figure(f"{name}-failed-{result.size}", report.failures, "requests", REPORTED)
        yield Figure(f"{name}-asked-{result.size}", report.requests, "requests", REPORTED)


def _in_cluster(result: Result, results: Sequence[Result]) -> Iterator[Figure]:
    if not (seen := result.in_cluster):
        return
    where = f"{result.size}-{result.way}-{result.round}" + ("-old-syn-timing" if seen.old_syn_timing else "")
    none = "<= 0" if result.way == OURS else REPORTED
    yield Figure(f"operator-restarts-{where}", seen.operator_restarts, "restarts", none)
    for name, client in seen.clients.items():
        yield Figure(f"service-{name}-failed-{where}", len(client.failures), "requests", none)
        yield Figure(f"service-{name}-asked-{where}", client.requests, "requests", REPORTED)
        yield Figure(f"service-{name}-delayed-{where}", client.delayed, "requests", REPORTED)
        yield Figure(f"service-{name}-retried-{where}", client.retried, "requests", REPORTED)
        yield Figure(f"service-{name}-slowest-{where}", client.slowest, "s", REPORTED)
        yield Figure(f"service-{name}-longest-gap-{where}", client.longest_gap, "s", REPORTED)
    gaps_without_hold = [
        other.in_cluster.clients["writes"].longest_gap
        for other in results
        if other.in_cluster and (other.size, other.way) == (result.size, NO_HOLD)
    ]
    if result.way == OURS and gaps_without_hold:
        ratio = seen.clients["writes"].longest_gap / statistics.median(gaps_without_hold)
        yield Figure(f"longest-write-gap-ratio-to-{NO_HOLD}-{where}", ratio, RATIO, "<= 0.6")
