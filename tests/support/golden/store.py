"""The golden file of `DIR/test_x.py` is `DIR/golden/test_x.txt`.

Each entry is a line with the test's name, followed by the indented text. A test with several entries repeats its name.
Tests are sorted by name, so that git can merge changes to different tests.
"""

import fcntl
import re
from collections.abc import Mapping
from pathlib import Path
from textwrap import indent

_INDENT = "    "
_ENTRY = re.compile(rf"^(\S.*)\n((?:{_INDENT}.*\n|\n)*)", re.MULTILINE)


def path_of(test_file: Path) -> Path:
    return test_file.parent / "golden" / f"{test_file.stem}.txt"


def read(test_file: Path) -> dict[str, list[str]]:
    """The entries of each test."""
    path = path_of(test_file)
    entries: dict[str, list[str]] = {}
    for test, block in _ENTRY.findall(path.read_text("utf-8") + "\n" if path.exists() else ""):
        entries.setdefault(test, []).append("\n".join(line[len(_INDENT) :] for line in block.split("\n")).rstrip())
    return entries


def update(test_file: Path, changes: Mapping[str, list[str]]) -> None:
    """Replace the entries of these tests. Several xdist workers may do so at the same time."""
    path = path_of(test_file)
    with test_file.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        entries = read(test_file) | dict(changes)
        blocks = [f"{test}\n{indent(text, _INDENT)}\n" for test in sorted(entries) for text in entries[test]]
        if not blocks:
            path.unlink(missing_ok=True)
            return
        path.parent.mkdir(exist_ok=True)
        # Readers take no lock.
        temporary = path.with_suffix(".new")
        temporary.write_text("\n".join(blocks), "utf-8")
        temporary.replace(path)
