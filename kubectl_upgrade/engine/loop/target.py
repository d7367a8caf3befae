"""Takes one target, usually a node, through a stage. `work_on` has the whole sequence.

The node waits for its *turn* in its pool's queue, and then at its *gate* until the cluster can spare it. The run then
records what the node runs, performs the steps, and waits until everything that was recorded is back.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from kubectl_upgrade.engine.cleanup.clean_up import remove_marks_of_skipped
from kubectl_upgrade.engine.cleanup.unfinished_nodes import LEFT, REPLACED, reason_to_leave_out, skip_node
from kubectl_upgrade.engine.gates.gate import pass_gate
from kubectl_upgrade.engine.health.deleted_workers import require_harmless_departure
from kubectl_upgrade.engine.health.health_gate import observe_health
from kubectl_upgrade.engine.health.leaving_workers import wait_if_leaving
from kubectl_upgrade.engine.health.node_gate import require_node_recovered
from kubectl_upgrade.engine.health.record_node import record_node
from kubectl_upgrade.engine.loop.next_stage import NextStage, do_step_while_next_stage_prepares
from kubectl_upgrade.engine.loop.visit import Visit
from kubectl_upgrade.engine.loop.worker_queue import Turn
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import LockedError, NodeSkippedError, StoppedError, UpgradeError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import Worker


async def work_on(run: Run, stage_target: StageTarget, turn: Turn | None = None) -> None:
    """Run the remaining steps of a stage on one target. A worker of a pool has a `turn`.

    A stop request raises StoppedError before the next step. A worker is skipped if it cannot be drained, or if it
    leaves the cluster for other reasons. A worker counts towards maxUnavailable until it has recovered.
    """
    if str(stage_target) in run.history.targets_done:
        return
    run.raise_if_stopped(str(stage_target))
    # A best-effort stage never stops the run, so it simply omits a worker that is gone.
    if stage_target.stage.is_best_effort and await reason_to_leave_out(run, stage_target.target):
        await run.history.record(journal_event.TargetDone(str(stage_target), between=0))
        return
    # The visit already exists if the node has prepared during the previous stage.
    visit = run.state(NextStage).visits.pop(str(stage_target), None) or await Visit.of(run, stage_target)
    try:
        async with _skipping_if_necessary(run, visit):
            await _wait_for_turn(run, visit, turn)
            with visit.at_gate.running(run):
                await pass_gate(run, stage_target, visit.phase)
            # Connect even if the node has prepared ahead, because it must not be drained unless it still responds.
            await visit.connect()
            await visit.prepare()
            if turn:
                turn.let_next_prepare()
            with visit.at_gate.running(run):
                await record_node(run, stage_target, visit.phase)
            await visit.run_steps(stage_target.stage.steps_in_turn, do_step_while_next_stage_prepares)
            await visit.record_done()
        await require_node_recovered(run, stage_target, meanwhile=partial(observe_health, run))
    finally:
        run.working_on.discard(stage_target.target.name)


async def _wait_for_turn(run: Run, visit: Visit, turn: Turn | None) -> None:
    """Prepare while other workers are upgraded. If that fails, raise the error only once it is this node's turn."""
    if turn and not turn.come.is_set():
        await visit.prepare_ahead()
        await turn.come.wait()
    if visit.error:
        raise visit.error
    run.raise_if_stopped(str(visit.past.stage_target))


@asynccontextmanager
async def _skipping_if_necessary(run: Run, visit: Visit) -> AsyncIterator[None]:
    """Suppress an error of the block if the plan allows skipping the node, or if the node has left the cluster."""
    stage_target = visit.past.stage_target
    try:
        yield
    except LockedError, StoppedError:
        raise
    except NodeSkippedError as skipped:
        await skip_node(run, visit.past, skipped)
    except UpgradeError as error:
        if stage_target.stage.is_best_effort:
            await run.history.record(journal_event.TargetDone(str(stage_target), between=0))
            first_step = stage_target.stage.steps[0].step
            run.note(f"{stage_target.target.name}: {first_step.failure_note(error.message)}")
            return
        if isinstance(stage_target.target, Worker):
            await wait_if_leaving(run, stage_target.target.name)
        why_gone = await reason_to_leave_out(run, stage_target.target)
        # If a gate has stopped the whole run, this worker's absence is not what caused the error.
        if not why_gone or run.stop.reason:
            raise
        await remove_marks_of_skipped(run, stage_target.target)
        await run.history.record(journal_event.TargetDone(str(stage_target), between=0, left=True))
        if why_gone in {LEFT, REPLACED}:
            await require_harmless_departure(run, stage_target.target.name, replaced=why_gone == REPLACED)
        run.note(f"{stage_target.target.name} {why_gone}: skipped")
