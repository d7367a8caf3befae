"""Warnings about edits of stages, options and waivers, except those that are harmless or have another warning.

The functions compare `plan`, as the file has it now, with `original`, as it was generated. `part` identifies a stage as
`VERSION/NAME`, such as `v1.35.4/workers`. `reported` has the names of the plan's other warnings, such as
`removed/drain-node`: an edit that one of them describes gets no second warning.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from kubectl_upgrade.documents.codec import encode, fields_of
from kubectl_upgrade.planfile.edits.detect import stages_by_part
from kubectl_upgrade.planfile.edits.trailer import OPTIONS
from kubectl_upgrade.planfile.plan import After, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.review.plan_diff import Change, changes_in_stage, in_words
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.harmless import is_harmless
from kubectl_upgrade.review.plan_warnings.omissions import abandoned_nodes, contents_of, is_reported_missing
from kubectl_upgrade.review.plan_warnings.risks import SHORT_SECONDS, risks
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.hooks import Hook
from kubectl_upgrade.text.formatting import some_of

# what precedes the field's name in the path of a change: `steps[drain-node].onTimeout`, `after.pause`, `order of steps`
_BEFORE_FIELD = re.compile(r"^(steps\[.*?\]\.|after\.|order of )")
# field → the name of the warning that an edit of it may already have caused
_RISKS = {
    "unmanagedPods": "unmanaged-pods",
    "maxUnavailable": "max-unavailable",
    "maxFailures": "max-failures",
    "mayLose": "objects-lost",
    "timeoutSeconds": "short-timeout",
}


class _EditedField(NamedTuple):
    field: str
    was: Any
    now: Any
    key: str = ""
    """the place within the field's value, such as `from` in a window"""
    stage: str = ""
    step: Step | None = None


def edited_choices(plan: Plan, original: Plan, reported: Collection[str]) -> Iterator[PlanWarning]:
    """Yield warnings for added stages, edited fields, removed stages, and a changed order of stages."""
    generated, stages = stages_by_part(original), stages_by_part(plan)
    former_names = _former_names(generated, stages)
    yield from (_edited_stage(stages[part], "added") for part in stages if part not in former_names)
    edited = {part: generated[name] for part, name in former_names.items() if generated[name] != stages[part]}
    fields = [*_edited_options(plan, original), *_edited_waivers(plan, original)]
    fields += (field for part in edited for field in _edited_fields(plan, edited, part, stages[part], reported))
    yield from _by_field(edit for edit in fields if not is_harmless(plan, edit.field, edit.was, edit.now, edit.step))
    yield from _removed_stages(plan, original, set(former_names.values()), reported)
    has_warning = "no-backup" in reported or any(name.startswith("moved/") for name in reported)
    if not has_warning and (moved := _moved(generated, stages, former_names)):
        yield PlanWarning("edited", "The order of the stages was edited", some_of(moved), "stages")


def _former_names(generated: Mapping[str, Stage], stages: Mapping[str, Stage]) -> dict[str, str]:
    """The name that each stage was generated with. Stages that were added have none.

    A new stage counts as renamed if a missing one in its hop has the same steps, or the same targets and most steps.
    The two are then compared in full, so a wrong match hides no edit.
    """
    missing = [name for name in generated if name not in stages]
    names = {}
    for part, stage in stages.items():
        similar = (name for name in missing if name.partition("/")[0] == part.partition("/")[0])
        if part in generated:
            names[part] = part
        elif name := next((name for name in similar if _is_similar(generated[name], stage)), ""):
            names[part] = name
            missing.remove(name)
    return names


def _is_similar(was: Stage, now: Stage) -> bool:
    before, after = ({planned.step.NAME for planned in stage.steps} for stage in (was, now))
    return before == after or (was.targets == now.targets and len(before & after) > len(before) / 2)


def _edited_stage(stage: Stage, how: str) -> PlanWarning:
    return PlanWarning("edited", f"The stage {stage.stage} was {how} after the plan was generated", subject=stage.stage)


def _removed_stages(plan: Plan, original: Plan, kept: set[str], reported: Collection[str]) -> Iterator[PlanWarning]:
    """Yield a warning for each generated stage that is gone, unless another warning covers its steps or its nodes."""
    abandoned = abandoned_nodes(plan, original)
    for hop, stage, targets in stages_of(original):
        if f"{hop.to}/{stage.stage}" in kept or all(target.name in abandoned for target in targets):
            continue
        if not any(is_reported_missing(name, reported) for name in contents_of(stage)):
            yield _edited_stage(stage, "removed")


