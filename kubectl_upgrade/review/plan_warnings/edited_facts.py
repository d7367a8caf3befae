"""Warnings about edits of the facts that a plan pins: its nodes, settings and findings."""

from collections.abc import Iterator, Mapping

from kubectl_upgrade.planfile.edits.detect import Edit, EditedEntry
from kubectl_upgrade.planfile.edits.trailer import COPIED, Original
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.review.plan_diff import in_words
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.text.formatting import some_of

# madeBy has no effect, and `edited_choices` covers the others
_NOT_FACTS = {"madeBy", "stages", *COPIED}
_OF_NODES = {"pools", "controlPlanes"}


def edited_facts(plan: Plan, original: Original, parts: list[Edit]) -> Iterator[PlanWarning]:
    """Yield warnings for removed nodes, workers in another pool, and any other edit of what `plan` has found.

    `original` is what the file records about the plan as it was generated, and `parts` are the edited sections.
    """
    gone = [entry.name for edit in parts if edit.part in _OF_NODES for entry in _entries(edit, removed=True)]
    if gone:
        yield PlanWarning("nodes-removed", "Nodes were removed from the plan, and stay as they are", some_of(gone, 10))
    for edit in parts:
        if "/" not in edit.part and edit.part not in _NOT_FACTS:
            yield from _edited_fact(edit)
        if edit.part == "pools":
            yield from _moved_workers(plan, original.pools)


def _moved_workers(plan: Plan, generated: Mapping[str, str]) -> Iterator[PlanWarning]:
    """One warning for each pool that has gained workers from others."""
    for pool in plan.pools:
        names = (node.name for node in pool.nodes if generated.get(node.name, pool.name) != pool.name)
        if moved := [f"{name} from {generated[name]}" for name in names]:
            text = f"Workers were moved to the pool {pool.name}, and are upgraded with its limits"
            yield PlanWarning("nodes-moved", text, some_of(moved, 10), pool.name)


def _entries(edit: Edit, *, removed: bool) -> list[EditedEntry]:
    """The entries that an edit has removed from a section; with `removed=False`, all its other edited entries."""
    return [entry for entry in edit.entries or () if (entry.how == "removed") == removed]


def _edited_fact(edit: Edit) -> Iterator[PlanWarning]:
    """Yield the warning for an edited section, unless its entries were only reordered, or nodes only removed."""
    entries = _entries(edit, removed=False) if edit.part in _OF_NODES else edit.entries or ()
    if entries or edit.entries is None:
        text = f"What `plan` found in the cluster was edited in {edit.part}"
        yield PlanWarning("edited", text, some_of([*map(_described, entries)]), edit.part)


def _described(entry: EditedEntry) -> str:
    if entry.now is None or isinstance(entry.now, list):
        return f"{entry.name} {entry.how}"
    now = f"address {entry.now['address']}" if isinstance(entry.now, dict) else in_words(entry.now)
    return f"{entry.name} {entry.how} (now {now})"
