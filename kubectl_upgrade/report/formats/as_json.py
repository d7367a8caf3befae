"""The report of a run as JSON or YAML."""

import json
from collections.abc import Iterator
from dataclasses import asdict
from datetime import datetime
from itertools import islice
from typing import Any

from kubectl_upgrade import full_version
from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.documents.yaml_writer import write_yaml
from kubectl_upgrade.report.run_report import RunReport
from kubectl_upgrade.review.as_json import nodes_left_behind


def json_of(report: RunReport) -> str:
    """The report as one JSON object. Times are ISO 8601 in UTC, and durations are in seconds."""
    return json.dumps(_report_data(report), indent=2, default=_plain)


def _report_data(report: RunReport) -> dict[str, Any]:
    """The keys of the JSON report. Their values are not copied, and may still need `_plain`."""
    cluster, members = report.plan.cluster, len(report.plan.control_planes)
    parts = _plain(report)
    del parts["plan"], parts["workloads"]  # the journal has the plan's text
    (done, planned), losses = parts.pop("nodes"), parts.pop("losses")
    first = {
        "run": parts.pop("run"),
        "cluster": {"name": cluster.name, "uid": cluster.uid, "from": str(cluster.from_), "to": str(cluster.to)},
        "plan": parts.pop("digest"),
        "state": parts.pop("state"),
        "changes": parts.pop("changes"),
        "certificates": parts.pop("certificates"),
        "availability": parts.pop("availability"),
        "downtime": parts.pop("downtime"),
        "lostData": losses.data,
        "mayBeLostBeforeTakeover": losses.before_takeover,
        "changedImages": losses.changed_images,
        "health": parts.pop("health"),
        "comparison": report.workloads.comparison if report.workloads else None,
        "tool": full_version(),
        "seconds": round(parts.pop("seconds"), 3),
        "nodes": {"done": done, "planned": planned},
        "waivers": [encode(waiver) for waiver in report.plan.waivers],
        "leftBehind": nodes_left_behind(report.plan),
        "etcd": [{"since": at, "healthy": count, "members": members} for at, count in parts.pop("etcd")],
    }
    parts["times"] = {name: _plain(times) | {"total": times.total} for name, times in report.times.items()}
    if report.neighbours:
        parts["neighbours"] = {key: value for key, value in asdict(report.neighbours).items() if key != "subject"}
    differences = parts.pop("differences")
    return {**first, **parts, "differences": differences}


def _plain(value: Any) -> Any:
    """A time as text, or the fields of a dataclass."""
    if isinstance(value, datetime):
        return value.isoformat()
    return {name: getattr(value, name) for name in value.__dataclass_fields__}


def yaml_of(report: RunReport) -> str:
    """The same data as YAML."""
    return "".join(f"{line}\n" for line in _yaml_lines(report))


def _yaml_lines(report: RunReport) -> Iterator[str]:
    """Targets are converted one at a time, because a copy of all their steps would take a lot of memory."""
    for key, value in _report_data(report).items():
        if key == "targets" and value:
            yield f"{key}:"
            for target in value:
                yield from islice(_yaml_field(key, [target]), 1, None)
        else:
            yield from _yaml_field(key, value)


def _yaml_field(key: str, value: Any) -> Iterator[str]:
    return write_yaml(json.loads(json.dumps({key: value}, default=_plain)))
