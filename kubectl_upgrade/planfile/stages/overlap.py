"""Finds the step of the previous stage during which the nodes of a stage with prepareAhead may prepare.

That must be a step that mostly waits, and during which every etcd member runs. While one member is
stopped, each write needs the disks of all others in a cluster of three, so no control plane installs packages then.
"""

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.steps.components.control_plane import KubeadmPreflight
from kubectl_upgrade.steps.waits import WaitAddOns


def overlapped_step(hop: Hop, stage: Stage) -> PlannedStep | None:
    """The step during which this stage prepares, if any. It belongs to the previous stage, which has one target."""
    index = [other.stage for other in hop.stages].index(stage.stage) if stage.steps_ahead else 0
    if not index or (previous := hop.stages[index - 1]).after is not None:
        return None
    if stage.works_on_pool:
        # any later step may wait for something that the preparation needs
        return previous.steps[-1] if isinstance(previous.steps[-1].step, WaitAddOns) else None
    first, others = previous.targets, stage.targets
    if not (isinstance(first, tuple) and isinstance(others, tuple)) or len(first) != 1 or first[0] in others:
        return None
    # only a stage with a gate has verified that the other control planes are healthy
    step = next((planned for planned in previous.steps if not planned.step.RUNS_BEFORE_TURN), None)
    return step if step and isinstance(step.step, KubeadmPreflight) and not previous.is_non_disruptive else None
