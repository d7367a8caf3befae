"""Applies the maintenance window to the control planes. Stages of pools get it in planner/pools/workers.py."""

from collections.abc import Sequence
from dataclasses import replace

from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.planfile.plan import Hop
from kubectl_upgrade.planfile.stages.sequences import sequences


def with_window(
    hops: tuple[Hop, ...], window: Window | None, control_planes: Sequence[ControlPlane]
) -> tuple[Hop, ...]:
    """Set the window on the stages that change control planes, and on the others in their sequence.

    A sequence is a series of stages that a window never interrupts (planfile/stages/sequences.py). It includes the
    backup and the trial, which should be recent when the first control plane is replaced.
    """
    if window is None:
        return hops
    names = [node.name for node in control_planes]

    def held(hop: Hop) -> Hop:
        chosen = {stage.stage for sequence in sequences(hop, names) if sequence.changing for stage in sequence.stages}
        return replace(hop, stages=tuple(replace(s, window=window) if s.stage in chosen else s for s in hop.stages))

    return tuple(map(held, hops))
