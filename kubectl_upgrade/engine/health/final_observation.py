"""Waits at the end of a run until failures that its last disruptive steps may have caused would be visible."""

from datetime import datetime
from math import ceil

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode

# By default, a probe fails three times in 30 s. The kubelet then has to report that.
_PROBE_SECONDS = 35
# By default, the node controller marks a Node NotReady after 50 s without a heartbeat, and checks every 5 s.
# heartbeats.py covers the cases in which it takes longer.
LONGEST_OBSERVATION_SECONDS = 60
_SLICE_SECONDS = 5


def observation_seconds(step: Step, *, control_plane: bool) -> int:
    """How long the effects of a step may take to show. A worker's own steps have already seen its kubelet report."""
    if control_plane and step.RESTARTS:
        return LONGEST_OBSERVATION_SECONDS
    return _PROBE_SECONDS if step.RESTARTS or isinstance(step, DrainNode) else 0


async def wait_for_effects(run: Run) -> None:
    """Wait until every finished step of the run is at least its `observation_seconds` old."""
    clock = run.world.clock
    seconds = ceil(_seconds_left(run, clock.now()))
    if seconds > 0:
        run.note(f"waiting {seconds} s for probes and node heartbeats to show the effects of the last change")
    for left in range(seconds, 0, -_SLICE_SECONDS):
        run.raise_if_stopped("waiting for the effects of the last change")
        await clock.sleep(min(left, _SLICE_SECONDS))


def _seconds_left(run: Run, now: datetime) -> float:
    history, left = run.history, 0.0
    # this journal may lack a step that another client finished just before this one took over
    if history.shared:
        left = LONGEST_OBSERVATION_SECONDS - history.total_seconds
    for stage_target in stage_targets(run.plan):
        for planned in stage_target.stage.steps:
            seconds = observation_seconds(planned.step, control_plane=isinstance(stage_target.target, ControlPlane))
            if seconds and (ended := history.steps_ended.get(str(stage_target.id_of(planned)))):
                left = max(left, seconds - (now - ended).total_seconds())
    return min(left, LONGEST_OBSERVATION_SECONDS)
