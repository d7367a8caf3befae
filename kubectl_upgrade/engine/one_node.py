"""Takes one node through a stage: its gate, its fence, its steps and its recovery.

The other kinds of targets (the whole cluster, a MachineDeployment, a Cluster) take the same path where it applies.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from kubectl_upgrade.engine.cleanup.clean_up import remove_marks_of_skipped
from kubectl_upgrade.engine.cleanup.unfinished_nodes import reason_to_leave_out, skip_node
from kubectl_upgrade.engine.gates.gate import control_plane_may_stop, has_passed_gate, may_prepare_ahead, pass_gate
from kubectl_upgrade.engine.gates.node_gate import require_node_recovered
from kubectl_upgrade.engine.gates.record_node import record_node
from kubectl_upgrade.engine.next_stage import EarlyStart, NextStage
from kubectl_upgrade.engine.on_nodes.fences import fence_node, remove_late_fence, was_unused
from kubectl_upgrade.engine.on_nodes.past_actions import PROOFS, PastActions
from kubectl_upgrade.engine.on_nodes.reboots import if_lost
from kubectl_upgrade.engine.one_step import do_step
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.worker_queue import Turn
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import (
    LockedError,
    NodeSkippedError,
    NodeUnreachableError,
    StoppedError,
    UpgradeError,
)
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.records import NOTHING_RAN
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import NodeTarget, WholeCluster, Worker, machine


async def work_on(run: Run, stage_target: StageTarget, turn: Turn | None = None) -> None:
    """Run the remaining steps of a stage on one target. A worker of a pool has a `turn`.

    A stop request raises StoppedError before the next step. A worker is skipped if it cannot be drained, or if it
    leaves the cluster in the meantime. A worker counts towards maxUnavailable until it has recovered.
    """
    if str(stage_target) in run.history.targets_done:
        return
    early = run.state(NextStage).started.get(str(stage_target))
    try:
        await _do_or_skip(run, early.past if early else PastActions(run, stage_target), turn)
        await require_node_recovered(run, stage_target)
    finally:
        run.working_on.discard(stage_target.target.name)


async def _do_or_skip(run: Run, past: PastActions, turn: Turn | None) -> None:
    stage_target = past.stage_target
    try:
        run.raise_if_stopped(str(stage_target))
        await _do_all(run, past, turn)
    except (LockedError, StoppedError):
        raise
    except NodeSkippedError as skipped:
        await skip_node(run, past, skipped)
    except UpgradeError:
        gone = await reason_to_leave_out(run, stage_target.target)
        if not gone:
            raise
        run.note(f"{stage_target.target.name} {gone}: skipped")
        await remove_marks_of_skipped(run, stage_target.target)
        await run.history.record("target-done", stage_target, between=0, left=True)


async def _do_all(run: Run, past: PastActions, turn: Turn | None) -> None:
    clock, stage_target = run.world.clock, past.stage_target
    early = run.state(NextStage).started.pop(str(stage_target), None)
    begun = not early and await has_passed_gate(run, stage_target)
    between = await _await_turn(run, past, turn) if turn else None
    if early:
        if early.error:
            raise early.error
        between = early.between
        await _name_in_lock(run, stage_target)
    began = clock.monotonic()
    await pass_gate(run, stage_target, begun=begun)
    gate = clock.monotonic() - began
    if between is None:
        between = await _begin(run, past)
    if turn:
        turn.let_next_prepare()
    began = clock.monotonic()
    await record_node(run, stage_target, begun=begun)
    gate += clock.monotonic() - began
    between += await _do_steps(run, past, stage_target.stage.steps_in_turn)
    await run.history.record("target-done", stage_target, gate=round(gate, 3), between=round(between, 3))


async def _await_turn(run: Run, past: PastActions, turn: Turn) -> float | None:
    """Wait for a worker's turn, and prepare it meanwhile. Returns the seconds outside steps; None if not begun."""
    between = None
    try:
        if not turn.come.is_set() and await may_prepare_ahead(run, past.stage_target):
            between = await _begin(run, past)
    except UpgradeError:
        # a failure stops the run, which would leave the workers before this one drained
        await turn.come.wait()
        raise
    await turn.come.wait()
    run.raise_if_stopped(str(past.stage_target))
    return between


