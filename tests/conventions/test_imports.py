"""Test files and conftest.py files are not libraries."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
_MODULE = r"(?:conftest|test_\w+)\b"
_IMPORT = re.compile(
    rf"^ *(?:(?:from|import) (?:tests[\w.]*)?\.+{_MODULE}|from (?:tests[\w.]*|\.+) import (?:\w+, )*{_MODULE}).*",
    re.MULTILINE,
)


def test_nothing_imports_from_a_test_file_or_a_conftest():
    found = [
        f"{path.relative_to(ROOT)}: {line.strip()}"
        for directory in ("tests", "bench", "tools")
        for path in sorted((ROOT / directory).rglob("*.py"))
        for line in _IMPORT.findall(path.read_text())
    ]
    assert not found, "Move what is shared to tests/support/, and import it from there:\n" + "\n".join(found)


@pytest.mark.parametrize(
    ("line", "refused"),
    [
        ("from tests.engine.conftest import Operator", True),
        ("from tests.engine.test_drains import small", True),
        ("from tests.node import systems, test_facts", True),
        ("    from .conftest import Sshd", True),
        ("import tests.conftest", True),
        ("from tests.support.operator import Operator", False),
        ("from tests.lab import cache", False),
    ],
)
def test_which_imports_are_refused(line, refused):
    assert bool(_IMPORT.match(line)) == refused
