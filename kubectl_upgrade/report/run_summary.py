"""What every report format says about a run: its headline, its audit record, its times, and what needs attention."""

from collections.abc import Iterator
from datetime import datetime

from kubectl_upgrade.facts.add_ons import UnmanagedAddOns
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.model.unmanaged import unmanaged_components
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.targets import left_behind
from kubectl_upgrade.repair.plan import RepairPlan
from kubectl_upgrade.repair.summary import repairs
from kubectl_upgrade.report.run_report import Apply, RunReport, TargetReport

REHEARSAL = "REHEARSAL: nothing was changed"
NOT_UPGRADED = "the network plugin (CNI), storage drivers (CSI) and cloud controller manager"


def how_apply_ended(report: RunReport, apply: Apply) -> str:
    """How an apply ended. The last one may still be running."""
    if apply.how != "open":
        return apply.how
    return "running or interrupted" if apply is report.applies[-1] else "interrupted"


def format_time(at: datetime | None) -> str:
    """The time of day in UTC."""
    return f"{at:%H:%M:%S}" if at is not None else ""


def format_date_time(at: datetime) -> str:
    """Date and time in UTC."""
    return f"{at:%Y-%m-%d %H:%M} UTC"


def working_seconds(report: RunReport, began: datetime, ended: datetime) -> float:
    """Seconds between two times, without the time between applies."""
    parts = ((max(began, apply.began), min(ended, apply.ended)) for apply in report.applies)
    return sum((end - begin).total_seconds() for begin, end in parts if end > begin)


def describe_start(apply: Apply) -> str:
    """When an apply began, who started it, and with which version of the tool."""
    who = f" by {apply.who}" if apply.who else ""
    return format_date_time(apply.began) + who + (f" with upgrade-cp {apply.tool}" if apply.tool else "")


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
    if report.state == "withdrawn":
        return f"The {what} was not started: nothing was changed"
    return f"The {what} has not finished"


def other_add_ons(neighbours: UnmanagedAddOns) -> Iterator[tuple[str, tuple[str, ...]]]:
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
    behind = left_behind(plan)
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
    return bool(report.applies) and report.applies[-1].how == "open"


def needing_attention(report: RunReport) -> list[TargetReport]:
    """Targets that need attention: skipped, failed or half done."""
    return [target for target in report.targets if target.result in {"skipped", "failed"} or _half_done(target)]


def _half_done(target: TargetReport) -> bool:
    """Whether a step of the target has begun and not ended. Between two stages, a node is consistent."""
    return any(work.how == "open" for work in target.works[-1:]) and target.result != "done"
