"""Abort a stopped run: this machine's own, or another one whose id and plan are given."""

from functools import partial

from kubectl_upgrade.advice.continuing import where_the_plan_is
from kubectl_upgrade.advice.lost_nodes import abort_without
from kubectl_upgrade.engine.cleanup.after_abort import report_remaining_state
from kubectl_upgrade.engine.cleanup.clean_up import (
    announce_ending,
    clean_up,
    may_end_without,
    remaining_nodes,
    remove_marks,
)
from kubectl_upgrade.engine.cleanup.unavailable_webhook import add_webhook_advice
from kubectl_upgrade.engine.cleanup.undo import (
    cancel_etcd_downgrade,
    manual_undo,
    release_rollouts,
    return_kubelet,
    return_settings,
    undo_emulation,
    undo_pin,
)
from kubectl_upgrade.engine.cleanup.unfinished_replacement import end_replacement
from kubectl_upgrade.engine.handlers.backups import kept_backups
from kubectl_upgrade.engine.preflight.permissions import require_permissions
from kubectl_upgrade.engine.preflight.take_over import find_run, require_plan_of_journal, require_plan_of_lock
from kubectl_upgrade.engine.remote.ended_elsewhere import close_ended_run
from kubectl_upgrade.engine.remote.fences import fence_control_planes, fence_marked_nodes, fence_node, run_record
from kubectl_upgrade.engine.remote.stop_requests import end_trial, is_running_trial
from kubectl_upgrade.engine.result.compare import ensure_comparison
from kubectl_upgrade.engine.result.unplanned_workers import record_unplanned_workers
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import retry_api, run_limited
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Run, open_run, take_lock
from kubectl_upgrade.model.errors import AccessError, StepError, StoppedError, UpgradeError, UsageError
from kubectl_upgrade.model.names import NAMESPACE, PLAN_REPAIR
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.steps.targets import NodeTarget, Worker, machine
from kubectl_upgrade.world import World


class NoRunError(UsageError):
    """Neither this machine nor the cluster has an unfinished run."""


async def abort(
    world: World,
    apply_options: ApplyOptions,
    without: frozenset[str] = frozenset(),
    *,
    run: str = "",
    plan: Plan | None = None,
) -> None:
    """Abort a run: uncordon and unlabel its nodes, then remove its fences, scripts and lock. What kubeadm and
    the package manager changed stays.

    `run`: id of a run that another machine started; it needs its `plan`, too. `without`: names of nodes that ssh cannot
    reach any more. UsageError if there is no such run, StepError while an action still runs on a node. A trial or a
    forecast is stopped instead.
    """
    try:
        if run:
            await _end_foreign_run(world, apply_options, without, run, plan)
        else:
            await _end_own_run(world, apply_options, without, plan)
    except UpgradeError as error:
        await add_webhook_advice(world.cluster, error, "abort")
        raise


async def _end_own_run(world: World, apply_options: ApplyOptions, without: frozenset[str], plan: Plan | None) -> None:
    namespace = await retry_api(world.clock, lambda: world.cluster.get(NAMESPACE))
    # aborting it again would undo settings that the other client's run has made final
    if ended := await close_ended_run(world):
        apply_options.watch(Note(f"run {ended[:8]} has already ended, so only this machine's record of it was closed"))
        if await retry_api(world.clock, lambda: lock.holder(world.cluster)) is None:
            return
    journal = await world.state.resume(namespace["metadata"]["uid"])
    if journal is None:
        held = await retry_api(world.clock, lambda: lock.holder(world.cluster))
        message = "this machine has no unfinished run for this cluster"
        if held is None:
            raise NoRunError(message, fix="no run holds the lock, so there is nothing to abort")
        raise UsageError(
            message,
            fix=f"{held} can be aborted on the machine that started it; if nobody is working on it there, use "
            f"`kubectl upgrade-cp abort --run {held.run[:8]} PLAN`",
        )
    try:
        history = await History.load(journal, world.clock)
        run_plan = await _plan_of_run(world, history, plan)
        if run_plan is None:
            await journal.finish()
            return
        await retry_api(world.clock, lambda: require_permissions(world.cluster, run_plan, ending=True))
        own = await open_run(world, run_plan, journal, apply_options)
        await take_lock(own, apply_options.who, create=True, aborting=True)
        await fence_marked_nodes(own, without)
        await abort_run(own, without)
    finally:
        await journal.close()


async def _plan_of_run(world: World, history: History, plan: Plan | None) -> Plan | None:
    """The run's plan from its journal, or `plan` if the journal lost it. None if the run was killed before it recorded
    anything. PlanError if the run started with another plan than `plan`.
    """
    if history.plan:
        if plan is not None:
            require_plan_of_journal(history, plan)
        return load_unchecked(history.plan.encode(), "the run's plan")
    held = await retry_api(world.clock, lambda: lock.holder(world.cluster))
    run = history.journal.run
    if plan is None and held is not None:
        raise UsageError(f"the journal of run {run[:8]} is lost", fix="pass its plan: kubectl upgrade-cp abort PLAN")
    if plan is not None and held is not None and held.run == run:
        require_plan_of_lock(held, plan)
    return plan


