"""The review of a plan as data, for JSON and YAML."""

from collections.abc import Iterable
from dataclasses import asdict

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import left_behind
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.review.first_screen import Review
from kubectl_upgrade.review.node_changes import NodeChanges, node_changes
from kubectl_upgrade.review.stage_details import StageReview
from kubectl_upgrade.world import Json


def nodes_left_behind(plan: Plan | RepairPlan) -> list[str]:
    """The nodes that the plan does not upgrade. A repair plan has none."""
    return [] if isinstance(plan, RepairPlan) else list(left_behind(plan))


def review_data(plan: Plan | RepairPlan, review: Review, stages: Iterable[StageReview], node: str = "") -> Json:
    """What `show` prints, as data. A repair plan has no list of changes."""
    return {
        "cluster": plan.cluster.name,
        "from": str(plan.cluster.from_),
        "to": str(plan.cluster.to),
        "digest": review.digest,
        "title": review.title,
        "warnings": [*map(str, review.warnings)],
        "summary": {label.lower(): text for label, text in review.summary.items()},
        "departures": [{**departure._asdict(), "stages": list(departure.stages)} for departure in review.departures],
        "findings": [{**finding._asdict(), "nodes": nodes} for finding, nodes in review.findings],
        "waivers": [encode(waiver) for waiver in plan.waivers],
        "leftBehind": nodes_left_behind(plan),
        "stages": [
            {
                "stage": stage.name,
                "about": list(stage.about),
                "parts": [
                    # `command` is always empty; it remains for programs that read it
                    {"targets": names, "steps": [{**step._asdict(), "command": ""} for step in doing]}
                    for doing, names in stage.parts
                ],
            }
            for stage in stages
        ],
        "changes": None if isinstance(plan, RepairPlan) else [*map(_changes, node_changes(plan, node))],
    }


def _changes(changes: NodeChanges) -> Json:
    return {
        "targets": changes.targets,
        "steps": [{**step._asdict(), "effects": [*map(asdict, step.effects)]} for step in changes.steps],
        "everyRun": [*map(asdict, changes.engine)],
    }
