"""Lists how a plan differs from the one that `plan` would write by default, whether through flags or edits."""

from typing import Literal, NamedTuple

from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.write import step_titles
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.review.plan_diff import Change, field_changes, in_words, stage_changes
from kubectl_upgrade.steps import STEPS

_SIGNS = {"added": "+", "removed": "-", "changed": "~"}


class Departure(NamedTuple):
    """One difference from the default plan, with all stages that have it."""

    change: Literal["added", "removed", "changed"]
    what: str
    stages: tuple[str, ...] = ()

    def __str__(self) -> str:
        where = f" [in {', '.join(self.stages)}]" if self.stages else ""
        return f"{_SIGNS[self.change]} {self.what}{where}"


def departures(plan: Plan) -> tuple[Departure, ...]:
    """Every difference, removals first. Empty for a plan that was made with default options and not edited."""
    default, variants = default_plan(plan)
    stages_by_departure: dict[Departure, list[str]] = {Departure("changed", variant): [] for variant in variants}
    for change in (*field_changes(default, plan), *stage_changes(default, plan)):
        stage = change.stage if len(plan.hops) > 1 else change.stage.partition("/")[2]
        stages = stages_by_departure.setdefault(_departure(change, stage), [])
        if stage and change.path:
            stages.append(stage)
    order = ("removed", "changed", "added")
    merged = (departure._replace(stages=tuple(stages)) for departure, stages in stages_by_departure.items())
    return tuple(sorted(merged, key=lambda departure: order.index(departure.change)))


def _departure(change: Change, stage: str) -> Departure:
    """Describe a change for a reviewer: `steps[drain-node].timeoutSeconds` becomes `step drain-node timeoutSeconds`."""
    name = change.path.replace("steps[", "step ").replace("].", " ").removesuffix("]") or f"stage {stage}"
    is_step = change.path.startswith("steps[") and change.path.endswith("]")
    if change.now is None:
        if not change.path:
            return Departure("removed", f"{name}: {step_titles(STEPS[step['do']] for step in change.was['steps'])}")
        return Departure("removed", f"{name}: {STEPS[change.was['do']].TITLE if is_step else in_words(change.was)}")
    if change.was is None:
        return Departure("added", f"step {in_words(change.now)}" if is_step else f"{name}: {in_words(change.now)}")
    return Departure("changed", f"{name}: {change.values}")
