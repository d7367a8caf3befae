"""The warnings about edits that were made to a plan file after `plan` wrote it.

Edits are found through the comments at the end of the file, which hold checksums and a copy of the generated plan.
"""

from collections.abc import Collection, Iterator

from kubectl_upgrade.planfile.edits.detect import Edit, Edits
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.edited_choices import edited_choices
from kubectl_upgrade.review.plan_warnings.edited_facts import edited_facts
from kubectl_upgrade.review.plan_warnings.omissions import omissions

# madeBy has no effect, and a new waiver is a warning anyway
_NO_WARNING = {Edit("madeBy", "changed"), Edit("waivers", "added")}


def edit_warnings(plan: Plan, edits: Edits | None, reported: Collection[str]) -> Iterator[PlanWarning]:
    """Yield the warnings for these edits. `edits` is None if the file's checksums are missing or unreadable.

    `reported` has the names of the plan's other warnings, which are not repeated.
    """
    if edits is None:
        text = "The file's checksums are missing or unreadable, so deleted nodes, findings and hooks go unnoticed"
        yield PlanWarning("no-checksums", text)
    elif edits.original is None:
        yield from _without_original([edit for edit in edits.parts if edit not in _NO_WARNING])
    elif edits.parts:
        yield from edited_facts(plan, edits.original, edits.parts)
        omitted = list(omissions(plan, edits.original.plan, reported))
        yield from omitted
        yield from edited_choices(plan, edits.original.plan, {*reported, *(warning.name for warning in omitted)})


def _without_original(parts: list[Edit]) -> Iterator[PlanWarning]:
    """Yield the warnings for a file whose checksums show edits, but which has no copy of the generated plan.

    Any of these edits may have deleted a safeguard. They also get `no-checksums`, so `--allow edited` is not enough.
    """
    for edit in parts:
        name = edit.part.rpartition("/")[2]
        yield PlanWarning("edited", f"The plan was edited in {name}", str(edit), name)
    if parts:
        text = "The file has no copy of the generated plan, so its edits cannot be judged; a new plan would have one"
        yield PlanWarning("no-checksums", text)
