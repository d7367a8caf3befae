"""docs/internals/testing.md describes every directory of tests."""

import re
from pathlib import Path

TESTS = Path(__file__).parents[1]


def has_sources(directory):
    """Git leaves a renamed directory behind if it contains bytecode."""
    return any(path.is_file() and "__pycache__" not in path.parts for path in directory.rglob("*"))


def test_the_map_has_one_row_for_each_directory():
    rows = re.findall(r"^\| `(\w+)/` \|", (TESTS / "README.md").read_text(), re.MULTILINE)
    directories = [path.name for path in TESTS.glob("[a-z]*") if path.is_dir() and has_sources(path)]
    assert sorted(rows) == sorted(directories), "Update the tables in docs/internals/testing.md."
