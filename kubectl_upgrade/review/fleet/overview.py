"""The first screen of a directory's review: each warning and finding once, with the clusters that have it."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from kubectl_upgrade.review.first_screen import Review
from kubectl_upgrade.review.plan_warnings.base import KINDS
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

_NAMED = 100
# blockers and waived findings have their own warnings, and notes can wait for the review of their group
_RESULTS = ("warn", "unknown")


class Shared(NamedTuple):
    """A warning or a finding, and the contexts of the plans that have it."""

    name: str
    text: str
    contexts: list[str]

    def where(self, plans: int) -> str:
        """`eu-1, eu-2`, or `all 12 clusters`."""
        everywhere = len(self.contexts) == plans > 1
        return f"all {several(plans, 'cluster')}" if everywhere else some_of(self.contexts, _NAMED)


def shared_warnings(groups: Iterable[tuple[Review, Sequence[str]]]) -> list[Shared]:
    """The warnings of all groups, the most serious first. Each group comes with its contexts."""
    by_warning: dict[tuple[int, str, str], set[str]] = {}
    for review, contexts in groups:
        for warning in review.warnings:
            by_warning.setdefault((KINDS.index(warning.kind), warning.name, warning.text), set()).update(contexts)
    return _in_order(by_warning)


def shared_findings(groups: Iterable[tuple[Review, Sequence[str]]]) -> list[Shared]:
    """The checks that warn or could not be completed. `text` is their result."""
    by_finding: dict[tuple[int, str, str], set[str]] = {}
    for review, contexts in groups:
        for finding, _ in review.findings:
            if finding.result in _RESULTS:
                key = (_RESULTS.index(finding.result), finding.check, finding.result)
                by_finding.setdefault(key, set()).update(contexts)
    return _in_order(by_finding)


def _in_order(contexts: dict[tuple[int, str, str], set[str]]) -> list[Shared]:
    return [Shared(key[1], key[2], sorted(contexts[key], key=natural_sort_key)) for key in sorted(contexts)]
