"""Runs the scenarios in tests/e2e that have waited longest, or the named ones, and records their results.

A scenario is a test file. Each runs in its own pytest process, so that its cluster is deleted before the next starts.
"""
# ruff: noqa: S603, S607, T201 - runs git and pytest, and reports its progress

from __future__ import annotations

import argparse
import math
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal, TypedDict
from xml.etree import ElementTree as ET

import yaml

DIRECTORY = Path("tests/e2e")
RESULTS = DIRECTORY / "results.yaml"
HEADER = """\
# Written by `make scenarios`: the last passing run of each scenario, and its latest run if that did not pass.
# A scenario that is not listed has no recorded run.
"""
TEARDOWN_SECONDS = 300


class Run(TypedDict):
    """One run of a scenario."""

    commit: str
    finished: str
    seconds: int


Outcome = Literal["passed", "failed", "skipped", "timed-out"]
Results = dict[str, dict[Outcome, Run]]


def read_results() -> Results:
    """The recorded runs of the scenarios that still exist."""
    results = yaml.safe_load(RESULTS.read_text()) or {}
    return {name: runs for name, runs in results.items() if (DIRECTORY / name).exists()}


def record(name: str, outcome: Outcome, run: Run) -> None:
    """Save a run. Only a passing run replaces the last passing one."""
    results = read_results()
    results[name] = {key: kept for key, kept in results.get(name, {}).items() if key == "passed"} | {outcome: run}
    RESULTS.write_text(HEADER + yaml.safe_dump(results, default_flow_style=None, width=120))


def longest_waiting_first(names: Iterable[str], results: Results) -> list[str]:
    """Sort by the latest run of any outcome, so that broken scenarios cannot use up every budget."""
    latest = {name: max(run["finished"] for run in runs.values()) for name, runs in results.items()}
    return sorted(names, key=lambda name: (latest.get(name, ""), name))


def clean_commit() -> str | None:
    """The commit that is checked out, or None if any file other than the results differs from it."""
    if subprocess.check_output(["git", "status", "--porcelain", "--", ".", f":!{RESULTS}"]):
        return None
    return subprocess.check_output(["git", "rev-parse", "--short=12", "HEAD"], text=True).strip()


def run_pytest(name: str, seconds: float) -> Outcome:
    """Run a scenario, and interrupt it after `seconds`. It counts as skipped if all of its tests were."""
    # Inherited options could select only some of the tests.
    environment = os.environ | {"PYTEST_ADDOPTS": ""}
    with tempfile.NamedTemporaryFile(suffix=".xml") as report:
        command = [sys.executable, "-m", "pytest", "-vv", "-s", f"--junit-xml={report.name}", str(DIRECTORY / name)]
        process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, start_new_session=True)
        try:
            if process.wait(seconds) != 0:
                return "failed"
        except subprocess.TimeoutExpired:
            return "timed-out"
        finally:
            _stop(process)
        tests = ET.parse(report.name).iter("testcase")  # noqa: S314 - written by pytest
        return "passed" if any(test.find("skipped") is None for test in tests) else "skipped"


def _stop(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is not None:
        return
    print(f"\n== interrupting pytest, which has {TEARDOWN_SECONDS} s to delete its cluster", flush=True)
    os.killpg(process.pid, signal.SIGINT)
    try:
        with suppress(subprocess.TimeoutExpired):
            process.wait(TEARDOWN_SECONDS)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def run_scenarios(names: list[str], budget: float) -> dict[str, Outcome]:
    """Run the scenarios that fit into `budget` seconds, in order. Returns the outcomes of those that have one."""
    outcomes: dict[str, Outcome] = {}
    for name in names:
        last_pass = read_results().get(name, {}).get("passed")
        if budget <= (last_pass["seconds"] if last_pass else 0):
            continue
        commit, started = clean_commit(), time.monotonic()
        print(f"== {name} at {commit or 'uncommitted changes, so its result will not be recorded'}", flush=True)
        outcome = run_pytest(name, budget)
        if outcome == "timed-out" and outcomes:
            break  # It had only a part of the budget, so it keeps its place in the queue.
        seconds = math.ceil(time.monotonic() - started)
        budget -= seconds
        outcomes[name] = outcome
        print(f"== {name}: {outcome} after {seconds} s", flush=True)
        if commit and commit == clean_commit():
            record(name, outcome, Run(commit=commit, finished=f"{datetime.now(UTC):%FT%TZ}", seconds=seconds))
        else:
            print("== not recorded: the checkout has uncommitted changes, or changed during the run", flush=True)
    return outcomes


def main() -> int:
    """Returns 1 if nothing ran, if a scenario did not pass, or if there was no time for a named one."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scenario", nargs="*", help="such as rollback, test_rollback.py or its path")
    parser.add_argument("--minutes", type=float, help="the time budget; required unless scenarios are named")
    arguments = parser.parse_args()
    existing = {file.name for file in DIRECTORY.glob("test_*.py")}
    named = [f"test_{Path(word).name.removeprefix('test_').removesuffix('.py')}.py" for word in arguments.scenario]
    if unknown := set(named) - existing:
        parser.error(f"{DIRECTORY} has no {', '.join(sorted(unknown))}")
    if not named and arguments.minutes is None:
        parser.error("name the scenarios to run, or set a time budget with --minutes")

    names = [*dict.fromkeys(named)] or longest_waiting_first(existing, read_results())
    outcomes = run_scenarios(names, math.inf if arguments.minutes is None else arguments.minutes * 60)
    for name, outcome in outcomes.items():
        print(f"{outcome:10}{name}")
    if waiting := [name for name in names if name not in outcomes]:
        print(f"did not fit into the budget: {' '.join(waiting)}")
    return 0 if set(outcomes.values()) == {"passed"} and not (named and waiting) else 1


if __name__ == "__main__":
    # A shell's background jobs ignore SIGINT, which pytest must not inherit.
    for _signal in (signal.SIGINT, signal.SIGTERM):
        signal.signal(_signal, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
