"""Reports of runs and reviews of plans as JSON."""

import json
from collections.abc import Iterable
from dataclasses import asdict, replace

from kubectl_upgrade import full_version
from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.targets import left_behind
from kubectl_upgrade.repair.plan import RepairPlan
from kubectl_upgrade.report.node_changes import NodeChanges, node_changes
from kubectl_upgrade.report.review import Review
from kubectl_upgrade.report.run_report import RunReport
from kubectl_upgrade.report.stage_details import StageReview
from kubectl_upgrade.world import Json


def json_of(report: RunReport) -> str:
    """The report as one JSON object. Times are ISO 8601 in UTC, and durations are in seconds."""
    cluster, members = report.plan.cluster, len(report.plan.control_planes)
    parts = asdict(replace(report, plan=None))  # type: ignore[arg-type]  # the journal has its text
    done, planned = parts.pop("nodes")
    about = {
        "run": parts.pop("run"),
        "cluster": {"name": cluster.name, "uid": cluster.uid, "from": str(cluster.from_), "to": str(cluster.to)},
        "plan": parts.pop("digest"),
        "state": parts.pop("state"),
        "tool": full_version(),
        "seconds": round(report.seconds, 3),
        "nodes": {"done": done, "planned": planned},
        "etcd": [{"since": at, "healthy": count, "members": members} for at, count in parts.pop("etcd")],
    }
    del parts["plan"], parts["workloads"]
    parts["comparison"] = report.workloads.comparison if report.workloads else None
    losses = parts.pop("losses")
    parts["lostData"], parts["changedImages"] = losses["data"], losses["changed_images"]
    parts["mayBeLostBeforeTakeover"] = losses["before_takeover"]
    parts["waivers"] = [encode(waiver) for waiver in report.plan.waivers]
    parts["leftBehind"] = _left_behind(report.plan)
    return json.dumps({**about, **parts}, indent=2, default=lambda at: at.isoformat())


def _left_behind(plan: Plan | RepairPlan) -> list[str]:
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
        "leftBehind": _left_behind(plan),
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
