"""The scripts that a plan can run on its nodes, for `show --text`."""

from collections.abc import Iterator

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.node import fact_names, scripts_for
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import node_targets, stages_of
from kubectl_upgrade.repair.plans import steps as repair_steps
from kubectl_upgrade.repair.plans.plan import RepairPlan
from kubectl_upgrade.review.repair_review import repair_stages
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.restart import KEEP_REPLACEMENT
from kubectl_upgrade.steps.targets import WholeCluster


def node_scripts(plan: Plan | RepairPlan, node: str = "") -> dict[str, str]:
    """The text of every script that `apply` or `abort` can run on this node, by path. Without a name, on any node."""
    control_plane = node in {"", *(target.name for target in plan.control_planes)}
    if isinstance(plan, RepairPlan):
        return scripts_for(_repair_actions(plan, node, control_plane=control_plane), facts=fact_names())
    actions = list(_actions(plan, node, control_plane=control_plane))
    if "lib/one-restart.sh" in scripts_for(actions):
        actions.append(KEEP_REPLACEMENT.name)
    families = {target.packages for target in node_targets(plan) if node in {"", target.name}}
    return scripts_for(actions, facts=FACTS, families=families)


def _actions(plan: Plan, node: str, *, control_plane: bool) -> Iterator[str]:
    for _, stage, targets in stages_of(plan):
        for target in targets:
            if node in {"", target.name} and not isinstance(target, WholeCluster):
                actions = (planned.step.action(target, plan.cluster_configuration) for planned in stage.steps)
                yield from (action.name for action in actions if action)
    if control_plane:
        yield from (step.ABORT_ACTION for step in plan.steps_of(Step) if step.ABORT_ACTION)


def _repair_actions(plan: RepairPlan, node: str, *, control_plane: bool) -> Iterator[str]:
    for stage in repair_stages(plan, node):
        yield from (detail.step for details, _ in stage.parts for detail in details)
    if control_plane:
        steps = (repair_steps.STEPS[name] for stage in plan.stages for name in stage.steps)
        yield from (step.control_plane_action.name for step in steps if step.control_plane_action)
        yield repair_steps.LAST_STEP
