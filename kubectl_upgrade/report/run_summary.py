"""What every report format says about a run: its headline, its audit record, its times, and what needs attention.

An *apply* is one call of `apply` or `abort` that worked on the run. Its result is `open` if it has recorded no end.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime

from kubectl_upgrade.decisions.unmanaged_components import unmanaged_components
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.downtime import DOWN
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import left_behind
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.repair.plans.summary import repairs
from kubectl_upgrade.report.availability import describe_availability
from kubectl_upgrade.report.certificates import certificate_lines
from kubectl_upgrade.report.lost_data import LOST_DATA
from kubectl_upgrade.report.made_changes import CERTIFICATES, SUBJECTS
from kubectl_upgrade.report.run_report import Apply, RunReport, TargetReport
from kubectl_upgrade.report.times import TIME_COLUMNS, NodeTimes
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import some_of

CHANGES_TITLE, IMPACT_TITLE = "What was changed", "Outages and data loss"
NODE_TIME_COLUMNS = (TIME_COLUMNS[0], "result", *TIME_COLUMNS[1:])
# a longer list of nodes is collapsed
UNFOLDED_NODES = 40
REHEARSAL = "REHEARSAL: nothing was changed"
NOT_UPGRADED = "the network plugin (CNI), storage drivers (CSI) and cloud controller manager"


def how_apply_ended(report: RunReport, apply: Apply) -> str:
    """How an apply ended. The last one may still be running."""
    if apply.how != "open":
        return apply.how
    return "running or interrupted" if apply is report.applies[-1] and has_not_ended(report) else "interrupted"


def format_time(at: datetime | None) -> str:
    """The time of day in UTC."""
    return f"{at:%H:%M:%S}" if at is not None else ""


def working_seconds(report: RunReport, began: datetime, ended: datetime) -> float:
    """Seconds between two times, without the time between applies."""
    parts = ((max(began, apply.began), min(ended, apply.ended)) for apply in report.applies)
    return sum((end - begin).total_seconds() for begin, end in parts if end > begin)


def describe_start(apply: Apply) -> str:
    """When an apply began, who started it, and with which version of the tool."""
    who = f" by {apply.who}" if apply.who else ""
    return f"{apply.began:%Y-%m-%d %H:%M} UTC{who}" + (f" with upgrade-cp {apply.tool}" if apply.tool else "")


def headline(report: RunReport) -> str:
    """The heading: which upgrade this was, and whether it is finished."""
    cluster, maintenance = report.plan.cluster, report.plan.is_maintenance
    what = f"{report.plan.purpose} of {cluster.name} {'at' if maintenance else 'to'} {cluster.to}"
    if report.rehearsal:
        return f"Rehearsed {what}"
    if report.state == "done":
        return f"The {what} is done" if maintenance else f"{cluster.name} is at {cluster.to}"
    if report.state == "aborted":
        return f"The {what} was aborted"
    if report.state == "ended elsewhere":
        return f"The {what} was ended by another client, whose report has the result"
    if report.state == "withdrawn":
        return f"The {what} was not started: nothing was changed"
    return f"The {what} has not finished"


def other_add_ons(neighbours: journal_event.Neighbours) -> Iterator[tuple[str, Sequence[str]]]:
    """The add-ons that the upgrade does not change, by kind. Kinds of which none was detected are left out."""
    kinds = {
        "container runtime": neighbours.runtimes,
        "network (CNI)": neighbours.network,
        "storage (CSI)": neighbours.storage,
        "cloud controller": neighbours.cloud,
        "kubelet": neighbours.serving_certificates,
    }
    return ((kind, names) for kind, names in kinds.items() if names)


def not_managed_by_kubeadm(plan: Plan) -> Iterator[tuple[str, str]]:
    """etcd, CoreDNS and kube-proxy if the upgrade does not change them, each with the reason."""
    for name, field in unmanaged_components(plan.cluster_configuration).items():
        yield name, f"kubeadm does not manage it ({field})"


def change_sections(report: RunReport) -> dict[str, list[str]]:
    """What the run has changed, as lines under their headings."""
    sections: dict[str, list[str]] = {subject: [] for subject in SUBJECTS}
    for change in report.changes:
        sections[change.what].append(str(change))
    sections[CERTIFICATES] = certificate_lines(report.certificates)
    if report.state == "done" and report.differences.changed:
        names = list(dict.fromkeys(document.name for document in report.differences.changed))
        sections["Files"] = [f"{some_of(names, 10)}; see Differences, at the end"]
    if report.shared:
        sections["Other clients"] = ["They have done a part of this run. Their reports may have further changes."]
    elif not any(sections.values()):
        sections["Finished changes"] = ["none"]
    return {heading: lines for heading, lines in sections.items() if lines}


def impact_sections(report: RunReport) -> dict[str, list[str]]:
    """What the run has cost in outages and data, and how the workloads are now. Missing records are never `none`."""
    if isinstance(report.plan, RepairPlan):
        return {"Repair": ["Outages are not measured. The audit record says whether etcd was restored, and from what."]}
    nothing = "none, as far as this client saw it" if report.shared else "none"
    has_changed = bool(report.changes) or report.state == "done"
    sections = {
        "API": [" ".join(line.split()) for line in describe_availability(report.availability, report.unmeasured)],
        DOWN: ["not recorded" if report.downtime is None and has_changed else nothing],
        LOST_DATA: [nothing if _has_recorded_losses(report) else "not recorded"],
    }
    if report.health:
        sections["Workloads"] = [report.health]
    return sections | report.workload_sections


def _has_recorded_losses(report: RunReport) -> bool:
    """Whether the report's list of lost data is complete, so that an empty one means `none`.

    That holds if the run has evicted no pods, or if its plan lists the expected losses, without which it records none.
    """
    plan = report.plan
    has_evicted = any(work.step == DrainNode.NAME for target in report.targets for work in target.works)
    return isinstance(plan, Plan) and bool(
        (plan.applications and plan.applications.data) or not (has_evicted or plan.managed)
    )


def node_times(report: RunReport) -> list[tuple[str, ...]]:
    """One row of NODE_TIME_COLUMNS for each target."""
    return [
        (target.name, target.result, *report.times.get(target.name, NodeTimes()).cells) for target in report.targets
    ]


def total_time(report: RunReport, target: TargetReport) -> str:
    """The column `total` of `node_times`, with its unit."""
    return f"{report.times.get(target.name, NodeTimes()).cells[0]} s"


def record_lines(report: RunReport) -> Iterator[tuple[str, str]]:
    """The audit record: the approved plan, waivers, backups, and what was not upgraded."""
    plan = report.plan
    yield "Approved plan", report.digest
    for waiver in plan.waivers:
        errors = f"; kubeadm was allowed to ignore {', '.join(waiver.kubeadm_errors)}" if waiver.kubeadm_errors else ""
        yield "Waived", f"{waiver.check} until {waiver.until}: {waiver.reason}{errors}"
    if not plan.waivers:
        yield "Waived", "nothing"
    if isinstance(plan, RepairPlan):
        yield from (("Repair", text) for text in repairs(plan))
        yield from ((target.name, line) for target in report.targets for line in target.told)
        return
    backups = ["only simulated"] if report.rehearsal and report.backups else report.backups
    yield from (("Backups", line) for line in backups)
    if not backups:
        yield "Backups", "none"
    behind = (*left_behind(plan), *report.unplanned)
    if behind:
        yield "Not upgraded", f"kubelets of {some_of(behind, 10)}"
    if plan.is_maintenance:
        return
    yield from (("Not upgraded", f"{name}: {why}") for name, why in not_managed_by_kubeadm(plan))
    if report.neighbours is None or report.rehearsal:
        yield "Not upgraded", NOT_UPGRADED if plan.containerd else f"the container runtime, {NOT_UPGRADED}"
    else:
        yield from (("Not upgraded", f"{kind}: {', '.join(names)}") for kind, names in other_add_ons(report.neighbours))


def interruptions(report: RunReport) -> list[Apply]:
    """Applies that ended early. The last one does not count while it may still be running."""
    past_applies = report.applies[:-1] if has_not_ended(report) else report.applies
    return [apply for apply in past_applies if apply.how not in {"done", "aborted"}]


def has_not_ended(report: RunReport) -> bool:
    """Whether the last apply has no end yet: it is running, or its client was killed or has detached."""
    return report.state != "ended elsewhere" and bool(report.applies) and report.applies[-1].how == "open"


def needing_attention(report: RunReport) -> list[TargetReport]:
    """Targets that need attention: skipped, failed or half done."""
    return [target for target in report.targets if target.result in {"skipped", "failed"} or _half_done(target)]


def _half_done(target: TargetReport) -> bool:
    """Whether a step of the target has begun and not ended. Between two stages, a node is consistent."""
    return any(work.how == "open" for work in target.works[-1:]) and target.result != "done"
