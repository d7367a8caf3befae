"""The first screen of a plan's review. Text, Markdown and JSON all render the same `Review`."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from kubectl_upgrade.model.text import duration, several, some_of
from kubectl_upgrade.planfile.checksums import edited_parts
from kubectl_upgrade.planfile.overview import node_counts, overview, title, without_backup
from kubectl_upgrade.planfile.plan import DRAIN, Plan, PoolTargets, digest
from kubectl_upgrade.planfile.targets import left_behind, stages_of
from kubectl_upgrade.report.departures import Departure, departures
from kubectl_upgrade.report.progress import DurationEstimate
from kubectl_upgrade.steps.binaries import TryControlPlane
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.kubeadm import KeepSettings

DEPARTURES = "Differences from the default plan"
FINDINGS = "Findings of the checks"
# result of a check → its name in the summary, the worst first
_RESULTS = {
    "blocker": "blocker",
    "warn": "warning",
    "unknown": "unknown result",
    "waived": "waived finding",
    "info": "note",
}


class FindingText(NamedTuple):
    """A finding without its node, so that equal findings can be grouped."""

    result: str
    check: str
    message: str
    fix: str
    diff: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Review:
    """What a reviewer has to know before approving a plan, most important first."""

    title: str
    warnings: tuple[str, ...]
    summary: dict[str, str]
    """label → text"""
    departures: tuple[Departure, ...]
    findings: list[tuple[FindingText, list[str]]]
    digest: str


def review(plan: Plan, file: bytes = b"") -> Review:
    """Review a valid plan. `file`: the bytes that it was read from."""
    found = findings(plan)
    rows = overview(plan)
    summary = {
        "Nodes": rows.pop("Nodes"),
        **({"Duration": estimate(plan)} if plan.hops else {}),
        **rows,
        "Checks": _check_counts(found),
        "Edited": _edits(edited_parts(plan, file)),
    }
    return Review(
        title=title(plan),
        warnings=(*blocked(plan), *risks(plan)),
        summary=summary,
        departures=departures(plan),
        findings=found,
        digest=digest(plan),
    )


def blocked(plan: Plan) -> Iterator[str]:
    """Blockers that the plan records and does not waive. Their messages are among the findings."""
    waived = {waiver.check for waiver in plan.waivers}
    checks = dict.fromkeys(one.check for one in plan.preflight if one.result == "blocker" and one.check not in waived)
    return (f"The check {check} blocks this plan: apply rejects it until the problem is fixed." for check in checks)


def risks(plan: Plan) -> Iterator[str]:
    """What the plan destroys, interrupts or leaves unfinished."""
    for hop in without_backup(plan):
        yield f"The upgrade to {hop.to} cannot be rolled back: it does not back up every control plane first."
    if behind := left_behind(plan):
        yield f"These nodes do not reach {plan.cluster.to}: {some_of(behind, 10)}."
    if any(drain.unmanaged_pods == "delete" for drain in plan.steps_of(DrainNode)):
        yield "Drains delete pods that have no controller. Nothing recreates them."
    if any(waiver.check == DRAIN for waiver in plan.waivers):
        yield "Kubelets may change their minor version on nodes that were not drained."
    yield from dict.fromkeys(_whole_pools(plan))
    if kinds := dict.fromkeys(kind for step in plan.steps_of(TryControlPlane) for kind in step.may_lose):
        yield f"Objects of these kinds may be lost: {', '.join(kinds)}."
    if settings := dict.fromkeys(name for step in plan.steps_of(KeepSettings) for name in step.lost):
        yield f"kubeadm removes or overwrites these settings: {', '.join(settings)}."


def _whole_pools(plan: Plan) -> Iterator[str]:
    sizes = {pool.name: len(pool.nodes) for pool in plan.pools}
    for _, stage, targets in stages_of(plan):
        if stage.works_on_pool and isinstance(stage.targets, PoolTargets):
            size = sizes[stage.targets.pool]
            if 1 < size <= min(len(targets), stage.most_unavailable(size)):
                yield f"All {size} nodes of the pool {stage.targets.pool} may be unavailable at the same time."


def _check_counts(found: list[tuple[FindingText, list[str]]]) -> str:
    counts = Counter(finding.result for finding, _ in found)
    counted = [several(counts[result], name) for result, name in _RESULTS.items() if counts[result]]
    return f"{', '.join(counted) or 'all passed'}; apply runs all checks again"


def _edits(parts: list[str] | None) -> str:
    if parts is None:
        return "unknown: the file has no checksums"
    return f"yes: {some_of(parts, 20)}" if parts else "no, according to the checksums in the file"


def with_their_nodes(found: Iterable[tuple[FindingText, str | None]]) -> list[tuple[FindingText, list[str]]]:
    """Each finding once, with its nodes. A finding about the whole cluster has none.

    Texts that differ only in the name of their node count as equal. That name is then replaced by `NODE`.
    """
    once: dict[FindingText, dict[str, FindingText]] = {}
    for finding, node in found:
        alike = (
            finding
            if node is None
            else finding._replace(message=_of_any(finding.message, node), fix=_of_any(finding.fix, node))
        )
        once.setdefault(alike, {})[node or ""] = finding
    return [
        (alike if len(same) > 1 else next(iter(same.values())), [node for node in same if node])
        for alike, same in once.items()
    ]


def _of_any(text: str, node: str) -> str:
    return re.sub(rf"(?<![\w.-]){re.escape(node)}(?![\w-]|\.\w)", "NODE", text) if node in text else text


def findings(plan: Plan) -> list[tuple[FindingText, list[str]]]:
    """The findings in the plan's `preflight`, the worst first, without passed checks."""
    entries = (entry for result in _RESULTS for entry in plan.preflight if entry.result == result)
    return with_their_nodes(
        (FindingText(entry.result, entry.check, entry.message, entry.fix, entry.diff), entry.node) for entry in entries
    )


def estimate(plan: Plan) -> str:
    """A rough duration, based on small nodes that drain quickly."""
    durations, stages = DurationEstimate(plan), list(stages_of(plan))
    seconds = sum(durations.stage(stage, targets) for _, stage, targets in stages)
    each = [durations.target(stage, targets[0]) for _, stage, targets in stages if stage.works_on_pool and targets]
    per_worker = f" ({duration(max(each))} per worker)" if each else ""
    slow = "; longer if drains are slow" if plan.steps_of(DrainNode) else ""
    return f"estimated {duration(60 * max(1, round(seconds / 60)))}{per_worker}{slow}"


def size(plan: Plan) -> str:
    """The number of nodes and the estimated duration, in one line."""
    return f"{node_counts(plan)}; {estimate(plan)}"
