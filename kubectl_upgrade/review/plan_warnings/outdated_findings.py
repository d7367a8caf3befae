"""Findings that accept a problem because a step of the plan solves it, in a plan that no longer has that step."""

from collections.abc import Iterator

from kubectl_upgrade.planfile.plan import Plan, PreflightEntry
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.etcd import PullEtcd
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from kubectl_upgrade.steps.software.repository_key import RefreshRepositoryKey

# The words with which a check promises a step → the steps that keep the promise. A plan stores findings only as text.
PROMISES: dict[str, tuple[type[Step], ...]] = {
    "the plan first upgrades every member": (ReplaceEtcd, PullEtcd),
    "the plan keeps these settings": (KeepSettings,),
    "but the plan prevents that": (KeepSettings,),
    "the plan replaces --": (ReplaceFlags,),
    "the plan drops the gate": (ReplaceFlags, KeepSettings),
    f"{RefreshRepositoryKey.NAME} refreshes it": (RefreshRepositoryKey,),
}


def missing_step(plan: Plan, entry: PreflightEntry) -> str:
    """The step that this finding relies on, if the plan lacks it. A plan without hops promises nothing."""
    promised = (kinds for words, kinds in PROMISES.items() if words in entry.message or words in entry.fix)
    return next((kinds[0].NAME for kinds in promised if plan.hops and not plan.steps_of(*kinds)), "")


def outdated_findings(plan: Plan) -> Iterator[PlanWarning]:
    """One warning for each check and missing step."""
    for check, step in dict.fromkeys((entry.check, missing_step(plan, entry)) for entry in plan.preflight):
        if step:
            text = f"A finding of {check} relies on the step {step}, which the plan does not have"
            yield PlanWarning("outdated-finding", text, subject=check)
