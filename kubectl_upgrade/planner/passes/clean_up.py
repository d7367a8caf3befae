"""Ends each hop of an upgrade with a cleanup, so that the next hop can reuse the disk space."""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, planned_steps
from kubectl_upgrade.steps.software.binaries import PullImages
from kubectl_upgrade.steps.software.clean_up import CleanUp


def with_clean_up(hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
    """Clean up on the nodes that have pulled the hop's images. Rollbacks and maintenance delete nothing."""
    return tuple(_cleaned(hop) if hop.from_ < hop.to else hop for hop in hops)


def _cleaned(hop: Hop) -> Hop:
    pulling = next(stage for stage in hop.stages if stage.steps_of(PullImages))
    steps = planned_steps(CleanUp(after=hop.to, keep_images_from=hop.from_))
    return replace(hop, stages=(*hop.stages, replace(pulling, stage="clean-up", steps=steps)))
