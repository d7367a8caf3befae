"""Overlaps two stages to save time: the nodes of the next stage run their first, non-disruptive steps while a step of
the current stage is in progress.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.engine.gates.control_plane_gate import control_plane_may_stop
from kubectl_upgrade.engine.loop.step import do_step
from kubectl_upgrade.engine.loop.visit import Visit
from kubectl_upgrade.engine.resume.past_actions import PastActions
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import LockedError, StoppedError, UpgradeError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.planfile.stages.overlap import overlapped_step
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import Target


@dataclass(slots=True)
class NextStage:
    """Which nodes of the next stage may prepare early, and when. Each apply has one instance."""

    during: PlannedStep | None = None
    """the step of the current stage during which they prepare"""
    waiting: list[StageTarget] = field(default_factory=list)
    visits: dict[str, Visit] = field(default_factory=dict)
    """the work of those that have started, by `hop/stage/target`; their own stage continues it"""

    def announce(self, hop: Hop, stage: Stage, targets: Sequence[Target]) -> None:
        """Let all control planes of this stage prepare early, or the first worker: the others do so in their queue."""
        self.during = overlapped_step(hop, stage)
        if stage.works_on_pool:
            targets = targets[:1]
        self.waiting = [StageTarget(hop, stage, target) for target in targets]


async def do_step_while_next_stage_prepares(past: PastActions, planned: PlannedStep) -> float:
    """Like `do_step`. If the next stage prepares during this step, returns the seconds until both have ended."""
    run, began = past.run, past.run.world.clock.monotonic()
    # Nothing may overlap if an earlier apply has started a later action, because this node's etcd member may be down.
    if planned is not run.state(NextStage).during or past.has_started_after(planned):
        return await do_step(past, planned)

    async def own_step() -> None:
        try:
            await do_step(past, planned)
        except UpgradeError:
            run.state(NextStage).waiting.clear()
            raise

    parts: list[Callable[[], Awaitable[None]]] = [own_step, lambda: _prepare_next_stage(run)]
    await run_limited(lambda part: part(), parts)
    if isinstance(target := past.stage_target.target, ControlPlane):
        # the other control planes have installed packages since this node's gate checked them
        await control_plane_may_stop(
            run.world, run.plan, target.name, short_run_id=run.short_id, disrupted=True, just_verified=True
        )
    return run.world.clock.monotonic() - began


async def _prepare_next_stage(run: Run) -> None:
    """Prepare its nodes one at a time. A control plane's failure stops the run before the first one is drained."""
    following = run.state(NextStage)
    while following.waiting:
        stage_target = following.waiting.pop(0)
        visit = following.visits[str(stage_target)] = await Visit.of(run, stage_target)
        await visit.prepare_ahead()
        # A worker's own failure is kept for its turn, where it counts against maxFailures.
        can_wait = stage_target.stage.works_on_pool and not isinstance(visit.error, LockedError | StoppedError)
        if visit.error and not can_wait:
            raise visit.error