async def _begin(run: Run, past: PastActions) -> float:
    """Fence the target, and run the steps that may precede its turn. Returns the seconds spent outside steps."""
    clock, stage_target = run.world.clock, past.stage_target
    began = clock.monotonic()
    run.raise_if_stopped(str(stage_target))
    begun = run.history.has_begun(stage_target)
    await run.history.record("target-begins", stage_target)
    if not isinstance(stage_target.target, WholeCluster):
        unused = await _fence(run, stage_target.target)
        # If both the fence and the journal show that nothing of this stage has run, there is nothing to verify. It is
        # enough to know that the node still responds.
        is_new = not begun and was_unused(run, stage_target.target)
        if is_new and unused:
            past.found = HostFacts(run=NOTHING_RAN)
        else:
            past.found = await _read_node(run, stage_target.target, ("run",) if is_new else PROOFS)
    await _name_in_lock(run, stage_target)
    before_steps = clock.monotonic() - began
    return before_steps + await _do_steps(run, past, stage_target.stage.steps_ahead)


async def _do_steps(run: Run, past: PastActions, steps: Sequence[PlannedStep]) -> float:
    """Run these steps. Returns the seconds spent outside them."""
    began, in_steps = run.world.clock.monotonic(), 0.0
    for planned in steps:
        run.raise_if_stopped(str(past.stage_target))
        # once a later action has started, this node's etcd member may be down
        overlaps = planned is run.state(NextStage).during and not any(map(past.attempt, past.actions_after(planned)))
        in_steps += await (_do_while_others_prepare if overlaps else do_step)(past, planned)
    return run.world.clock.monotonic() - began - in_steps


async def _do_while_others_prepare(past: PastActions, planned: PlannedStep) -> float:
    """Run the step while nodes of the next stage prepare. Returns the seconds until both have ended."""
    run, began = past.run, past.run.world.clock.monotonic()

    async def own_step() -> None:
        try:
            await do_step(past, planned)
        except UpgradeError:
            run.state(NextStage).waiting.clear()
            raise

    parts: list[Callable[[], Awaitable[None]]] = [own_step, lambda: _prepare_next_stage(run)]
    await run_limited(lambda part: part(), parts)
    await _name_in_lock(run, past.stage_target)
    if isinstance(target := past.stage_target.target, ControlPlane):
        # the other control planes have installed packages since this node's gate checked them
        await control_plane_may_stop(
            run.world, run.plan, target.name, short_run_id=run.short_id, begun=True, settled=True
        )
    return run.world.clock.monotonic() - began


async def _prepare_next_stage(run: Run) -> None:
    """Prepare its nodes one at a time. A control plane's failure stops the run before the first one is drained."""
    following = run.state(NextStage)
    while following.waiting:
        stage_target = following.waiting.pop(0)
        if not await may_prepare_ahead(run, stage_target):
            continue
        early = following.started[str(stage_target)] = EarlyStart(PastActions(run, stage_target))
        try:
            early.between = await _begin(run, early.past)
        except UpgradeError as error:
            if isinstance(error, LockedError | StoppedError) or not isinstance(stage_target.target, Worker):
                raise
            early.error = error


async def _fence(run: Run, target: NodeTarget) -> bool:
    """Fence the node. An error includes the node's name, not only its address."""
    try:
        return await fence_node(run, target)
    except NodeUnreachableError as error:
        fix = f"{error.fix}; {if_lost(run.plan, target)}"
        raise NodeUnreachableError(f"{target.name} is unreachable: {error.message}", fix) from error


async def _read_node(run: Run, target: NodeTarget, facts: Sequence[str]) -> Maybe[HostFacts]:
    """Read what earlier applies left on the node. This retries, because the node may be booting."""

    async def ask() -> HostFacts:
        found = (await probe_hosts(run.world.nodes, [machine(target)], facts))[target.name]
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