async def _end_foreign_run(
    world: World, apply_options: ApplyOptions, without: frozenset[str], wanted: str, plan: Plan | None
) -> None:
    """Take over the run whose ID begins with `wanted`, which another machine has started, and abort it."""
    if plan is None:
        raise UsageError(
            "aborting a run from another machine requires its plan",
            fix=f"kubectl upgrade-cp abort --run {wanted} PLAN; {where_the_plan_is(wanted)}. If that machine is lost "
            "too, see `kubectl upgrade-cp explain guides/troubleshooting/if-the-plan-file-is-lost`",
        )
    foreign_run = await find_run(world, plan, wanted, without)
    if foreign_run.offline:
        raise AccessError(
            "the API server is unavailable, but abort has to uncordon nodes",
            fix=f"repair it with `{PLAN_REPAIR}`, then run abort again",
        )
    await retry_api(world.clock, lambda: require_permissions(world.cluster, plan, ending=True))
    journal = await world.state.adopt(plan.cluster.uid, foreign_run.run, digest(plan))
    try:
        taken = await open_run(world, plan, journal, apply_options, foreign_run.epoch)
        await take_lock(taken, apply_options.who, create=foreign_run.holder is None, aborting=True)
        await fence_control_planes(taken, without)
        await fence_marked_nodes(taken, without)
        await abort_run(taken, without)
    finally:
        await journal.close()


async def finish_ending(run: Run, how: str) -> None:
    """Finish an interrupted abort or clean-up. StoppedError after an abort, because its plan is not done."""
    run.note(f"run {run.short_id} was ending ({how}); finishing that")
    await fence_control_planes(run)
    # a client that has recorded the end itself knows from its journal which nodes it worked on
    await fence_marked_nodes(run, all_done=how == "done" and not run.history.ending)
    if how == "aborted":
        await abort_run(run, frozenset())
        raise StoppedError(
            "the abort of this run is finished", fix="create a new plan for the remaining work", resumable=False
        )
    if not run.history.ending:
        await _record_finished_work(run)
    await ensure_comparison(run)
    await clean_up(run)


async def _record_finished_work(run: Run) -> None:
    """Only the lock says that all steps are done. The journal has to say so too, because the result comes from it."""
    present = {node.uid for node in await run.api(run.node_list.fresh)}
    for stage_target in stage_targets(run.plan):
        if str(stage_target) not in run.history.targets_done:
            has_left = isinstance(stage_target.target, Worker) and stage_target.target.uid not in present
            await run.history.record(journal_event.TargetDone(str(stage_target), between=0, left=has_left))
    await record_unplanned_workers(run)
    await run.history.record(journal_event.RunEnding("done"))


async def abort_run(run: Run, without: frozenset[str]) -> None:
    """Undo the run's cordons, labels and settings, clean up, and report what stays. StepError while an action still
    runs on a node, LockedError if a fence shows that another client took the run over.
    """
    targets = await remaining_nodes(run)
    reachable = [target for target in targets if target.name not in without]
    unfinished: set[str] = set()
    # in parallel: a run that prepares nodes has worked on all of them
    await run_limited(partial(_require_idle, run, unfinished), reachable)
    gone = {node.name for node in run.plan.control_planes} - {target.name for target in targets}
    await fence_control_planes(run, without | gone)
    await announce_ending(run, "aborted")
    run.campaign = run.campaign and run.campaign.continued_manually()
    for target in reachable:  # one at a time, and before any of them is uncordoned
        if target.name in unfinished:
            await end_replacement(run, target)
    await run_limited(partial(_restore_node, run, without), targets)
    await cancel_etcd_downgrade(run, without | gone)
    await return_settings(run, without | gone)
    await undo_pin(run)
    await undo_emulation(run)
    await release_rollouts(run)
    await clean_up(run, without)
    for line in kept_backups(run.plan, run.history, run.fence.run):
        run.note(line)
    await report_remaining_state(run, targets, without)


async def _require_idle(run: Run, unfinished: set[str], target: NodeTarget) -> None:
    """Raise StepError if an action is running on the node. A trial or a forecast is stopped instead.

    Also adds the node's name to the caller's set `unfinished` if the replacement of its components was interrupted.
    """
    try:
        record = await _record_of(run, target)
    except StepError:
        if await may_end_without(run, target):
            return
        raise
    if record.unfinished_replacement and record.run == run.fence.run:
        unfinished.add(target.name)
    running = next((unit for unit in record.units if unit.state == "running"), None)
    if running and is_running_trial(running):
        await fence_node(run, target)
        if await end_trial(run.world, machine(target), run.fence, running.unit):
            run.note(f"{target.name}: stopped {running.action[0]}")
            return
    if running:
        fix = f"wait for it (on the node: journalctl -fu {running.unit}), then run abort again"
        if run.campaign is not None and run.campaign.state != "manual":
            fix += f"; until then campaign {run.campaign.name} can continue the run, so suspend its scheduler"
        raise StepError(f"{running.unit} is still running on {target.name}; nothing was changed", fix)


async def _record_of(run: Run, target: NodeTarget) -> RunRecord:
    record = await run_record(run, target)
    if not isinstance(record, RunRecord):
        raise StepError(
            f"{target.name}: the state of its actions could not be read: {record.reason}",
            fix=f"run abort again when it is reachable; {abort_without(target.name)}",
        )
    return record


async def _restore_node(run: Run, without: frozenset[str], target: NodeTarget) -> None:
    """Point the node's kubelet back at its own API server if necessary, then remove the run's cordon and label."""
    if target.name not in without:
        await return_kubelet(run, target)
    elif manual_undo(run, target):
        run.note(f"{target.name}: {manual_undo(run, target)}")
    await remove_marks(run, target)
