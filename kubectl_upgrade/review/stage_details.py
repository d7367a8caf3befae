"""The details of a plan's review: what each stage runs on each node."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.planfile.write import stage_comment, stage_nodes
from kubectl_upgrade.review.plan_diff import in_words
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.targets import Target, WholeCluster
from kubectl_upgrade.text.formatting import duration


class StepDetail(NamedTuple):
    """One step on one target."""

    step: str
    title: str
    arguments: str
    """the step's `with`, by name: `version: v1.37.3, timeoutSeconds: 300`"""
    action: str
    """the script that runs on the node, with its arguments; empty if the step only uses the API"""


@dataclass(frozen=True, slots=True)
class StageReview:
    """A stage. Targets that run the same steps are grouped."""

    name: str
    """`v1.35.4/workers`"""
    summary: str
    """its targets, how many at a time, and any soak or pause, in one line"""
    about: tuple[str, ...]
    """which targets, how many at a time, and why"""
    parts: tuple[tuple[tuple[StepDetail, ...], list[str]], ...]


def stages(plan: Plan, node: str = "") -> Iterator[StageReview]:
    """The stages in order. With `node`, only what runs on that node.

    An explanation that several stages share is only given for the first.
    """
    told: set[str] = set()
    for hop, stage, targets in stages_of(plan):
        steps = [planned.step for planned in stage.steps]
        heads = [(step.NAME, step.TITLE, in_words(encode(step))) for step in steps]
        parts: dict[tuple[StepDetail, ...], list[str]] = {}
        for target in targets:
            if node in {"", target.name}:
                actions = (_action(plan, step, target) for step in steps)
                details = tuple(StepDetail(*head, action) for head, action in zip(heads, actions, strict=True))
                parts.setdefault(details, []).append(target.name)
        if parts or not node:
            comment = stage_comment(plan, hop, stage, targets)
            about = [line for line in comment.splitlines() if line not in told]
            told.update(about)
            yield StageReview(str(hop.id_of(stage)), _summary(stage, targets), tuple(about), tuple(parts.items()))


def _summary(stage: Stage, targets: tuple[Target, ...]) -> str:
    parts = [stage_nodes(stage, targets)]
    if stage.after and stage.after.soak_seconds:
        parts.append(f"a soak of {duration(stage.after.soak_seconds)}")
    if stage.after and stage.after.pause:
        parts.append("a pause")
    return "; then ".join(parts)


def _action(plan: Plan, step: Step, target: Target) -> str:
    if isinstance(target, WholeCluster) or (action := step.action(target, plan.cluster_configuration)) is None:
        return ""
    return " ".join((action.name, *action.args))
