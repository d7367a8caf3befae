"""Tells a reviewer that `apply` will refuse a plan, as far as the plan file shows that without the cluster.

`apply` runs all checks again. This predicts their results from those that `plan` has recorded under `preflight`, and
from the waivers and steps that the file has now, which someone may have edited since.
"""

from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan, PreflightEntry
from kubectl_upgrade.planfile.retired import retired_steps
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.text.formatting import some_of

_ETCD_MINIMUM = "etcd-minimum"


def refusals(plan: Plan, today: date, *, waivers_edited: bool) -> Iterator[PlanWarning]:
    """One warning for each blocking check, for retired steps, for etcd that is too old, and for each expired waiver.

    `waivers_edited`: the waivers may differ from those that `plan` wrote.
    """
    waived = {waiver.check for waiver in plan.waivers}
    blocking = dict.fromkeys(
        entry.check
        for entry in plan.preflight
        if _will_block(entry, has_waiver=entry.check in waived, waivers_edited=waivers_edited)
    )
    for check in blocking:
        text = f"The check {check} blocks this plan, so apply refuses it until the problem is fixed"
        yield PlanWarning("blocker", text, subject=check)
    if retired := retired_steps(plan):
        text = "The plan has steps that this version no longer runs, so apply refuses it"
        yield PlanWarning("blocker", text, ", ".join(retired), "retired-steps")
    elif _ETCD_MINIMUM not in waived and _ETCD_MINIMUM not in blocking:
        yield from _missing_etcd_upgrades(plan)
    for waiver in plan.waivers:
        if waiver.is_expired(today):
            text = f"The waiver for {waiver.check} has expired, so apply refuses this plan"
            yield PlanWarning("expired-waiver", text, f"its last day was {waiver.until}", waiver.check)


def _will_block(entry: PreflightEntry, *, has_waiver: bool, waivers_edited: bool) -> bool:
    """Whether a finding that `plan` has recorded will block `apply`, if the cluster has not changed."""
    if entry.result == "waived":
        return not has_waiver  # the waiver was deleted from the file
    if entry.result != "blocker":
        return False
    # If `plan` already had the waiver, this finding cannot be waived. A waiver that was added later may be accepted.
    return not (has_waiver and waivers_edited)


def _missing_etcd_upgrades(plan: Plan) -> Iterator[PlanWarning]:
    """Warn about each hop that needs a newer patch release of etcd first, and has no step that installs it.

    `plan` adds the step replace-etcd for that, so the check etcd-minimum has passed. It will block if that step was
    deleted from the file, or its tag was changed.
    """
    if plan.purpose != "upgrade" or plan.cluster_configuration.etcd != "stacked":
        return
    members = _members_that_kubeadm_upgrades(plan)
    member_count = len(plan.control_planes)  # the check etcd-healthy refuses any other number of members
    for hop in plan.hops:
        installed = [version for step in hop.steps_of(ReplaceEtcd) if (version := etcd_version(step.tag))]
        rules = (release.etcd for release in rules_between(hop.from_, hop.to) if release.etcd)
        for minimum in (rule.for_members(member_count).minimum for rule in rules):
            too_old = [name for name, version in members.items() if version < minimum]
            is_installed_first = any(version.line == minimum.line and version >= minimum for version in installed)
            if too_old and not is_installed_first:
                text = (
                    f"The upgrade to {hop.to.line} requires etcd {minimum.bare}, and apply refuses a plan that "
                    "does not upgrade older members first"
                )
                yield PlanWarning("blocker", text, some_of(too_old), _ETCD_MINIMUM)


def _members_that_kubeadm_upgrades(plan: Plan) -> dict[str, Version]:
    """The version of each etcd member by node, except those that `etcd.local.imageTag` pins to their minor version."""
    pinned = etcd_version(plan.cluster_configuration.etcd_image_tag)
    versions = ((node.name, etcd_version(node.versions.etcd)) for node in plan.control_planes)
    return {name: version for name, version in versions if version and (pinned is None or pinned.line != version.line)}
