"""Finds the steps of a stage that make up a node's restart.

The first Ctrl-C does not stop a node between two of them.
"""

from itertools import dropwhile

from kubectl_upgrade.planfile.plan import PlannedStep, Stage
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.traits import restarts_anything


def steps_of_restart(stage: Stage) -> tuple[PlannedStep, ...]:
    """The steps from the first restart after the drain up to the uncordon; without a drain, to the end of the stage."""
    kinds, steps = [type(planned.step) for planned in stage.steps], stage.steps
    if DrainNode in kinds and UncordonNode in kinds:
        steps = steps[kinds.index(DrainNode) : kinds.index(UncordonNode) + 1]
    return tuple(dropwhile(lambda planned: not restarts_anything(planned.step), steps))
