"""Edits of stages and of the plan's options. Each is a warning, unless it is harmless or has a warning of its own."""

from collections.abc import Collection, Iterator
from dataclasses import MISSING
from typing import Any, NamedTuple

from kubectl_upgrade import steps
from kubectl_upgrade.documents.codec import encode, fields_of
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.checksums import Edit, generated_target_counts, stages_by_part, target_counts
from kubectl_upgrade.planfile.choices import STEPS, Options, options_of, step_name
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.targets import MANAGED
from kubectl_upgrade.report.changes import in_words
from kubectl_upgrade.report.plan_warnings.added_risks import added_risks
from kubectl_upgrade.report.plan_warnings.base import PlanWarning
from kubectl_upgrade.report.plan_warnings.harmless import is_harmless
from kubectl_upgrade.report.plan_warnings.originals import Originals
from kubectl_upgrade.report.plan_warnings.risks import SHORT_SECONDS
from kubectl_upgrade.steps.etcd import BackupEtcd
from kubectl_upgrade.steps.hooks import Hook

# top-level fields that are options, not facts of the cluster
PLAN_OPTIONS = frozenset({"availability", "mayLose", "recoveryLimitSeconds", "surge"})
_MOST_RENAMED = 200
_OWN_WARNINGS = {
    "unmanagedPods": "unmanaged-pods",
    "maxUnavailable": "max-unavailable",
    "maxFailures": "max-failures",
    "mayLose": "objects-lost",
    "timeoutSeconds": "short-timeout",
}


class _Change(NamedTuple):
    field: str
    was: Any
    now: Any
    stage: str = ""
    steps: tuple[str, ...] = ()
    """the kinds of steps in that stage"""
    spelling: str = ""
    """the field's name in new plans"""
    part: str = ""
    """the name of the stage's checksum"""
    of_hook: bool = False


def edited_choices(plan: Plan, file: bytes, parts: list[Edit], reported: Collection[str]) -> Iterator[PlanWarning]:
    """`parts`: the file's `edited_parts`. `reported`: the names of the plan's other warnings."""
    originals, fields = Originals(plan, file), encode(plan)
    stages = stages_by_part(fields)
    removed = [edit.part for edit in parts if "/" in edit.part and edit.how == "removed"]
    unmatched = dict.fromkeys(removed[:_MOST_RENAMED])
    renamed: dict[str, str] = {}
    restored: dict[str, Options] = {}
    changes: list[_Change] = []
    for part, how, _ in parts:
        if part in PLAN_OPTIONS:
            default = _default(Plan, part)
            was = originals.field(part, default)
            changes.append(_Change(part, "another value" if was is None else was, fields.get(part, default)))
        elif part in stages:
            now, hop = options_of(stages[part]), part.partition("/")[0]
            former_names = [part] if how == "changed" else [name for name in unmatched if name.startswith(f"{hop}/")]
            for name in former_names:
                if original := originals.stage(name, now):
                    changes += _changes(original, now, part)
                    restored[part] = original
                    renamed[part] = name
                    unmatched.pop(name, None)
                    break
            else:
                yield _edited_stage(part, how)
    yield from _by_field(_without_warning(plan, changes, restored, reported))
    has_removals = _has_reported_removals(plan, file, reported)
    kinds, kept = {name.partition("/")[0] for name in reported}, set(renamed.values())
    for part in removed:
        default = originals.defaults.get(part)
        if part not in kept and not (_is_removal_reported(default, reported) if default else has_removals):
            yield _edited_stage(part, "removed")
    if kinds.isdisjoint({"moved", "no-backup"}) and (moved := _moved(plan, originals.checksums, renamed)):
        yield PlanWarning("edited", "The order of the stages was edited", some_of(moved), "stages")


def _edited_stage(part: str, how: str) -> PlanWarning:
    stage = part.partition("/")[2]
    return PlanWarning("edited", f"The stage {stage} was {how} after the plan was generated", subject=stage)


def _default(kind: Any, key: str) -> Any:
    return next(
        (encode(field.default) for field in fields_of(kind) if field.key == key and field.default is not MISSING), None
    )


def _changes(was: Options, now: Options, part: str) -> Iterator[_Change]:
    """The arguments of a step that was added or removed are part of the change of `steps`."""
    kinds: dict[str, Any] = {step_name(step): steps.STEPS[step["do"]] for step in now[STEPS] if step in was[STEPS]}
    kinds[""] = Stage
    names = tuple(step["do"] for step in now[STEPS])
    for option in was | now:
        if option.step in kinds and was.get(option) != now.get(option):
            default, field = _default(kinds[option.step], option.field), option.field.rpartition(".")[2]
            spelling = next(
                (candidate.spelling for candidate in fields_of(kinds[option.step]) if candidate.key == field), field
            )
            values = was.get(option, default), now.get(option, default)
            of_hook = issubclass(kinds[option.step], Hook)
            yield _Change(field, *values, part.partition("/")[2], names, spelling, part, of_hook)


