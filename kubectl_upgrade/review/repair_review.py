"""The review of a repair plan, in the same form as that of an upgrade."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

from kubectl_upgrade.checks.grouping import FindingText, with_their_nodes
from kubectl_upgrade.planfile.plan import PreflightEntry, digest
from kubectl_upgrade.repair.plans.plan import HOP, MEMBERS, RepairPlan, Restore
from kubectl_upgrade.repair.plans.steps import STEPS, Call, action_of
from kubectl_upgrade.repair.plans.summary import repairs
from kubectl_upgrade.review.first_screen import Review
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.stage_details import StageReview, StepDetail
from kubectl_upgrade.text.formatting import duration, some_of

_TARGETS = {"source": "the node with the newest intact copy", "others": "the other control plane nodes"}


def repair_review(plan: RepairPlan, now: datetime | None = None) -> Review:
    """The first screen."""
    nothing = "none, because of the blockers" if plan.blockers else "none; the control plane needs no repair"
    summary = {"Nodes": some_of([*plan.nodes], 10), "Repair": "; ".join(repairs(plan)) or nothing}
    if plan.restore:
        summary["API"] = "unavailable from the stage stop until the stage restore ends; your pods keep running"
        summary["Data"] = "each member's old data is renamed, not deleted; all clients list their objects again"
    elif plan.stages:
        summary["Data"] = "no object is lost"
    return Review(
        title=f"Repair of {plan.cluster.name} at {plan.cluster.version}",
        warnings=tuple(_warnings(plan, now or datetime.now(UTC))),
        summary=summary,
        departures=(),
        findings=grouped_findings(plan.diagnosis),
        digest=digest(plan),
    )


def grouped_findings(entries: Iterable[PreflightEntry]) -> list[tuple[FindingText, list[str]]]:
    """Each finding once, with its nodes."""
    return with_their_nodes((FindingText(e.result, e.check, e.message, e.fix, e.diff), e.node) for e in entries)


def _warnings(plan: RepairPlan, now: datetime) -> Iterator[PlanWarning]:
    for check in dict.fromkeys(entry.check for entry in plan.blockers):
        yield PlanWarning("blocker", f"`apply` refuses this plan, because the check {check} blocks it", subject=check)
    if plan.restore:
        yield _loss(plan.restore, now)
        if not plan.restore.trial:
            yield PlanWarning("removed", "The control plane stops without a trial of the restore", "", "try-restore")
    for waiver in plan.waivers:
        if waiver.is_expired(now.date()):
            yield PlanWarning("expired-waiver", "A waiver has expired", waiver.until, waiver.check)
        elif plan.gone:
            text = "Control planes count as gone. If they start again with their data, they can form a second cluster"
            yield PlanWarning("waiver", text, f"{some_of(plan.gone)} ({waiver.reason})", waiver.check)


def _loss(restore: Restore, now: datetime) -> PlanWarning:
    copies = "; ".join(
        f"{copy.node} has revision {copy.revision}, last written {copy.written}{_age(copy.written, now)}"
        for copy in restore.copies
    )
    if restore.source == MEMBERS:
        text = "Writes that no surviving etcd member has applied are lost, which can include the last ones"
        return PlanWarning("objects-lost", text, copies)
    text = (
        f"Every change since {restore.source} was taken is lost. Deleted objects come back, Jobs can run again, and "
        "volumes, load balancers and credentials may no longer match their objects"
    )
    return PlanWarning("objects-lost", text, copies)


def _age(written: str, now: datetime) -> str:
    try:
        return f" ({duration(max(0, (now - datetime.fromisoformat(written)).total_seconds()))} ago)"
    except ValueError:  # an edited plan, which `apply` compares with the node
        return ""


def repair_stages(plan: RepairPlan, node: str = "") -> Iterator[StageReview]:
    """The stages in order. With `node`, only what may run on that node."""
    control_plane = node in {"", *(target.name for target in plan.control_planes)}
    for stage in plan.stages:
        if isinstance(stage.targets, tuple):
            targets = [name for name in stage.targets if node in {"", name}]
        else:
            targets = [_TARGETS[stage.targets]] if control_plane else []
        parts: dict[tuple[StepDetail, ...], list[str]] = {}
        for name in targets:
            actions = (action_of(step, Call(plan, name)) for step in stage.steps)
            steps = tuple(StepDetail(a.name, STEPS[a.name].title, "", " ".join((a.name, *a.args))) for a in actions)
            parts.setdefault(steps, []).append(name)
        if parts:
            about = "all nodes at once" if stage.parallel else "one node at a time"
            summary = f"{some_of(targets)}, {about}" if len(targets) > 1 else targets[0]
            yield StageReview(f"{HOP}/{stage.stage}", summary, (about,), tuple(parts.items()))
