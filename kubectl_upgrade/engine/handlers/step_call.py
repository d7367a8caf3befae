"""Runs one step on one target: through the API, or as an *action*, which is a script on the node.

Two guards keep other clients out: the *lock* is a Lease in the cluster, and the *fence* is a file on each node.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import cast

from kubectl_upgrade.engine.remote.actions import ActionRunner, Attend
from kubectl_upgrade.engine.remote.load_guard import LoadGuard
from kubectl_upgrade.engine.remote.output import report_line
from kubectl_upgrade.engine.remote.reboots import if_lost
from kubectl_upgrade.engine.resume.past_actions import PastActions
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.published_progress import progress_of
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, unanswered
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.model.errors import ApiError, UpgradeError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.base import Action, Step
from kubectl_upgrade.steps.targets import NodeTarget, Target, WholeCluster, machine


@dataclass(slots=True)
class StepCall[S: Step]:
    """A planned step on its target, as the functions in the step table receive it."""

    past: PastActions
    """the run, the target, and the actions that earlier applies have run on it"""
    planned: PlannedStep
    recorded: list[str] = field(default_factory=list)
    """lines for the run's report"""
    already: bool = False
    """the step found its change already made"""

    @property
    def run(self) -> Run:
        return self.past.run

    @property
    def step(self) -> S:
        return cast("S", self.planned.step)

    @property
    def id(self) -> StepId:
        return self.stage_target.id_of(self.planned)

    @property
    def stage_target(self) -> StageTarget:
        return self.past.stage_target

    @property
    def target(self) -> Target:
        return self.stage_target.target

    @property
    def node(self) -> NodeTarget:
        """The target of a node step. An invariant of the plan ensures that it is a node."""
        if isinstance(self.target, WholeCluster):
            raise TypeError(f"{self.target.name} is not a node")
        return self.target

    def other_step_of_hop[Kind: Step](self, kind: type[Kind]) -> StepCall[Kind] | None:
        """The hop's first step of this kind, to be repeated on this call's node."""
        planned = (step for stage in self.stage_target.hop.stages for step in stage.steps)
        return next((StepCall(self.past, step) for step in planned if isinstance(step.step, kind)), None)


async def run_step(call: StepCall[Step]) -> None:
    """Run the step's action on its node. A step without an action waits, or uses the API."""
    run, step = call.run, call.step
    if call.past.action(call.planned) is not None:
        async with action_runner(call) as (runner, action):
            act = partial(run_guarded, call, runner, action)
            await step.run(step_context(run, call.target, call.id, act, call.recorded.append))
        return
    context = step_context(run, call.target, call.id, record=call.recorded.append)
    call.already = not step.WAITS and await run.api(lambda: step.done(context))  # a wait always runs
    if not call.already:
        await run.api(lambda: step.run(context))


async def run_guarded(call: StepCall[Step], runner: ActionRunner, action: Action, attend: Attend | None = None) -> str:
    """Run an action and return its output. On a control plane, the LoadGuard protects the API server from it."""
    if isinstance(call.target, ControlPlane):
        return await call.run.state(LoadGuard).run(runner, action, attend)
    return await runner(action, attend)


@asynccontextmanager
async def action_runner(call: StepCall[Step]) -> AsyncIterator[tuple[ActionRunner, Action]]:
    """Confirm the lock, then provide the step's action and the runner that starts it or attaches to it."""
    run, target, action = call.run, call.node, call.past.action(call.planned)
    if action is None:
        raise TypeError(f"{call.id} has no action")
    runner = ActionRunner(
        nodes=run.world.nodes,
        clock=run.world.clock,
        machine=machine(target),
        fence=run.fence,
        id=call.id,
        last=call.past.attempt(call.planned),
        stop=run.stop,
        preparatory=call.stage_target.stage.is_non_disruptive and not call.stage_target.stage.is_best_effort,
        reboots="machine" in call.planned.step.RESTARTS,
        if_lost=lambda: if_lost(run, target),
        may_retry=lambda unit: run.campaign is None or run.campaign.may_retry(unit),
        on_failure=run.failed_units.add,
        progress=partial(report_line, run.watch, call.id),
    )
    await require_lock(run, target)
    async with named_in_lock(call) if runner.reboots else nullcontext():
        yield runner, action


async def require_lock(run: Run, target: Target) -> None:
    """Raise LockedError if another client has taken over the run; it may not have fenced this node yet.

    A control plane continues without an answer, because its own API server may be the one that is down.
    """
    timeout = 0 if isinstance(target, ControlPlane) else API_PATIENCE_SECONDS
    try:
        await run.api(lambda: lock.require(run.world.cluster, run.fence), timeout)
    except ApiError as error:
        if not isinstance(target, ControlPlane) or not unanswered(error):
            raise


@asynccontextmanager
async def named_in_lock(call: StepCall[Step]) -> AsyncIterator[None]:
    """Record a step in the lock while it runs, because `status` cannot otherwise see a hook or a rebooting node."""
    run = call.run

    async def name(subject: StepId | StageTarget) -> None:
        # ignore errors: the only API server may be unavailable
        with suppress(ApiError):
            await lock.note_step(run.world.cluster, run.fence, str(subject), progress_of(run))

    await name(call.id)
    try:
        yield
    except UpgradeError:
        await name(call.stage_target)
        raise
    await name(call.stage_target)
