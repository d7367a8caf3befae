"""Edits that only the checksums in a plan's file reveal: to the facts that it pins, and to what `plan` added for this
cluster or because of a flag.
"""

from collections.abc import Collection, Iterator

from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.checksums import (
    CHECKSUMS,
    Edit,
    EditedEntry,
    generated_pools,
    generated_target_counts,
    target_counts,
)
from kubectl_upgrade.planfile.overview import without_backup
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.targets import left_behind
from kubectl_upgrade.report.changes import in_words
from kubectl_upgrade.report.plan_warnings.base import PlanWarning
from kubectl_upgrade.report.plan_warnings.edited_choices import PLAN_OPTIONS
from kubectl_upgrade.report.plan_warnings.safeguards import removed_step
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.etcd import BackupEtcd

# madeBy has no effect, each waiver is a warning anyway, and `edited_choices` covers the others
_NOT_FACTS = {"madeBy", "waivers", "stages", CHECKSUMS, *PLAN_OPTIONS}
_OF_NODES = {"pools", "controlPlanes"}
# these have the first nodes of a pool, so they keep their number of targets when others are removed
_OF_CANARIES = {"canary", "soakSeconds", "pause"}


def edits(plan: Plan, file: bytes, parts: list[Edit] | None, reported: Collection[str]) -> Iterator[PlanWarning]:
    """`parts`: the file's `edited_parts`. `reported`: the steps that other warnings name already."""
    if parts is None:
        text = "The file has no checksums, so deleted nodes, findings and hooks go unnoticed"
        yield PlanWarning("no-checksums", text)
        return
    gone = [entry.name for edit in parts if edit.part in _OF_NODES for entry in _entries(edit, removed=True)]
    if gone:
        yield PlanWarning("nodes-removed", "Nodes were removed from the plan, and stay as they are", some_of(gone, 10))
    for edit in parts:
        if "/" not in edit.part and edit.part not in _NOT_FACTS:
            yield from _edited_facts(edit)
        if edit.part == "pools" and edit.entries is not None:
            yield from _moved_workers(plan, file)
    damaged = any(edit.part == CHECKSUMS for edit in parts)
    if not damaged and not any("/" in edit.part for edit in parts):
        return
    counts = generated_target_counts(file)
    backup = [BackupEtcd.NAME] if without_backup(plan) else []
    yield from _removed(plan, counts, {*reported, *backup}, skipped=len(gone) + len(left_behind(plan)))
    if damaged:
        yield PlanWarning("no-checksums", "Some checksums were deleted or changed, so edits can go unnoticed")
    elif not counts:
        text = "Stages were edited, and the file lacks the checksums that would reveal deleted hooks and windows"
        yield PlanWarning("no-checksums", text)


def _moved_workers(plan: Plan, file: bytes) -> Iterator[PlanWarning]:
    """One warning for each pool that has gained workers from others."""
    generated = generated_pools(plan, file)
    if generated is None:
        text = "Workers may have been moved between pools, which the checksums of this file cannot rule out"
        yield PlanWarning("nodes-moved", text)
        return
    for pool in plan.pools:
        names = (node.name for node in pool.nodes if generated.get(node.name, pool.name) != pool.name)
        if moved := [f"{name} from {generated[name]}" for name in names]:
            text = f"Workers were moved to the pool {pool.name}, and are upgraded with its limits"
            yield PlanWarning("nodes-moved", text, some_of(moved, 10), pool.name)


def _entries(edit: Edit, *, removed: bool) -> list[EditedEntry]:
    return [entry for entry in edit.entries or () if (entry.how == "removed") == removed]


def _edited_facts(edit: Edit) -> Iterator[PlanWarning]:
    """Nodes that are only reordered get no warning."""
    entries = _entries(edit, removed=False) if edit.part in _OF_NODES else edit.entries or ()
    if entries or edit.entries is None:
        text = f"What `plan` found in the cluster was edited in {edit.part}"
        yield PlanWarning("edited", text, some_of([*map(_described, entries)]), edit.part)


def _described(entry: EditedEntry) -> str:
    if entry.now is None or isinstance(entry.now, list):
        return f"{entry.name} {entry.how}"
    now = f"address {entry.now['address']}" if isinstance(entry.now, dict) else in_words(entry.now)
    return f"{entry.name} {entry.how} (now {now})"


def _removed(plan: Plan, counts: dict[str, int], reported: Collection[str], *, skipped: int) -> Iterator[PlanWarning]:
    """Steps and options that apply to fewer targets than before. `skipped`: nodes whose absence has its own warning."""
    now = target_counts(plan)
    for name, before in counts.items():
        explained = 0 if name in _OF_CANARIES else skipped * len(plan.hops)
        if name not in reported and now.get(name, 0) < before - explained:
            detail = f"it had {before} targets, and has {now[name]}" if name in now else ""
            if name in STEPS:
                yield removed_step(plan, name, detail)
            else:
                yield PlanWarning("removed", f"The plan omits the {name} that it was generated with", detail, name)
