"""The warnings of a plan's review, for which `validate --strict` fails. They depend only on the file and the date."""

from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.planfile.edits.detect import find_edits
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.edits import edit_warnings
from kubectl_upgrade.review.plan_warnings.outdated_findings import outdated_findings
from kubectl_upgrade.review.plan_warnings.refusals import refusals
from kubectl_upgrade.review.plan_warnings.risks import risks, waivers
from kubectl_upgrade.review.plan_warnings.safeguards import missing_safeguards


def warnings_of(plan: Plan, file: bytes, today: date) -> tuple[PlanWarning, ...]:
    """All warnings of a valid plan, the most serious first. `file`: the bytes that it was read from."""
    unique: dict[tuple[str, str], PlanWarning] = {}
    for warning in _all(plan, file, today):
        unique.setdefault((warning.name, warning.text), warning)
    return tuple(unique.values())


def _all(plan: Plan, file: bytes, today: date) -> Iterator[PlanWarning]:
    edits = find_edits(plan, file)
    waivers_edited = edits is None or any(edit.part == "waivers" for edit in edits.parts)
    yield from refusals(plan, today, waivers_edited=waivers_edited)
    warnings = [*risks(plan), *outdated_findings(plan), *missing_safeguards(plan)]
    yield from warnings
    yield from edit_warnings(plan, edits, reported={warning.name for warning in warnings})
    yield from waivers(plan, today)
