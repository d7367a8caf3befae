"""Takes one node through a stage (gate, fence, steps), and handles a step that fails.

The other kinds of targets (the whole cluster, a MachineDeployment, a Cluster) take the same path where it applies.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial

from kubectl_upgrade.engine.cleanup.clean_up import remove_marks_of_skipped
from kubectl_upgrade.engine.gates.gate import may_be_drained_now, may_prepare_ahead, pass_gate
from kubectl_upgrade.engine.gates.health_gate import require_health_after_boot
from kubectl_upgrade.engine.on_nodes.actions import ActionRunner
from kubectl_upgrade.engine.on_nodes.fences import fence_node, remove_late_fence
from kubectl_upgrade.engine.on_nodes.forecast import forecast_in_run
from kubectl_upgrade.engine.on_nodes.hooks import return_to_service, run_hook
from kubectl_upgrade.engine.on_nodes.past_actions import PROOFS, PastActions
from kubectl_upgrade.engine.on_nodes.pod_test import judging_pod_test
from kubectl_upgrade.engine.on_nodes.reboots import if_lost
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.events import Note, StepBegins, StepEnds, StepSays
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, retry_ssh, unanswered
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.engine.worker_queue import Turn
from kubectl_upgrade.facts.nodes import node_object
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    LockedError,
    NodeSkippedError,
    NodeUnreachableError,
    NotFoundError,
    StepError,
    StoppedError,
    UpgradeError,
)
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.records import NOTHING_RAN
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.plan import PlannedStep, StepId
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Action, NodeTarget, Step, Target, WholeCluster, Worker, machine
from kubectl_upgrade.steps.draining.drain import DrainNode, UnmarkNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.hooks import BeforeDrain, Hook
from kubectl_upgrade.steps.maintenance import WaitMachine
from kubectl_upgrade.steps.waits import WaitEtcd

# how long to retry when asking the API whether a failed worker still exists
_LEFT_SECONDS = 30


async def work_on(run: Run, stage_target: StageTarget, turn: Turn | None = None) -> None:
    """Run the remaining steps of a stage on one target. A worker has a `turn` if its stage prepares ahead.

    A stop request raises StoppedError before the next step. A worker is skipped if it cannot be drained, or if it
    leaves the cluster in the meantime.
    """
    if str(stage_target) in run.history.targets_done:
        return
    past = PastActions(run, stage_target)
    try:
        run.raise_if_stopped(str(stage_target))
        await _do_all(run, past, turn)
    except (LockedError, StoppedError):
        raise
    except NodeSkippedError as skipped:
        await _skip(run, past, skipped)
    except UpgradeError:
        gone = await _reason_to_leave_out(run, stage_target.target)
        if not gone:
            raise
        run.note(f"{stage_target.target.name} {gone}: skipped")
        await remove_marks_of_skipped(run, stage_target.target)
        await run.history.record("target-done", stage_target, between=0, left=True)
    finally:
        run.working_on.discard(stage_target.target.name)


async def _do_all(run: Run, past: PastActions, turn: Turn | None) -> None:
    clock, stage_target = run.world.clock, past.stage_target
    begun = run.history.has_begun(stage_target)
    between = await _await_turn(run, past, turn) if turn else None
    began = clock.monotonic()
    await pass_gate(run, stage_target, begun=begun)
    gate = clock.monotonic() - began
    run.baseline_is_fresh = False
    if between is None:
        between = await _begin(run, past, begun=begun)
    if turn:
        turn.let_next_prepare()
    between += await _do_steps(run, past, stage_target.stage.steps_in_turn)
    await run.history.record("target-done", stage_target, gate=round(gate, 3), between=round(between, 3))


async def _await_turn(run: Run, past: PastActions, turn: Turn) -> float | None:
    """Wait for a worker's turn, and prepare it meanwhile. Returns the seconds outside steps; None if not begun."""
    between = None
    try:
        if not turn.come.is_set() and await may_prepare_ahead(run, past.stage_target):
            between = await _begin(run, past, begun=False)
    except UpgradeError:
        # a failure stops the run, which would leave the workers before this one drained
        await turn.come.wait()
        raise
    await turn.come.wait()
    run.raise_if_stopped(str(past.stage_target))
    return between