def _without_warning(
    plan: Plan, changes: list[_Change], originals: dict[str, Options], reported: Collection[str]
) -> list[_Change]:
    """The changes that are not harmless, and that no other warning describes."""
    left = [change for change in changes if not is_harmless(plan, change.field, change.was, change.now)]
    left = [change for change in left if not _is_reported(change, reported)]
    parts = {change.part for change in left if _own_warning(change) in reported}
    added = added_risks(plan, {part: originals[part] for part in parts})
    return [change for change in left if _own_warning(change) not in added.get(change.part, ())]


def _own_warning(change: _Change) -> str:
    """The name of the risk that this change of a stage may cause, if any."""
    is_short = isinstance(change.now, int) and change.now < SHORT_SECONDS and not change.of_hook
    if not change.part or (change.field == "timeoutSeconds" and not is_short):
        return ""
    return _OWN_WARNINGS.get(change.field, "")


def _has_reported_removals(plan: Plan, file: bytes, reported: Collection[str]) -> bool:
    """Is there a warning about something that an edit has removed, as opposed to a flag such as --no-trial?"""
    now = target_counts(plan)
    fewer = (name for name, count in generated_target_counts(file).items() if now.get(name, 0) < count)
    return any(f"removed/{name}" in reported for name in fewer)


def _is_reported(change: _Change, reported: Collection[str]) -> bool:
    """Does another warning describe this change? One --allow is then enough to accept it."""
    field, was, now = change.field, change.was, change.now
    if field == "steps":
        kept = [step for step in was if step in now or not _is_missing(step["do"], reported)]
        before, after = (
            [step for step in step_list if f"moved/{step['do']}" not in reported] for step_list in (kept, now)
        )
        return before == after and len(kept) == len(now)
    if field == "targets":
        is_fewer = isinstance(was, list) and isinstance(now, list) and set(now) < set(was)
        return is_fewer and all(_is_missing(step, reported) for step in change.steps)
    return now is None and f"removed/{field}" in reported


def _is_missing(step: str, reported: Collection[str]) -> bool:
    return f"removed/{step}" in reported or (step == BackupEtcd.NAME and "no-backup" in reported)


def _is_removal_reported(stage: dict[str, Any], reported: Collection[str]) -> bool:
    """Does another warning describe the absence of this stage of the default plan?"""
    of_workers = isinstance(stage["targets"], dict) or str(stage["targets"]) in MANAGED
    missing = (_is_missing(step["do"], reported) for step in stage["steps"])
    return (of_workers and "nodes-left-behind" in reported) or any(missing)


def _by_field(changes: list[_Change]) -> Iterator[PlanWarning]:
    """One warning for each field, with its values and their stages."""
    values_by_field: dict[tuple[str, str], dict[str, dict[str, None]]] = {}
    for change in changes:
        names = change.field, change.spelling or change.field
        stages = values_by_field.setdefault(names, {}).setdefault(_values(change.was, change.now), {})
        stages.update({change.stage: None} if change.stage else {})
    for (field, spelling), values in values_by_field.items():
        details = (f"{text} in {some_of([*stages], 4)}" if stages else text for text, stages in values.items())
        yield PlanWarning("edited", f"The field {spelling} was edited", "; ".join(details), field)


def _values(was: Any, now: Any) -> str:
    """`600 -> 1`. Of two mappings, only the keys that differ."""
    if isinstance(was, dict) and isinstance(now, dict):
        keys = (key for key in was | now if was.get(key) != now.get(key))
        return ", ".join(f"{key} {_values(was.get(key), now.get(key))}" for key in keys)
    return " -> ".join("not set" if value is None else in_words(value) for value in (was, now))


def _moved(plan: Plan, generated: Collection[str], renamed: dict[str, str]) -> list[str]:
    """The stages at another position. Pools may be upgraded in any order."""
    parts = ((f"{hop.to}/{stage.stage}", stage) for hop in plan.hops for stage in hop.stages)
    now = {renamed.get(part, part): stage for part, stage in parts if renamed.get(part, part) in generated}
    pairs = zip((part for part in generated if part in now), now, strict=True)
    moved = [now[part] for before, part in pairs if before != part]
    return [] if all(stage.works_on_pool for stage in moved) else [stage.stage for stage in moved]
