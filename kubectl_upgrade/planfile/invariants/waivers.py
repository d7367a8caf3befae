"""Waivers: which checks may be waived, and which errors of kubeadm steps may ignore because of that."""

from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.steps.base import Step


def waivers_are_allowed(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A waiver needs a waivable check, a reason and a valid date, and may only list that check's kubeadm errors."""
    seen: set[str] = set()
    for index, waiver in enumerate(resolved.plan.waivers):
        where: Where = ("waivers", index)
        yield from _check(waiver, where)
        if waiver.check in seen:
            yield Problem((*where, "check"), f"{waiver.check} is waived twice", "keep one")
        seen.add(waiver.check)
        if not waiver.reason.strip():
            yield Problem((*where, "reason"), "a waiver needs a reason", "explain why the findings are acceptable")
        try:
            date.fromisoformat(waiver.until)
        except ValueError:
            yield Problem((*where, "until"), f"{waiver.until} is not a valid date")


def _check(waiver: Waiver, where: Where) -> Iterator[Problem]:
    check = CHECKS.get(waiver.check)
    if check is not None and check.mandatory:
        yield Problem((*where, "check"), f"{waiver.check} cannot be waived", "fix what the check reports")
    if waiver.names_nodes and waiver.check != DRAIN:
        message = f"a waiver of {waiver.check} cannot be limited to some nodes"
        yield Problem((*where, "check"), message, "remove pools and controlPlanes")
    allowed = check.kubeadm_errors if check is not None else ()
    for place, error in enumerate(waiver.kubeadm_errors):
        if error not in allowed:
            message = f"a waiver of {waiver.check} does not cover the kubeadm error {error}"
            yield Problem((*where, "kubeadmErrors", place), message, f"it covers: {', '.join(allowed) or 'none'}")


def ignored_errors_are_waived(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Steps ignore only the preflight errors that a waiver lists."""
    waived = {error for waiver in resolved.plan.waivers for error in waiver.kubeadm_errors}
    for stage, index, step in resolved.steps(Step):
        for place, error in enumerate(getattr(step, "ignore_preflight_errors", ())):
            if error not in waived:
                where = (*stage.at(index, "with", "ignorePreflightErrors"), place)
                yield Problem(where, f"no waiver lists {error}", "add it to a waiver's kubeadmErrors")