async def _begin(run: Run, past: PastActions, *, begun: bool) -> float:
    """Fence the target, and run the steps that may precede its turn. Returns the seconds spent outside steps."""
    clock, stage_target = run.world.clock, past.stage_target
    began = clock.monotonic()
    run.raise_if_stopped(str(stage_target))
    await run.history.record("target-begins", stage_target)
    if not isinstance(stage_target.target, WholeCluster):
        unused = await _fence(run, stage_target.target)
        # no need to probe the node if both the fence and the journal show that nothing has run on it
        past.found = HostFacts(run=NOTHING_RAN) if unused and not begun else await _read_node(run, stage_target.target)
    await _name_in_lock(run, stage_target)
    before_steps = clock.monotonic() - began
    return before_steps + await _do_steps(run, past, stage_target.stage.steps_ahead)


async def _do_steps(run: Run, past: PastActions, steps: Sequence[PlannedStep]) -> float:
    """Run these steps. Returns the seconds spent outside them."""
    began, in_steps = run.world.clock.monotonic(), 0.0
    for planned in steps:
        run.raise_if_stopped(str(past.stage_target))
        in_steps += await do_step(run, past, planned)
    return run.world.clock.monotonic() - began - in_steps


async def do_step(run: Run, past: PastActions, planned: PlannedStep) -> float:
    """Run a step, unless it is known to be done. Returns its duration, excluding the wait for other drains."""
    if past.is_done(planned):
        return 0.0
    try:
        async with _turn_to_drain(run, past.stage_target, planned.step):
            return await _run_step(run, past, planned)
    except (StepError, StoppedError) as error:
        if isinstance(planned.step, DrainNode):
            await return_to_service(run, past.stage_target, error)
        raise


async def _run_step(run: Run, past: PastActions, planned: PlannedStep) -> float:
    """Run a step between two entries in the journal. Returns its seconds."""
    clock, stage_target, step = run.world.clock, past.stage_target, planned.step
    step_id, action = stage_target.id_of(planned), past.action(planned)
    run.watch(StepBegins(step_id, step.TITLE))
    began = clock.monotonic()
    await run.history.record("step-begins", step_id)
    already, recorded = False, list[str]()
    try:
        if isinstance(step, Hook):
            await _require_lock(run, stage_target.target)
            async with _named_in_lock(run, stage_target, step_id):
                await run_hook(run, stage_target.target, step_id, step)
        elif isinstance(stage_target.target, WholeCluster):
            already = await _call_api(run, stage_target.target, step, step_id, recorded)
        elif action is not None:
            await _require_lock(run, stage_target.target)
            async with _named_in_lock(run, stage_target, step_id if action.reboots else None):
                await _act(run, past, planned, stage_target.target, action, recorded)
        else:
            already = await _call_api(run, stage_target.target, step, step_id, recorded)
            if isinstance(step, WaitMachine):
                await require_health_after_boot(run, stage_target.target, step.timeout_seconds)
    except UpgradeError as error:
        seconds = clock.monotonic() - began
        if (
            isinstance(error, StepError)
            and not isinstance(stage_target.target, WholeCluster)
            and not isinstance(step, Hook)
        ):
            await _keep_evidence(run, stage_target.target, step_id, error)
        run.watch(StepEnds(step_id, "failed", seconds))
        await run.history.record("step-failed", step_id, seconds=round(seconds, 3), message=str(error))
        raise
    seconds = clock.monotonic() - began
    if isinstance(step, WaitEtcd):
        run.etcd_settled_at = clock.monotonic()
    run.watch(StepEnds(step_id, "already" if already else "done", seconds))
    details = {"told": recorded} if recorded else {}
    await run.history.record("step-done", step_id, seconds=round(seconds, 3), already=already, **details)
    return seconds


