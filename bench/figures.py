"""Measures commands and functions, and prints the results as JSON lines."""

import json
import os
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any, NamedTuple

ROUNDS = 5
MIB = 2**20
_MEASURE = Path(__file__).with_name("measure.py")


class Figure(NamedTuple):
    """A measured value and its goal."""

    name: str
    value: float
    unit: str
    goal: str

    def line(self) -> str:
        """The figure as JSON."""
        return json.dumps({**self._asdict(), "value": round(self.value, 3)})


def print_figure(name: str, value: float, unit: str, goal: str) -> None:
    """Print a figure as a line of JSON."""
    sys.stdout.write(Figure(name, value, unit, goal).line() + "\n")
    sys.stdout.flush()


def log(text: str) -> None:
    """Print progress to stderr."""
    print_error(f"bench: {text}")


def print_error(text: str) -> None:
    """Print a line to stderr."""
    sys.stderr.write(f"{text}\n")
    sys.stderr.flush()


def exit_on_sigterm() -> None:
    """Turn SIGTERM into SystemExit, so that `finally` blocks stop the child processes."""
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))


def median_seconds(*functions: Callable[[], Any], rounds: int = ROUNDS) -> list[float]:
    """Time functions and return the median of each. Calls are interleaved, so other load affects all equally."""
    seconds: list[list[float]] = [[] for _ in functions]
    for _ in range(rounds):
        for function, taken in zip(functions, seconds, strict=True):
            began = time.perf_counter()
            function()
            taken.append(time.perf_counter() - began)
    return list(map(statistics.median, seconds))


@dataclass(frozen=True)
class Usage:
    """Time and memory that a process used, including the children that it waited for."""

    seconds: float
    cpu_seconds: float
    mib: float
    """peak memory"""


def run_measured(
    argv: Sequence[str | Path],
    out: Path | None = None,
    env: Mapping[str, str] | None = None,
    stderr: int | None = None,
    exit_code: int = 0,
) -> Usage:
    """Run a command, with stdout in the file `out`. Raises CalledProcessError on an unexpected exit code."""
    words = [str(word) for word in argv]
    with open(out or os.devnull, "wb") as stdout, TemporaryFile() as report:  # noqa: PTH123 - a path or the null device
        subprocess.run(
            [sys.executable, "-I", "-S", _MEASURE, str(report.fileno()), *words],
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            env={**os.environ, **(env or {})},
            pass_fds=[report.fileno()],
            check=True,
        )
        report.seek(0)
        code, seconds, cpu_seconds, kib = report.read().split()
    if int(code) != exit_code:
        raise subprocess.CalledProcessError(int(code), words)
    return Usage(float(seconds), float(cpu_seconds), int(kib) * 1024 / MIB)