def _moved(generated: Iterable[str], stages: Mapping[str, Stage], former_names: Mapping[str, str]) -> list[str]:
    """The stages at another position. Pools may be upgraded in any order."""
    now = {name: stages[part] for part, name in former_names.items()}
    pairs = zip((name for name in generated if name in now), now, strict=True)
    moved = [now[name] for before, name in pairs if before != name]
    return [] if all(stage.works_on_pool for stage in moved) else [stage.stage for stage in moved]


def _edited_options(plan: Plan, original: Plan) -> Iterator[_EditedField]:
    for field in fields_of(Plan):
        if field.key in OPTIONS and (was := getattr(original, field.name)) != (now := getattr(plan, field.name)):
            yield _EditedField(field.key, encode(was), encode(now))


def _edited_waivers(plan: Plan, original: Plan) -> Iterator[_EditedField]:
    """Edits of what a waiver covers. Its own warning shows its reason and date, and also that it was added."""
    generated = {waiver.check: waiver for waiver in original.waivers}
    for waiver in plan.waivers:
        was, now = encode(generated.get(waiver.check, waiver)), encode(waiver)
        for key in was | now:
            if key not in {"reason", "until"} and was.get(key) != now.get(key):
                yield _EditedField("waivers", was.get(key), now.get(key), f"{waiver.check} {key}")


def _edited_fields(
    plan: Plan, edited: Mapping[str, Stage], part: str, stage: Stage, reported: Collection[str]
) -> Iterator[_EditedField]:
    """The edits of one stage that no other warning describes. `edited`: the originals of all edited stages."""
    was, now = (replace(one, after=one.after or After()) for one in (edited[part], stage))
    steps = {f"steps[{planned.name}]": planned.step for planned in stage.steps}
    for change in changes_in_stage(was, now, version=part.partition("/")[0]):
        field, _, key = _BEFORE_FIELD.sub("", change.path).partition(".")
        field = "steps" if field == "do" else field.partition("[")[0]
        step, risk = steps.get(change.path.partition(".")[0]), _RISKS.get(field, "")
        if field == "timeoutSeconds" and (isinstance(step, Hook) or (change.now or 0) >= SHORT_SECONDS):
            risk = ""
        if risk in reported and risk in _added_risks(plan, edited, part):
            continue
        if key or not _is_reported(field, change, stage, reported):
            yield _EditedField(field, change.was, change.now, key, stage.stage, step)


def _is_reported(field: str, change: Change, stage: Stage, reported: Collection[str]) -> bool:
    """Does a warning about something missing or moved describe this change? One --allow then accepts both."""
    if change.path == "order of steps":
        moved = {planned.name for planned in stage.steps if f"moved/{planned.step.NAME}" in reported}
        return [name for name in change.was if name not in moved] == [name for name in change.now if name not in moved]
    if change.now is None:
        return is_reported_missing(change.was["do"] if field == "steps" else field, reported)
    is_list = field == "targets" and isinstance(change.was, list) and isinstance(change.now, list)
    is_fewer = is_list and set(change.now) < set(change.was)
    return is_fewer and all(is_reported_missing(planned.step.NAME, reported) for planned in stage.steps)


def _added_risks(plan: Plan, edited: Mapping[str, Stage], part: str) -> set[str]:
    """The warnings that the edits of this stage alone add to the generated plan.

    Only such a warning also stands for the edit. If the generated plan had it already, or another stage causes it,
    whoever allowed it meant something else.
    """
    others = {name: stage for name, stage in edited.items() if name != part}
    return _risks_with(plan, others) - _risks_with(plan, edited)


def _risks_with(plan: Plan, originals: Mapping[str, Stage]) -> set[str]:
    """The risks with these stages restored. They keep their targets, because their former pools may be gone."""
    hops = []
    for hop in plan.hops:
        stages = (
            replace(originals.get(f"{hop.to}/{stage.stage}", stage), targets=stage.targets) for stage in hop.stages
        )
        hops.append(replace(hop, stages=tuple(stages)))
    return {warning.name for warning in risks(replace(plan, hops=tuple(hops)))}


def _by_field(edits: Iterable[_EditedField]) -> Iterator[PlanWarning]:
    """One warning for each field, with its values and their stages."""
    values_by_field: dict[str, dict[str, dict[str, None]]] = {}
    for edit in edits:
        was, now = ("not set" if value is None else in_words(value) for value in (edit.was, edit.now))
        stages = values_by_field.setdefault(edit.field, {}).setdefault(f"{edit.key} {was} -> {now}".lstrip(), {})
        stages.update({edit.stage: None} if edit.stage else {})
    for field, values in values_by_field.items():
        details = (f"{text} in {some_of([*stages], 4)}" if stages else text for text, stages in values.items())
        yield PlanWarning("edited", f"The field {field} was edited", "; ".join(details), field)
