"""Tests select stages by name. A position changes whenever plans get another stage."""

import re
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
_INDEXED = r"(?:\.stages\]?|stage(?:s|_names)\([^()]*\))\[:?-?\d"
_UNPACKED = r"^\s*\*?\w+, [\w*, ]+ = \S+\.stages$"
_BY_POSITION = re.compile(f"{_INDEXED}|{_UNPACKED}")


def test_no_test_selects_a_stage_by_position():
    files = (file for file in TESTS.rglob("*.py") if file != Path(__file__) and TESTS / "data" not in file.parents)
    found = [
        f"{file.relative_to(TESTS)}:{number}"
        for file in files
        for number, line in enumerate(file.read_text().splitlines(), start=1)
        if "stage" in line and "$.hops" not in line and _BY_POSITION.search(line)
    ]
    assert found == [], "Use tests/support/stages.py."


@pytest.mark.parametrize(
    ("line", "by_position"),
    [
        ("workers = hop.stages[-2]", True),
        ("hop.stages[:2]", True),
        ("stage_names(hop)[0]", True),
        ("    *others, workers, _ = hop.stages", True),
        ("hop.stages[::-1]", False),
        ('stage_named(plan.hops[0], "workers")', False),
    ],
)
def test_which_lines_select_by_position(line, by_position):
    assert bool(_BY_POSITION.search(line)) == by_position
