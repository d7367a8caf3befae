"""Applies a plan: takes the lock and the fences, runs the stages, and cleans up. `execute` is the entry point.

A *run* is one execution of a plan, which may take several `apply` commands; its *journal* records the progress on the
operator's machine. The *lock* is a Lease in the cluster, and a *fence* is a file that reserves a node for one client.
A *takeover* continues a run without its journal. A *campaign* is a run that a scheduler repeats until it is done.
"""

from contextlib import suppress
from dataclasses import replace

from kubectl_upgrade.checks.drains.undrained import pod_readmission
from kubectl_upgrade.engine.campaigns.campaign import error_for_finished_run, result_of
from kubectl_upgrade.engine.campaigns.campaign_records import record_stop
from kubectl_upgrade.engine.cleanup.abort import finish_ending
from kubectl_upgrade.engine.cleanup.clean_up import announce_ending, clean_up, remove_marks_of_absent
from kubectl_upgrade.engine.cleanup.unavailable_webhook import add_webhook_advice
from kubectl_upgrade.engine.cleanup.undo import release_skipped_rollouts
from kubectl_upgrade.engine.cleanup.unfinished_nodes import note_drained
from kubectl_upgrade.engine.gates.windows import require_window_for_new_run
from kubectl_upgrade.engine.loop.hops import run_stages
from kubectl_upgrade.engine.loop.offline import finish_in_flight
from kubectl_upgrade.engine.preflight.examine import Examined, examine
from kubectl_upgrade.engine.ready_plan import ReadyPlan, require_not_ended_elsewhere
from kubectl_upgrade.engine.remote.failure_causes import explain_failed_wait
from kubectl_upgrade.engine.remote.fences import fence_control_planes, fence_workers_missing_from_journal
from kubectl_upgrade.engine.result.availability import measure_availability
from kubectl_upgrade.engine.result.disk_pressure import watch_disk_pressure
from kubectl_upgrade.engine.result.downtime import look_at_outages
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.published_progress import publish_progress
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, in_background
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Run, open_run, take_lock
from kubectl_upgrade.facts.add_ons import read_unmanaged_add_ons
from kubectl_upgrade.model.errors import (
    AccessError,
    ApiError,
    LockedError,
    PlanError,
    StepError,
    StoppedError,
    UpgradeError,
    WindowClosedError,
)
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.world import Journal, World


async def execute(world: World, ready: ReadyPlan, apply_options: ApplyOptions) -> History:
    """Run what is left of the plan, then clean up. Returns the history for the summary.

    After a StepError, StoppedError or AccessError, lock, fences and journal stay for the next apply. They are removed
    if no step has started, or if a window is closed before the first change.
    """
    if apply_options.stop.reason:
        raise StoppedError(f"{apply_options.stop.reason}; nothing was changed", resumable=False)
    if ready.journal is None and ready.takeover is None and apply_options.campaign is None:
        require_window_for_new_run(ready.plan, apply_options.limits.pause_after, world.clock.now())
    apply_options.stop.finishes_step = True
    journal = ready.journal or await _open_journal(world, ready)
    run: Run | None = None
    held: lock.Holder | None = None
    try:
        takeover_epoch = ready.takeover.epoch if ready.takeover else 0  # each takeover increases a run's epoch
        run = await open_run(world, ready.plan, journal, apply_options, takeover_epoch)
        held = await _take_lock(run, ready, apply_options)
        apply_options.note_run_acquired()
        outcome = ready.ending or held.ending  # `done` or `aborted`, if an earlier command was interrupted in clean-up
        if outcome:
            await finish_ending(run, outcome)
        else:
            await _require_not_finished(run, apply_options.campaign)
            await _run_plan(run, held, ready, apply_options.limits)
    except UpgradeError as error:
        await add_webhook_advice(world.cluster, error, "apply")
        if run is not None:
            with suppress(UpgradeError):  # the first error matters more
                await run.history.record(apply_options.end_event(error, world.clock.now()))
                if held is not None:
                    await publish_progress(run, ended=run.history.last_apply)
            if isinstance(error, LockedError) and error.resumable and apply_options.campaign is None:
                with suppress(UpgradeError):
                    await _advise_if_ended_elsewhere(run, error)
            error.downtime = run.history.with_downtime()
        raise
    else:
        return run.history
    finally:
        await journal.close()


async def _advise_if_ended_elsewhere(run: Run, error: LockedError) -> None:
    """If another client has ended the run, advise a new plan: applying this one again would be refused."""
    try:
        await require_not_ended_elsewhere(run.world, run.history, await lock.holder(run.world.cluster))
    except PlanError as ended:
        error.fix, error.resumable = f"another client has ended this run; {ended.fix}", False


async def _take_lock(run: Run, ready: ReadyPlan, apply_options: ApplyOptions) -> lock.Holder:
    """Take the lock. If the API server is down, finish running actions over ssh first."""
    try:
        if ready.offline:
            async with explain_failed_wait(run):
                await finish_in_flight(run, has_journal=ready.takeover is None)
        return await take_lock(run, apply_options.who, create=not ready.locked, campaign=apply_options.campaign)
    except PlanError:
        if ready.takeover is not None:
            # The run belongs to another plan. Finish the journal just opened for it, so that no apply resumes it.
            await run.history.journal.finish()
        raise