async def _fence(run: Run, target: NodeTarget) -> bool:
    """Fence the node. An error includes the node's name, not only its address."""
    try:
        return await fence_node(run, target)
    except NodeUnreachableError as error:
        fix = f"{error.fix}; {if_lost(run.plan, target)}"
        raise NodeUnreachableError(f"{target.name} is unreachable: {error.message}", fix) from error


async def _read_node(run: Run, target: NodeTarget) -> Maybe[HostFacts]:
    """Read what earlier applies left on the node. This retries, because the node may be booting."""

    async def ask() -> HostFacts:
        found = (await probe_hosts(run.world.nodes, [machine(target)], PROOFS))[target.name]
        if isinstance(found, Unknown):
            raise NodeUnreachableError(found.reason)
        return found

    try:
        return await retry_ssh(run.world.clock, ask)
    except NodeUnreachableError as error:
        return Unknown(error.message)


async def _name_in_lock(run: Run, stage_target: StageTarget) -> None:
    """Record the current target in the lock. If the lock was lost, remove the fence that was just set on a worker."""
    try:
        await run.api(lambda: lock.note_step(run.world.cluster, run.fence, str(stage_target)))
    except LockedError:
        if isinstance(stage_target.target, Worker):
            await remove_late_fence(run, stage_target.target)
        raise


@asynccontextmanager
async def _named_in_lock(run: Run, stage_target: StageTarget, step_id: StepId | None) -> AsyncIterator[None]:
    """Record a step in the lock while it runs, because `status` cannot otherwise see a hook or a rebooting node."""
    if step_id is None:
        yield
        return

    async def name(subject: StepId | StageTarget) -> None:
        # ignore errors: the only API server may be unavailable
        with suppress(ApiError):
            await lock.note_step(run.world.cluster, run.fence, str(subject))

    await name(step_id)
    try:
        yield
    except UpgradeError:
        await name(stage_target)
        raise
    await name(stage_target)


@asynccontextmanager
async def _turn_to_drain(run: Run, stage_target: StageTarget, step: Step) -> AsyncIterator[None]:
    """Let a drain wait for others that need the same PodDisruptionBudget, and measure it. Other steps start at once."""
    hop, stage, target = stage_target
    if isinstance(step, BeforeDrain) and isinstance(target, Worker):
        await may_be_drained_now(run, hop, stage, target)
    if not isinstance(step, DrainNode):
        yield
        return
    async with run.drains.turn(run.world, target.name, lambda why: run.note(f"{target.name}: {why}")):
        run.raise_if_stopped(str(stage_target))
        if isinstance(target, Worker):
            await may_be_drained_now(run, hop, stage, target)
        began = run.world.clock.monotonic()
        try:
            yield
        finally:
            run.drain_seconds[f"{hop.to}/{stage.stage}"] += run.world.clock.monotonic() - began


async def _require_lock(run: Run, target: Target) -> None:
    """Raise LockedError if another client has taken over the run; it may not have fenced this node yet.

    While the API server is down, only the fence protects control planes.
    """
    timeout = 0 if isinstance(target, ControlPlane) else API_PATIENCE_SECONDS
    try:
        await run.api(lambda: lock.require(run.world.cluster, run.fence), timeout)
    except ApiError as error:
        if not isinstance(target, ControlPlane) or not unanswered(error):
            raise


