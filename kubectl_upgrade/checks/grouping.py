"""Groups the findings that several nodes share, so that each is printed and counted once."""

import re
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from kubectl_upgrade.checks import CheckResult


class FindingText(NamedTuple):
    """A finding without its node, so that equal findings can be grouped."""

    result: str
    check: str
    message: str
    fix: str
    diff: tuple[str, ...]


def grouped_results(check_results: Iterable[CheckResult]) -> list[tuple[FindingText, list[str]]]:
    """Each finding of these results once, with its nodes."""
    findings = ((result.result, result.check, result.finding) for result in check_results if result.finding is not None)
    return with_their_nodes(
        (FindingText(result, check, f.message, f.fix, f.diff), f.node) for result, check, f in findings
    )


def with_their_nodes(node_findings: Iterable[tuple[FindingText, str | None]]) -> list[tuple[FindingText, list[str]]]:
    """Each finding once, with its nodes. A finding about the whole cluster has none.

    Texts that differ only in the name of their node count as equal. That name is then replaced by `NODE`.
    """
    once: dict[FindingText, dict[str, FindingText]] = {}
    node_findings = list(node_findings)
    counts = Counter(finding for finding, _ in node_findings)
    for finding, node in node_findings:
        alike = (
            finding
            # a text that several nodes share may name one of them
            if node is None or counts[finding] > 1
            else finding._replace(message=of_any_node(finding.message, node), fix=of_any_node(finding.fix, node))
        )
        once.setdefault(alike, {})[node or ""] = finding
    return [
        (alike if len(same) > 1 else next(iter(same.values())), [node for node in same if node])
        for alike, same in once.items()
    ]


def of_any_node(text: str, node: str) -> str:
    """The text with `NODE` in place of the node's name."""
    return re.sub(rf"(?<![\w.-]){re.escape(node)}(?![\w-]|\.\w)", "NODE", text) if node in text else text
