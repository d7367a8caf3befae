"""Golden files, tried on a small test file in a pytest of its own."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.golden import store
from tests.support.golden.text import normalize, render

TESTS = Path(__file__).parents[1]
SAMPLE = """
import pytest
from tests.support import golden

def helper():
    golden.check_lines("cp1 is up\\nw1 is up", "w1")

def test_one():
    golden.check("cp1 is down", "cp1")
    golden.check(["second"])

def test_two():
    with golden.raises(ValueError):
        raise ValueError("no such node")

@pytest.mark.parametrize("case", ["a", "b"])
def test_three(case):
    helper()

def test_without_entries():
    pass
"""


@pytest.fixture
def run(pytester):
    def run(source, *arguments):
        pytester.makepyfile(test_sample=source)
        plugins = ("-p", "tests.support.golden.plugin", "--disable-plugin-autoload", "--assert=plain")
        passed, _, failed = pytester.inline_run(*plugins, *arguments).listoutcomes()
        return len(passed), [report.head_line or report.nodeid.partition("::")[2] for report in failed]

    assert run(SAMPLE, "--update-golden") == (4, [])
    return run


def test_recorded_entries_pass(run, pytester):
    assert run(SAMPLE) == (5, [])
    assert store.read(pytester.path / "test_sample.py") == {
        "test_one": ["cp1 is down", "- second"],
        "test_three[a]": ["w1 is up"],
        "test_three[b]": ["w1 is up"],
        "test_two": ["no such node"],
    }


@pytest.mark.parametrize(
    ("old", "new", "failed"),
    [
        ("is down", "is unreachable", ["test_one"]),
        ("no such node", "another error", ["test_two"]),
        ("cp1 is up", "cp1 is ready", []),
        ('golden.check(["second"])', "", ["test_one"]),
        ("    pass", "    golden.check('')", ["test_without_entries"]),
        ('["a", "b"]', '["a"]', ["stale_golden_entries"]),
        ("def test_two", "def _two", ["stale_golden_entries"]),
    ],
)
def test_a_change_fails_until_the_file_is_updated(run, old, new, failed):
    changed = SAMPLE.replace(old, new)
    assert run(changed)[1] == failed
    assert run(changed, "--update-golden")[1] == []
    assert run(changed)[1] == []


@pytest.mark.parametrize(("old", "new"), [("cp1 is down", "cp2 is down"), ("w1 is up", "w2 is up")])
def test_an_update_cannot_accept_another_name(run, old, new):
    assert run(SAMPLE.replace(old, new), "--update-golden")[1]
    assert run(SAMPLE) == (5, [])


def test_running_some_tests_keeps_the_entries_of_the_others(run):
    assert run(SAMPLE, "--update-golden", "test_sample.py::test_one") == (1, [])
    assert run(SAMPLE, "-k", "two") == (1, [])
    assert run(SAMPLE) == (5, [])


def test_concurrent_updates_lose_nothing(tmp_path):
    test_file = tmp_path / "test_sample.py"
    test_file.touch()
    entries = {f"test_{number}": ["", f"\n  {number}\n\ntest_x"] for number in range(40)}
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda test: store.update(test_file, {test: entries[test]}), entries))
    assert store.read(test_file) == entries


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("run 0123abcd, sha256:" + "5e" * 32, "run <id>, sha256:<id>"),
        ("shop/web-1b0bb9e04-b8213f, md-0", "shop/web-<id>-<id>, md-0"),
        ("2026-12-26T10:00:01Z", "<date>T<time>Z"),
        ("1.5 s, 2 min 3 s, 1h30m", "<duration>, <duration>, 1h30m"),
        ("127.0.0.1:40123 127.0.0.1:6443", "127.0.0.1:<port> 127.0.0.1:6443"),
        (f"{TESTS}/data", "<repository>/tests/data"),
        ("v1.35.4 k8s 22:00 ä", "v1.35.4 k8s 22:00 ä"),
        ("\x1b[31m\r \n", "\\x1b[31m\\r"),
    ],
)
def test_volatile_parts_are_replaced(text, expected):
    assert normalize(text) == expected


def test_temporary_directories_are_replaced(tmp_path):
    assert normalize(f"{tmp_path}/plan.yaml") == "<tmp>/plan.yaml"


def test_nested_values_are_indented():
    @dataclass
    class Problem:
        node: str
        lines: tuple[str, ...]

    assert render([Problem("cp1", ("a", "b")), set()]) == "- node: cp1\n  lines: \n    - a\n    - b\n- []"


def test_every_golden_file_has_a_test_file():
    orphans = [path for path in TESTS.glob("*/golden/*.txt") if not (path.parents[1] / f"{path.stem}.py").exists()]
    assert not orphans, "Delete these files, or move them along with their test files."