async def _act(  # noqa: PLR0913, PLR0917 - the step, its target, and its lines for the report
    run: Run, past: PastActions, planned: PlannedStep, target: NodeTarget, action: Action, recorded: list[str]
) -> None:
    """Run the step's action on the node, or attach to it."""
    step_id = past.stage_target.id_of(planned)

    def progress(line: str) -> None:
        # lines from `warn` in node/lib/action.sh are shown even without --verbose
        warning = line.removeprefix("Attention: ")
        run.watch(StepSays(step_id, line) if warning == line else Note(f"{target.name}: {warning}"))

    def may_retry(unit: str) -> bool:
        # a forecast also fails when its client is killed, and finds a real deadlock again
        return run.campaign is None or isinstance(planned.step, ForecastDrains) or run.campaign.may_retry(unit)

    runner = ActionRunner(
        nodes=run.world.nodes,
        clock=run.world.clock,
        machine=machine(target),
        fence=run.fence,
        id=step_id,
        last=past.attempt(planned),
        if_lost=if_lost(run.plan, target),
        may_retry=may_retry,
        on_failure=run.failed_units.add,
        progress=progress,
    )
    if isinstance(planned.step, ForecastDrains):
        await forecast_in_run(run, past.stage_target.hop, planned.step, runner, action, recorded.append)
        return
    with judging_pod_test(run, past.stage_target, planned, runner.printed):
        await planned.step.run(step_context(run, target, step_id, partial(runner, action), recorded.append))


async def _call_api(run: Run, target: Target, step: Step, step_id: StepId, recorded: list[str]) -> bool:
    """Run a step that waits or uses the API. Returns True if it was already done."""
    context = step_context(run, target, step_id, record=recorded.append)
    if not step.WAITS and await run.api(lambda: step.done(context)):
        return True
    await run.api(lambda: step.run(context))
    return False


async def _keep_evidence(run: Run, target: NodeTarget, step_id: StepId, error: StepError) -> None:
    """Save the node's logs, containers and disk usage in the run's directory, and add the file's path to the error."""
    try:
        host = (await probe_hosts(run.world.nodes, [machine(target)], ("evidence",)))[target.name]
        evidence = host.evidence if isinstance(host, HostFacts) else host
        if isinstance(evidence, str):
            where = await run.history.journal.keep(step_id.file, evidence)
            error.add_note(f"diagnostics from {target.name} (logs, containers, disk usage): {where}")
        else:
            run.note(f"could not collect diagnostics from {target.name}: {evidence.reason}")
    except UpgradeError as failure:  # the first error matters more
        run.note(f"could not save the diagnostics from {target.name}: {failure.message}")


async def _skip(run: Run, past: PastActions, skipped: NodeSkippedError) -> None:
    """Remove the run's label and record why the node was skipped. The next apply retries it.

    Raises StepError if the node is partly upgraded: a user uncordoned it, and its new pods cannot be evicted.
    """
    hop, stage, target = past.stage_target
    drained = next(planned for planned in stage.steps if isinstance(planned.step, DrainNode))
    acted = [planned.name for planned in past.actions_after(drained) if past.has_acted(planned)]
    if acted:
        done = f"{target.name} is partly upgraded ({', '.join(acted)} done)"
        raise StepError(f"{done}, so it cannot be skipped: {skipped}", fix=skipped.fix) from skipped
    context = step_context(run, target, StepId(str(hop.to), stage.stage, target.name, ""))
    await run.api(lambda: UnmarkNode().run(context))
    await run.history.record("target-skipped", past.stage_target, message=str(skipped))
    run.note(f"{target.name} is skipped: {skipped}")


async def _reason_to_leave_out(run: Run, target: Target) -> str:
    """Why a failed worker is no longer part of the run: it was deleted, replaced or upgraded further. Else empty."""
    if not isinstance(target, Worker):
        return ""
    path = f"/api/v1/nodes/{target.name}"
    try:
        node = node_object(await run.api(lambda: run.world.cluster.get(path), _LEFT_SECONDS))
    except NotFoundError:
        return "has left the cluster"
    except (AccessError, KeyError, ValueError):
        return ""  # the first error matters more
    if node.uid != target.uid:
        return "was replaced after the plan was created"
    return (
        f"is now at {node.kubelet}, which is newer than the target version" if node.kubelet > run.plan.highest else ("")
    )
