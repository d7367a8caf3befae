"""Makes a plan and verifies that `apply` would accept it. `check -f` does the same as `plan`, so that they agree."""

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.operations.plan import CheckedUpgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.unusable_choices import require_usable_choices


def usable_plan(checked: CheckedUpgrade) -> Plan:
    """Like `plan_upgrade`. Unless a check blocks, it also raises PreflightError for choices that do not fit."""
    plan = plan_upgrade(checked)
    if not blockers(checked.check_results):
        require_usable_choices(plan, checked.options.label_pools)
    return plan


def require_valid(plan: Plan, text: str) -> None:
    """Raise PreflightError if `apply` would refuse this text of a plan without blockers as invalid or unsafe."""
    if not plan.hops:
        return
    try:
        load_checked(text.encode(), "the plan")
    except PlanError as error:
        raise PreflightError(
            f"all checks allow this plan, but `apply` would refuse it:\n{error.message}",
            fix="change the choices that lead to these fields and plan again; no waiver applies to them",
        ) from error


def try_planning(checked: CheckedUpgrade) -> None:
    """Raise the error that `plan` would raise, apart from that for blockers."""
    plan = usable_plan(checked)
    if not blockers(checked.check_results):
        require_valid(plan, write(plan))
