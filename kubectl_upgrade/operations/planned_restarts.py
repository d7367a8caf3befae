"""Tells the checks what a plan's steps will do to each node, from a draft of that plan."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from kubectl_upgrade.checks import CheckResult, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.drains.undrained import pod_readmission, rejecting_nodes
from kubectl_upgrade.facts.gather import ask_for_drains
from kubectl_upgrade.facts.kept_pods import ask_for_applications, ask_for_kept_pods
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import NOT_ASKED
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.check_context import with_steps_of
from kubectl_upgrade.planner.make_plan import SHAPING_CHECKS
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.world import World

type MakePlan = Callable[[Facts, tuple[CheckResult, ...], Options], Plan]


async def with_planned_restarts(
    world: World, facts: Facts, context: CheckContext, options: Options, make: MakePlan
) -> tuple[Facts, CheckContext, Options]:
    """Read the pods under which kubelets would restart, and choose the nodes to drain for them.

    If no plan can be drafted, the context stays as it is. The checks, or the error of the real plan, then say why.
    """
    facts = await ask_for_applications(world.cluster, facts)
    # only the checks whose results affect the plan's steps
    shaping = run_checks(facts, context, options.waived, only=SHAPING_CHECKS)
    context = _drafted(facts, context, options, make, shaping)
    under_pods = context.restarts_under_pods
    facts = await ask_for_kept_pods(world, facts, under_pods.keys(), context.undrained)
    rejecting = rejecting_nodes(facts, under_pods) - context.undrained
    if rejecting and pod_readmission.name not in options.waived:
        options = replace(options, drained_for_pods=rejecting)
        context = _drafted(facts, context, options, make, shaping)
        context = replace(context, averted_restarts={name: under_pods[name] for name in rejecting})
    if context.also_drained:
        facts = await ask_for_drains(world, facts)
    return facts, context, options


def _drafted(
    facts: Facts, context: CheckContext, options: Options, make: MakePlan, results: Sequence[CheckResult]
) -> CheckContext:
    """Return the context with the restarts and drains of a draft plan, or unchanged if no plan can be drafted."""
    try:
        draft = make(replace(facts, pods=NOT_ASKED), tuple(results), options)  # pods only matter to its review
    except UpgradeError:
        return context
    return with_steps_of(draft, context, facts)
