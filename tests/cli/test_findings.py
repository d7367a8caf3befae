"""Findings as people see them: equal ones in one line, the worst where it is seen without scrolling."""

import io

import pytest

from kubectl_upgrade.checks import CheckResult, Result
from kubectl_upgrade.checks.base import Finding, Level
from kubectl_upgrade.cli.terminal.findings import print_check_results
from tests.support import golden
from tests.support.terminal import Terminal


def found(check: str, message: str, node: str = "", fix: str = "", result: Result = "warn") -> CheckResult:
    return CheckResult(check, result, Finding(Level.WARN, message, node, fix))


RESULTS = [
    CheckResult("nodes-ready", "pass"),
    *(found("swap", "swaps", f"w{number}", "swapoff -a") for number in range(1, 9)),
    found("nodes-reachable", "refused", "cp1", result="blocker"),
    CheckResult("quorum", "pass"),
    *(
        found(check, "could not read the node's facts: refused", "cp1", result="unknown")
        for check in ("etcd-quota", "clock-skew")
    ),
]
BLOCKS = "BLOCKS  nodes-reachable: cp1: refused"
UNKNOWN = "     ?  etcd-quota, clock-skew: cp1: not checked, see nodes-reachable"
WARNS = "  WARN  swap: on w1, w2, w3, w4, w5, w6 and 2 more: swaps"
FIX = "        -> swapoff -a"
PASSED = "    ok  2 checks"


def test_equal_findings_share_a_line_and_the_worst_comes_first_in_a_file() -> None:
    file = io.StringIO()
    print_check_results(RESULTS, file)
    assert file.getvalue().splitlines() == [BLOCKS, WARNS, FIX, UNKNOWN, PASSED]


def test_a_cause_that_no_other_finding_names_is_printed() -> None:
    file = io.StringIO()
    print_check_results(RESULTS[-2:], file)
    golden.check(file.getvalue(), "cp1")


def test_findings_that_differ_only_in_their_node_are_equal() -> None:
    file = io.StringIO()
    print_check_results(
        [found("kubelet-steady", f"{node} is down", node, f"on {node}: look") for node in ("a", "b.c")], file
    )
    print_check_results([found("kubelet-steady", "a is down", "a", "on a: look at a.log")], file)
    golden.check(file.getvalue().splitlines(), "WARN", "kubelet-steady", "b.c")


def test_the_worst_comes_last_on_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setenv("COLUMNS", "200")
    terminal = Terminal()
    print_check_results(RESULTS, terminal)
    assert terminal.getvalue().splitlines() == [PASSED, UNKNOWN, WARNS, FIX, BLOCKS]


def test_a_narrow_terminal_breaks_lines_between_words(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "60")
    terminal = Terminal()
    print_check_results([found("kernel", "is old " * 20, "w1", result="blocker")], terminal)
    first, *others = terminal.getvalue().splitlines()
    assert first.startswith("\x1b[1;31mBLOCKS\x1b[0m  kernel: w1: is old")
    assert others
    assert all(line.startswith((" " * 8 + "is old", " " * 8 + "old")) for line in others)
    assert max(map(len, others)) <= 60


def test_findings_cannot_steer_the_terminal() -> None:
    terminal = Terminal()
    print_check_results([found("webhooks", "\x1b[2Jgone")], terminal)
    assert "\x1b[2J" not in terminal.getvalue()
