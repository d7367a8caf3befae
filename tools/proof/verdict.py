"""The verdict on one version of the product's code."""

import math
from collections import Counter
from collections.abc import Collection, Iterator
from datetime import datetime, timedelta
from typing import Literal

from tools.proof.items import Item
from tools.proof.results import Results, Run
from tools.proof.scenarios import read_scenarios


def verdict(items: Collection[Item], results: Results, code: str) -> Literal["PASSED", "FAILED", "INCOMPLETE"]:
    """The proof has passed only if every item has."""
    states = {results.state(item, code) for item in items}
    if states & {"failed", "timed-out", "unexplained"}:
        return "FAILED"
    return "PASSED" if states == {"passed"} else "INCOMPLETE"


def report(items: Collection[Item], results: Results, code: str) -> Iterator[str]:
    """A line for each item, then skipped tests, failures and carry-overs, and finally the verdict."""
    runs = []
    yield f"{'ITEM':24}{'RESULT':13}{'TIME':9}{'COMMIT':14}NOTE"
    for item in items:
        line = f"{item.name:24}{results.state(item, code):13}"
        if run := results.latest(item, code):
            runs.append(run)
            line += f"{timedelta(seconds=run.seconds)!s:9}{run.commit:14}"
            notes = [f"beside {run.beside}"] if run.beside else []
            if run.code != code:
                notes.append(f"carried over from code {run.code}")
            line += "; ".join(notes)
        elif earlier := results.last_pass(item):
            line += f"{'':23}last passed on code {earlier.code}"
        yield line.rstrip()

    yield ""
    yield from _skipped_tests(items, results, code)
    for item in items:
        for run in results.runs.get(item.name, []):
            if run.failed:
                advice = f"""unexplained; run: make proof ARGS="--explain {item.name} --because '...'\""""
                beside = f" beside {run.beside}" if run.beside else ""
                yield f"{item.name} {run.outcome} at {run.commit}{beside}: {run.explanation.strip() or advice}"
    for carry in results.carry_overs(code):
        yield f"Carried over from code {carry.old} to {carry.new} at {carry.commit}: {carry.because}"
    if in_ci := [scenario.name for scenario in read_scenarios() if scenario.in_ci]:
        yield f"Left to CI, which must pass too: {', '.join(in_ci)}"
    counts = Counter(results.state(item, code) for item in items)
    summary = ", ".join(f"{count} {state}" for state, count in counts.most_common())
    times = f"total time {timedelta(seconds=sum(run.seconds for run in runs))}, elapsed time {_elapsed(runs)}"
    yield f"{verdict(items, results, code)} for code {code}: {summary}; {times}"


def _skipped_tests(items: Collection[Item], results: Results, code: str) -> Iterator[str]:
    for item in items:
        if (run := results.latest(item, code)) and run.skipped:
            yield f"Skipped tests of {item.name}: {run.skipped}"


def _elapsed(runs: list[Run]) -> timedelta:
    """How long at least one of the runs was in progress."""
    periods = []
    for run in runs:
        end = datetime.fromisoformat(run.finished).timestamp()
        periods.append((end - run.seconds, end))
    seconds, counted_until = 0.0, -math.inf
    for start, end in sorted(periods):
        if end > counted_until:
            seconds += end - max(start, counted_until)
            counted_until = end
    return timedelta(seconds=seconds)
