"""Lets control plane nodes write their new files before a drain that takes a workload down."""

from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.steps.components.control_plane import PrepareControlPlane, ReplaceControlPlane
from kubectl_upgrade.steps.draining.drain import DrainNode


def with_staged_control_planes(hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
    """A stage that first maintains the drained node is left alone, because that may change the files' inputs."""
    return tuple(replace(hop, stages=tuple(map(_staged, hop.stages))) for hop in hops)


def _staged(stage: Stage) -> Stage:
    for index, (drain, restart) in enumerate(pairwise(planned.step for planned in stage.steps)):
        if isinstance(drain, DrainNode) and isinstance(restart, ReplaceControlPlane):
            prepare = PlannedStep(PrepareControlPlane(version=restart.version))
            return replace(stage, steps=(*stage.steps[:index], prepare, *stage.steps[index:]))
    return stage
