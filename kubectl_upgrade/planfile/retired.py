"""Recognizes a plan with retired steps. It can be reviewed and its run aborted, but it cannot be applied."""

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.older_formats.retired_steps import retired_in
from kubectl_upgrade.planfile.plan import Plan, PoolTargets


def retired_steps(plan: Plan) -> list[str]:
    """Describe each step of the plan that no longer runs. The list is empty for a plan that `plan` could write."""
    control_planes = {node.name for node in plan.control_planes}
    found = list(plan.converted_from.obsolete) if plan.converted_from else []
    for stage in (stage for hop in plan.hops for stage in hop.stages):
        names_workers = isinstance(stage.targets, tuple) and control_planes.isdisjoint(stage.targets)
        on_workers = names_workers or isinstance(stage.targets, PoolTargets)
        found += retired_in([planned.step.NAME for planned in stage.steps], on_workers=on_workers)
    return list(dict.fromkeys(found))


def require_no_retired_steps(plan: Plan) -> None:
    """Raise PlanError if the plan has any. Call it before running a plan: most invariants skip such plans."""
    if retired := retired_steps(plan):
        raise PlanError(
            f"the plan has steps that this version no longer runs: {', '.join(retired)}; nothing was changed",
            fix="if the plan has an unfinished run, end it with `kubectl upgrade-cp abort`. Then create a new plan, "
            "which continues from the current state of the nodes",
        )
