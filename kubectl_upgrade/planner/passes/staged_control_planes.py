"""Lets control plane nodes write their new files before a drain that takes a workload down."""

from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.steps.components.control_plane import PrepareControlPlane, ReplaceControlPlane
from kubectl_upgrade.steps.draining.drain import DrainNode


def with_staged_control_planes(hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
    """Insert prepare-control-plane before each drain that replace-control-plane follows directly.

    A stage with maintenance steps between the two is left alone, because those may change the files' inputs.
    """
    return tuple(replace(hop, stages=tuple(map(_staged, hop.stages))) for hop in hops)


def _staged(stage: Stage) -> Stage:
    for index, (drain, restart) in enumerate(pairwise(planned.step for planned in stage.steps)):
        if isinstance(drain, DrainNode) and isinstance(restart, ReplaceControlPlane):
            prepare = PlannedStep(PrepareControlPlane(version=restart.version))
            return replace(stage, steps=(*stage.steps[:index], prepare, *stage.steps[index:]))
    return stage
