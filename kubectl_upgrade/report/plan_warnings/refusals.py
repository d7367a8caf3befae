"""The reasons for `apply` to refuse a plan that the file alone shows."""

from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.model.etcd import etcd_version
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.plan import Plan, PreflightEntry
from kubectl_upgrade.planfile.retired import retired_steps
from kubectl_upgrade.report.plan_warnings.base import PlanWarning
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.steps.control_plane import ReplaceEtcd

_ETCD_MINIMUM = "etcd-minimum"


def refusals(plan: Plan, today: date, *, waivers_edited: bool) -> Iterator[PlanWarning]:
    """Blockers and expired waivers."""
    waived = {waiver.check for waiver in plan.waivers}
    blocking = dict.fromkeys(entry.check for entry in plan.preflight if _blocks(entry, waived, edited=waivers_edited))
    for check in blocking:
        text = f"The check {check} blocks this plan, so apply refuses it until the problem is fixed"
        yield PlanWarning("blocker", text, subject=check)
    if retired := retired_steps(plan):
        text = "The plan has steps that this version no longer runs, so apply refuses it"
        yield PlanWarning("blocker", text, ", ".join(retired), "retired-steps")
    elif _ETCD_MINIMUM not in {*waived, *blocking}:
        yield from _old_etcd(plan)
    for waiver in plan.waivers:
        if waiver.is_expired(today):
            text = f"The waiver for {waiver.check} has expired, so apply refuses this plan"
            yield PlanWarning("expired-waiver", text, f"its last day was {waiver.until}", waiver.check)


def _blocks(entry: PreflightEntry, waived: set[str], *, edited: bool) -> bool:
    """A finding blocks again if its waiver was removed. One that blocked although `plan` had the waiver cannot be
    waived; if the waiver was added later, the file does not show whether it can.
    """
    if entry.check not in waived:
        return entry.result in {"blocker", "waived"}
    return entry.result == "blocker" and not edited


def _old_etcd(plan: Plan) -> Iterator[PlanWarning]:
    """What the check etcd-minimum will find, from the members' versions in the plan and the steps that it still has."""
    configuration = plan.cluster_configuration
    if plan.purpose != "upgrade" or configuration.etcd != "stacked":
        return
    pinned = etcd_version(configuration.etcd_image_tag)
    versions = ((node.name, etcd_version(node.versions.etcd)) for node in plan.control_planes)
    # kubeadm does not upgrade a member that is pinned to its minor
    members = {
        name: version for name, version in versions if version and (pinned is None or pinned.line != version.line)
    }
    count = len(plan.control_planes)  # etcd-healthy refuses any other number of members
    for hop in plan.hops:
        tags = [tag for step in hop.steps_of(ReplaceEtcd) if (tag := etcd_version(step.tag))]
        for rule in (rules.etcd.for_members(count) for rules in rules_between(hop.from_, hop.to) if rules.etcd):
            old = [name for name, version in members.items() if version < rule.minimum]
            if old and not any(tag >= rule.minimum and tag.line == rule.minimum.line for tag in tags):
                yield PlanWarning(
                    "blocker",
                    f"The upgrade to {hop.to.line} requires etcd {rule.minimum.bare}, and apply refuses a plan that "
                    "does not upgrade older members first",
                    some_of(old),
                    _ETCD_MINIMUM,
                )
