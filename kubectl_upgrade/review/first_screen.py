"""The first screen of a plan's review. Text, Markdown and JSON all render the same `Review`."""

from collections import Counter
from dataclasses import dataclass
from datetime import UTC, datetime

from kubectl_upgrade.checks.grouping import FindingText, with_their_nodes
from kubectl_upgrade.planfile.edits.detect import Edits, find_edits
from kubectl_upgrade.planfile.plan import Plan, PreflightEntry, digest
from kubectl_upgrade.planfile.summary.overview import overview, title
from kubectl_upgrade.review.departures import Departure, departures
from kubectl_upgrade.review.estimate import estimate
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.outdated_findings import missing_step
from kubectl_upgrade.text.formatting import several, some_of

DEPARTURES = "Differences from the default plan"
FINDINGS = "Findings of the checks"
# result of a check → its name in the summary, the worst first
_RESULTS = {
    "blocker": "blocker",
    "warn": "WARN finding",
    "unknown": "unknown result",
    "waived": "waived finding",
    "info": "note",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Review:
    """What a reviewer has to know before approving a plan, most important first."""

    title: str
    warnings: tuple[PlanWarning, ...]
    summary: dict[str, str]
    """label → text"""
    departures: tuple[Departure, ...]
    findings: list[tuple[FindingText, list[str]]]
    digest: str

    @property
    def refused(self) -> bool:
        """Does the file alone show that `apply` refuses the plan?"""
        return any(warning.refused for warning in self.warnings)


def review(plan: Plan, file: bytes = b"") -> Review:
    """Review a valid plan. `file`: the bytes that it was read from."""
    all_findings, edited, today = findings(plan), find_edits(plan, file), datetime.now(UTC).date()
    rows = overview(plan, today)
    summary = {
        "Nodes": rows.pop("Nodes"),
        **({"Duration": estimate(plan).line} if plan.hops else {}),
        **rows,
        "Checks": _check_counts(all_findings, edited),
        "Edited": _edits(edited),
    }
    return Review(
        title=title(plan),
        warnings=warnings_of(plan, file, today),
        summary=summary,
        departures=departures(plan),
        findings=all_findings,
        digest=digest(plan),
    )


def _check_counts(all_findings: list[tuple[FindingText, list[str]]], edited: Edits | None) -> str:
    counts = Counter(finding.result for finding, _ in all_findings)
    counted = ", ".join(several(counts[result], name) for result, name in _RESULTS.items() if counts[result])
    if edited and any(edit.part == "preflight" for edit in edited.parts):
        counted = f"unknown, because the findings were edited ({counted or 'none'} left)"
    return f"{counted or 'all passed'}; apply runs all checks again"


def _edits(edits: Edits | None) -> str:
    if edits is None:
        return "unknown: the file's checksums are missing or unreadable"
    parts = edits.parts
    return f"yes: {some_of([*map(str, parts)], 20)}" if parts else "no, according to the checksums in the file"


def findings(plan: Plan) -> list[tuple[FindingText, list[str]]]:
    """The findings in the plan's `preflight`, the worst first, without passed checks."""
    entries = (entry for result in _RESULTS for entry in plan.preflight if entry.result == result)
    return with_their_nodes((_finding_text(plan, entry), entry.node) for entry in entries)


def _finding_text(plan: Plan, entry: PreflightEntry) -> FindingText:
    step = missing_step(plan, entry)
    fix = f"outdated: this finding relies on the step {step}, which the plan does not have" if step else entry.fix
    return FindingText(entry.result, entry.check, entry.message, fix, entry.diff)
