"""The conditions for starting a drain: the maintenance window, the stage's drain limit, and other drains."""

from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from kubectl_upgrade.engine.gates.drain_turns import DrainTurns
from kubectl_upgrade.engine.gates.timeout_extensions import declared_extension
from kubectl_upgrade.engine.gates.windows import require_worker_window
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.resume.evidence import read_phase
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Worker


@dataclass(slots=True)
class DrainTimes:
    """How long the drains of this apply have taken."""

    seconds: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))
    """by `hop/stage`"""


@asynccontextmanager
async def turn_to_drain(call: StepCall[DrainNode]) -> AsyncIterator[None]:
    """Let a drain wait for others that need the same PodDisruptionBudget, and measure it."""
    run, (hop, stage, target) = call.run, call.stage_target
    async with run.state(DrainTurns).turn(run, target.name):
        run.raise_if_stopped(str(call.stage_target))
        await require_drain_allowed(call)
        began = run.world.clock.monotonic()
        try:
            yield
        finally:
            run.state(DrainTimes).seconds[str(hop.id_of(stage))] += run.world.clock.monotonic() - began


async def require_drain_allowed(call: StepCall[Step]) -> None:
    """Raise StoppedError if the maintenance window or the stage's drainLimitSeconds forbids a worker's drain.

    Both were checked before the worker started, but its earlier steps have taken time since.
    """
    run, (hop, stage, target) = call.run, call.stage_target
    if isinstance(target, Worker) and not await is_drained(run, hop, stage, target):
        require_worker_window(run, hop, stage, extension=await declared_extension(run, stage, target.name))
        require_drain_limit(run, hop, stage)


async def is_drained(run: Run, hop: Hop, stage: Stage, worker: Worker) -> bool:
    """Whether this run has drained the worker, and it is still cordoned.

    In a stage without a drain, the result is whether the run has disrupted the worker. After a takeover the journal may
    lack the drain, so any disrupted worker that is cordoned counts.
    """
    stage_target = StageTarget(hop, stage, worker)
    drains = {str(stage_target.id_of(planned)) for planned in stage.steps if isinstance(planned.step, DrainNode)}
    if drains:
        finished = drains <= run.history.steps_done
        if not finished and run.fence.epoch == 1:  # no takeover, so the journal is complete
            return False
        if not any(node.uid == worker.uid and node.cordoned for node in await run.api(run.node_list.fresh)):
            return False
        if finished:
            return True
    return await read_phase(run, stage_target) is Phase.DISRUPTED


def require_drain_limit(run: Run, hop: Hop, stage: Stage) -> None:
    """Raise StoppedError if the stage's drains have used up its drainLimitSeconds in this apply."""
    taken, limit = run.state(DrainTimes).seconds[str(hop.id_of(stage))], stage.drain_limit_seconds
    if limit is not None and taken >= limit:
        raise StoppedError(
            f"{hop.id_of(stage)}: its drains have taken {taken:.0f} s in total, and the plan's limit is {limit} s",
            fix="see above for what delayed them, then run apply again to continue; each apply counts from zero",
        )
