"""Prints the findings of checks, each with its fix below it. Equal findings of several nodes are merged."""

import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, TextIO

from kubectl_upgrade.cli.terminal.output import for_display
from kubectl_upgrade.cli.terminal.wrapping import wrap_text
from kubectl_upgrade.text.formatting import several, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.checks import CheckResult
    from kubectl_upgrade.checks.grouping import FindingText

# result → its mark in the output and the mark's colour (ECMA-48), the worst first
MARKS = {
    "blocker": ("BLOCKS", "1;31"),
    "warn": ("WARN", "33"),
    "unknown": ("?", "35"),
    "waived": ("waived", ""),
    "info": ("info", ""),
    "pass": ("ok", "32"),
}
_INDENT = max(len(mark) for mark, _ in MARKS.values()) + 2


def print_check_results(check_results: Sequence[CheckResult], stream: TextIO | None = None) -> None:
    """Print the findings, and count the checks that passed. The stream is stderr if none is given."""
    from kubectl_upgrade.checks.grouping import grouped_results

    grouped = grouped_results(check_results)
    passed = sum(result.result == "pass" for result in check_results)
    stream = stream or sys.stderr
    # a terminal shows the end of the output; a file or a pager shows its beginning
    for line in finding_lines(grouped, several(passed, "check") if passed else "", stream, worst_last=stream.isatty()):
        print(line, file=stream)
    stream.flush()


def count_blockers(check_results: Sequence[CheckResult]) -> int:
    """Count the blockers as they are printed: a finding that several nodes share counts once."""
    from kubectl_upgrade.checks.grouping import grouped_results

    return sum(finding.result == "blocker" for finding, _ in grouped_results(check_results))


def result_data(check_result: CheckResult) -> dict[str, Any]:
    """One result as data; it always has every key. `node` is null if the finding is about the whole cluster."""
    finding = check_result.finding
    return {
        "check": check_result.check,
        "result": check_result.result,
        "node": finding.node if finding else None,
        "message": finding.message if finding else "",
        "fix": finding.fix if finding else "",
        "diff": list(finding.diff) if finding else [],
    }


def finding_lines(
    findings: Iterable[tuple[FindingText, list[str]]], passed: str, stream: TextIO, *, worst_last: bool
) -> Iterator[str]:
    """Format the findings for this stream. `passed` is the text of the `ok` row; if empty, there is no such row."""
    rows: list[tuple[str, str, str, tuple[str, ...]]] = [("pass", passed, "", ())] if passed else []
    rows += [(finding.result, _text(finding, nodes), finding.fix, finding.diff) for finding, nodes in _joined(findings)]
    order = list(MARKS)
    for result, text, fix, diff in sorted(rows, key=lambda row: order.index(row[0]), reverse=worst_last):
        yield from _row(result, for_display(text), stream)
        if fix:
            yield from wrap_text(f"{' ' * _INDENT}-> ", for_display(fix), stream)
        yield from (f"{' ' * _INDENT}  {for_display(line)}" for line in diff)


def _joined(findings: Iterable[tuple[FindingText, list[str]]]) -> Iterator[tuple[FindingText, list[str]]]:
    """Yield the findings with their nodes, and merge the `unknown` results that have the same cause.

    An unreachable node makes most checks `unknown`. They share one line, which lists their names. If a finding of
    another check already states the cause, that line only says `not checked, see CHECK`.
    """
    unknown: dict[tuple[str, ...], list[FindingText]] = {}
    known: list[tuple[FindingText, list[str]]] = []
    for finding, nodes in findings:
        if finding.result == "unknown":
            unknown.setdefault((finding.message, *nodes), []).append(finding)
        else:
            known.append((finding, nodes))
    yield from known
    lines: dict[FindingText, list[str]] = {}
    for (message, *nodes), same in unknown.items():
        # the message is like `could not read the node's facts: CAUSE`
        cause = message.partition(": ")[2]
        causes = (
            finding.check for finding, on in known if cause and cause in finding.message and set(nodes) <= set(on)
        )
        first = next((same[0]._replace(message=f"not checked, see {check}", fix="") for check in causes), same[0])
        lines.setdefault(first._replace(check=some_of([finding.check for finding in same])), []).extend(nodes)
    yield from lines.items()


def _text(finding: FindingText, nodes: Sequence[str]) -> str:
    where = f"{'on ' if len(nodes) > 1 else ''}{some_of(nodes)}: " if nodes else ""
    return f"{finding.check}: {where}{finding.message}"


def _row(result: str, text: str, stream: TextIO) -> list[str]:
    mark, colour = MARKS[result]
    first, *others = wrap_text(f"{mark:>{_INDENT - 2}}  ", text, stream)
    if colour and stream.isatty() and "NO_COLOR" not in os.environ and os.environ.get("TERM") != "dumb":
        first = f"\x1b[{colour}m{first[: _INDENT - 2]}\x1b[0m{first[_INDENT - 2 :]}"
    return [first, *others]
