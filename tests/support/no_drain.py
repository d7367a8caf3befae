"""The options of `plan --no-drain`."""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.planner.options import Options

UNTIL = "2999-01-31"
NO_DRAIN = Options(drain=False, waivers=(Waiver(check="drain", reason="planned with --no-drain", until=UNTIL),))


def waiving(*checks):
    """`--no-drain`, with waivers for these checks."""
    others = (Waiver(check=check, reason="accepted", until=UNTIL) for check in checks)
    return replace(NO_DRAIN, waivers=(*NO_DRAIN.waivers, *others))


def nodes_with(plan, step):
    """The nodes on which the plan runs this kind of step, once for each stage."""
    return [target.name for _, stage, targets in stages_of(plan) if stage.steps_of(step) for target in targets]
