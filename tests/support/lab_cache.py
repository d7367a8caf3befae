"""Finds the real binaries and packages that `make lab-cache` has built."""

from pathlib import Path

import pytest

from tests.lab.place import Place


def cached_files(pattern: str) -> list[Path]:
    """The matching files in the lab's cache, sorted by path.

    If there is none, the test fails. A skip would let CI and the proof pass without testing the real component.
    """
    cache = Place.default().cache
    found = sorted(cache.glob(pattern))
    if not found:
        pytest.fail(f"This test needs {cache / pattern}. To build it, run: make packages lab-cache", pytrace=False)
    return found