async def _require_not_finished(run: Run, campaign: Campaign | None) -> None:
    """Release the lock again if another client of the campaign finished the plan just before this run took it."""
    if campaign is not None and (result := await result_of(run.world, run.plan, campaign)) is not None:
        await clean_up(run)
        raise await error_for_finished_run(run.world, run.plan, result, campaign)


async def _open_journal(world: World, ready: ReadyPlan) -> Journal:
    plan = ready.plan
    if ready.takeover is None:
        return await world.state.begin(plan.cluster.uid, digest(plan))
    return await world.state.adopt(plan.cluster.uid, ready.takeover.run, digest(plan))


async def _run_plan(run: Run, held: lock.Holder, ready: ReadyPlan, limits: Limits) -> None:
    """Fence the nodes, run the stages, clean up."""
    is_new_run = ready.journal is None and ready.takeover is None
    # The lock also lists the pauses that the run has reached on other machines.
    for pause in set(held.paused) - run.history.pauses:
        await run.history.record(journal_event.Pause(pause))
    try:
        # A takeover fences first, because only fences stop the old client while the API server is down.
        # The epoch decides, not `ready.takeover`: an interrupted takeover is resumed from its own journal.
        taking_over = run.fence.epoch > 1 and str(run.fence.epoch) not in run.history.taken_over
        if taking_over:
            await fence_control_planes(run)
        examined = await _examine_under_lock(run, ready)
        run.clocks_ahead = examined.clocks_ahead
        run.has_readmission_findings = _has_readmission_findings(run, examined)
        await _adopt(run, examined)
        if not taking_over:
            await fence_control_planes(run)
        await remove_marks_of_absent(run, examined.absent)
        await release_skipped_rollouts(run, examined.absent)
        async with (
            measure_availability(run, held.created),
            in_background(watch_disk_pressure(run)),
            explain_failed_wait(run),
        ):
            await run_stages(run, examined.absent, limits)
    except UpgradeError as error:
        await look_at_outages(run)
        note_drained(run)
        if is_new_run and not run.history.nodes_visited():  # only a new run's journal is certain to be complete
            await _clean_up_unchanged(run)
        elif run.campaign is not None:
            await record_stop(run, error)
            run.campaign.add_approval_advice(error)
        elif isinstance(error, WindowClosedError) and _has_only_prepared(run):
            await _end_before_window(run, error)
        raise
    await _record_unmanaged_add_ons(run, examined)
    run.note("all steps are done; removing the lock and the files of this run on the nodes")
    await announce_ending(run, "done")
    await fence_workers_missing_from_journal(run)
    await clean_up(run)


async def _examine_under_lock(run: Run, ready: ReadyPlan) -> Examined:
    """Check the cluster again, unless the first check has only just ended and no other run has come in between."""
    if ready.examined and ready.lock_watch and ready.lock_watch.rules_out_other_runs(run.world.clock.now()):
        return ready.examined
    return await examine(run.world, run.plan, run.history)


def _has_readmission_findings(run: Run, examined: Examined) -> bool:
    results = {entry.result for entry in run.plan.preflight if entry.check == pod_readmission.name}
    results |= {entry.result for entry in examined.check_results if entry.check == pod_readmission.name}
    return bool(results - {"pass"})


async def _adopt(run: Run, examined: Examined) -> None:
    """Add to the journal what the nodes show of this run and the journal lacks."""
    for name in sorted(examined.changed - run.history.changed_nodes(run.plan)):
        await run.history.record(journal_event.Adopted(name))
    for name in sorted(examined.visited - run.history.nodes_visited()):
        await run.history.record(journal_event.Prepared(name))
    for subject in examined.finished:
        if subject not in run.history.targets_done:
            await run.history.record(journal_event.TargetDone(subject, between=0))  # this client has not timed it


async def _record_unmanaged_add_ons(run: Run, examined: Examined) -> None:
    """Record the add-ons that the run has not upgraded. Nothing is recorded if the API refuses to list the add-ons."""
    with suppress(ApiError):
        add_ons = await run.api(
            lambda: read_unmanaged_add_ons(run.world.cluster, run.plan.containerd), PREFLIGHT_RETRY_SECONDS
        )
        add_ons = replace(add_ons, serving_certificates=examined.serving_certificates)
        await run.history.record(add_ons)


async def _clean_up_unchanged(run: Run) -> None:
    """Remove lock and fences after a run that changed no node. Errors here are only reported."""
    try:
        await clean_up(run)
    except (AccessError, LockedError, StepError) as error:
        run.note(f"lock and fences stay for the next apply: {error.message}")


def _has_only_prepared(run: Run) -> bool:
    """Whether nothing is lost if this run ends: it has changed no node, and passed no pause that would be repeated."""
    history = run.history
    return history.is_complete and not history.changed_nodes(run.plan) and not history.pauses


async def _end_before_window(run: Run, closed: WindowClosedError) -> None:
    """End the run, because its lock would block backups until the window opens."""
    try:
        await announce_ending(run, "aborted")  # the nodes lose their records, so nobody may resume its steps
        await clean_up(run)
    except (AccessError, LockedError, StepError) as error:
        closed.add_note(f"No node was changed, but the lock could not be released: {error.message}")
        closed.fix = f"release it with `kubectl upgrade-cp abort`, and {closed.fix}"
    else:
        closed.add_note("No node was changed, so the run has ended and left no lock. `prepare` downloads again.")
