"""Runs up to two items at a time, and records each result as soon as it has one.

An item is left out if its last pass would not fit into the remaining time. One that is still running at the end is
interrupted, which counts as a failure only if it was the first item, and so had all of the time.
"""
# ruff: noqa: T201, TID251 - reports its progress, and waits for real processes

import math
import os
import shlex
import signal
import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path

from tools.proof import checkout, page
from tools.proof.items import Item, Load
from tools.proof.labs import Lab, can_pair, obstacle
from tools.proof.process import Process
from tools.proof.results import Outcome, Results, Run, read_results, write_results

LOGS = Path(".proof-logs")
_HOUR = 3600
_POLL_SECONDS = 0.05
_TAIL_LINES = 20


def pending(items: Iterable[Item], results: Results, code: str) -> list[Item]:
    """The items without a result for this code, longest waiting first, and then those that failed beside another item.

    Any other failed item is repeated only by name.
    """

    def last_finished(item: Item) -> str:
        return max((run.finished for run in results.runs_of(item)), default="")

    ordered = sorted(items, key=last_finished)
    missing = [item for item in ordered if results.state(item, code) in {"not run", "skipped"}]
    return missing + [_alone(item) for item in ordered if results.failed_beside_another(item, code)]


def busy_first(items: list[Item]) -> list[Item]:
    """Busy items can only be paired with waiting ones, so those must not be used up on each other."""
    return sorted(items, key=lambda item: item.load is not Load.BUSY)


def _alone(item: Item) -> Item:
    return replace(item, load=Load.WHOLE_MACHINE)


def _time_limit(last_pass: Run | None) -> float:
    """When an item counts as hung. It may first have to compile Kubernetes, on a slower machine."""
    return _HOUR + 3 * (last_pass.seconds if last_pass else _HOUR)


def _new_log(item: Item) -> Path:
    LOGS.mkdir(exist_ok=True)
    (LOGS / ".gitignore").write_text("*\n")
    return (LOGS / f"{item.name}-{datetime.now(UTC):%Y%m%d-%H%M%S-%f}.log").absolute()


@dataclass
class _Job:
    """An item that is running."""

    item: Item
    commit: str
    process: Process
    limited_by_budget: bool
    started: float = field(default_factory=time.monotonic)
    beside: list[str] = field(default_factory=list)


class _Runner:
    """Starts the items and writes all results, in one thread."""

    def __init__(self, items: list[Item], budget: float) -> None:
        self.outcomes: dict[str, Outcome] = {}
        self._queue = list(items)
        self._jobs: dict[Lab, _Job] = {}
        self._deadline = time.monotonic() + budget
        self._stopping = False

    def stop(self, *_: object) -> None:
        """Let the running items finish, and start no others."""
        self._stopping = True

    def run(self) -> None:
        try:
            self._fill_labs()
            while self._jobs:
                time.sleep(_POLL_SECONDS)
                for lab, job in list(self._jobs.items()):
                    if outcome := job.process.poll():
                        self._record(job, outcome)
                        self._release(lab)
                        self._fill_labs()
        finally:
            self._interrupt()

    def _fill_labs(self) -> None:
        for lab in Lab:
            if lab not in self._jobs and not self._stopping:
                self._start_next(lab)

    def _start_next(self, lab: Lab) -> None:
        """Start the first item that fits into the remaining time, and beside the item in the other lab."""
        remaining, results = self._deadline - time.monotonic(), read_results()
        other = next((job.item for job in self._jobs.values()), None)
        if lab is Lab.SECOND and other is None:
            return
        for item in self._queue:
            last_pass = results.last_pass(item)
            if remaining <= (last_pass.seconds if last_pass else 0):
                continue
            if other is not None:
                if not can_pair(item, other) or (lab is Lab.SECOND and item.builds_archive):
                    continue
                if reason := obstacle(lab, item.nodes + other.nodes):
                    print(f"== {item.name} does not start beside {other.name}: {reason}", flush=True)
                    return
            if not self._stopping:
                self._start(item, lab, remaining, _time_limit(last_pass))
            return

    def _start(self, item: Item, lab: Lab, remaining: float, limit: float) -> None:
        commit, log = checkout.head(), _new_log(item)
        words = item.words(checkout.product_code(commit))
        print(f"== {item.name} at {commit} in the {lab.name.lower()} lab: {shlex.join(words)}")
        print(f"== {item.name}: its output is in {log}", flush=True)
        if item.alone:
            print("== it counts failed requests, so run nothing else on this machine", flush=True)
        self._queue.remove(item)
        others = list(self._jobs.values())
        process = Process([*lab.prefix, *words], log, min(remaining, limit))
        self._jobs[lab] = _Job(item, commit, process, remaining < limit, beside=[job.item.name for job in others])
        for job in others:
            job.beside.append(item.name)

    def _record(self, job: _Job, outcome: Outcome) -> None:
        item, seconds = job.item, math.ceil(time.monotonic() - job.started)
        if outcome == "timed-out" and job.limited_by_budget and (self.outcomes or job.beside):
            print(f"== {item.name}: not recorded, because it had only a part of the time", flush=True)
            return
        if changed := checkout.changed_since(job.commit):
            print(f"== {item.name}: {outcome}, but not recorded, because {changed[0]} changed during the run")
            self.stop()
            return
        print(f"== {item.name}: {outcome} after {seconds} s", flush=True)

        code, finished = checkout.product_code(job.commit), f"{datetime.now(UTC):%FT%TZ}"
        run = Run(outcome, code, job.commit, finished, seconds, item.cluster, beside=" ".join(job.beside))
        reasons = Counter(job.process.skipped_tests())
        run.skipped = "; ".join(f"{count} ({reason})" for reason, count in reasons.most_common())
        results = read_results()
        results.add(item.name, run)
        write_results(results)
        page.publish()
        self.outcomes.setdefault(item.name, outcome)
        if run.failed:
            tail = job.process.log.read_text(errors="replace").splitlines()[-_TAIL_LINES:]
            print(*tail, f"== {item.name}: the full output is in {job.process.log}", sep="\n", flush=True)
            if job.beside:
                print(f"== {item.name} ran beside another item, so it is repeated alone at the end", flush=True)
                self._queue.append(_alone(item))

    def _release(self, lab: Lab) -> None:
        job = self._jobs[lab]
        # The next item may not use this lab, and so would not remove a cluster that is still running there.
        if lab is Lab.SECOND or (job.process.killed and job.item.nodes):
            lab.remove_cluster()
        del self._jobs[lab]

    def _interrupt(self) -> None:
        """Let the running items clean up. A second Ctrl-C kills them."""
        try:
            for job in self._jobs.values():
                job.process.interrupt()
            while None in [job.process.poll() for job in self._jobs.values()]:
                time.sleep(_POLL_SECONDS)
        finally:
            for job in self._jobs.values():
                job.process.kill()
            for lab in list(self._jobs):
                self._release(lab)


def run_items(items: list[Item], budget: float) -> dict[str, Outcome]:
    """Run the items that fit into `budget` seconds. Returns the first outcome that was recorded for each."""
    results, code = read_results(), checkout.product_code("HEAD")
    runner = _Runner([_alone(item) if results.failed_beside_another(item, code) else item for item in items], budget)
    signal.signal(signal.SIGUSR1, runner.stop)
    print(f"== to stop after the running items, run: kill -USR1 {os.getpid()}", flush=True)
    runner.run()
    return runner.outcomes
