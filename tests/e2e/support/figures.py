"""Figures measured by the tests, printed at the end."""

import sys

from bench.figures import Figure
from tests.lab.probe import Report

PRINTED: list[str] = []


def figure(name: str, value: float, unit: str, goal: str) -> None:
    """Add a figure, as a line of JSON."""
    PRINTED.append(Figure(name, value, unit, goal).line())


def assert_available(name: str, measured: Report) -> None:
    """With three control plane nodes, at most 1% of the requests may fail. Also adds their figures."""
    figure(f"{name}-{measured.kind}s-failed", measured.failures, f"of {measured.requests}", "at most 1%")
    figure(f"{name}-{measured.kind}s-longest-gap", measured.longest_gap, "s", "reported")
    assert measured.requests > 100
    assert measured.failures <= measured.requests / 100, measured.line()


def show(text):
    """Print a result that is not a figure."""
    sys.stdout.write(f"result: {text}\n")
