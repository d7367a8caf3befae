"""Decides, without changing any node, whether `apply` starts a run, resumes its own, or takes one over.

Start reading at `preflight`. A run holds the *lock*, a Lease in the cluster, and a *fence*, a file on each node that it
works on. Its *journal* is on the machine that started it; a *takeover* continues the run without that. A *campaign* is
a run that a scheduler repeats until it is done.
"""

from dataclasses import dataclass
from functools import partial

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.engine.campaigns.campaign import error_for_finished_run, find_campaign_run, result_of
from kubectl_upgrade.engine.preflight.examine import Examined, examine
from kubectl_upgrade.engine.preflight.lock_watch import LockWatch
from kubectl_upgrade.engine.preflight.own_pod import require_client_outside
from kubectl_upgrade.engine.preflight.permissions import require_permissions
from kubectl_upgrade.engine.preflight.take_over import FoundRun, find_run, require_plan_of_journal
from kubectl_upgrade.engine.remote.ended_elsewhere import Remains, close_ended_run, close_record, remains_of
from kubectl_upgrade.engine.remote.fences import all_fenced, run_records
from kubectl_upgrade.engine.remote.reboots import wait_for_rebooting
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api, unanswered
from kubectl_upgrade.model.errors import ApiError, LockedError, PlanError, PreflightError, UsageError
from kubectl_upgrade.planfile.plan import Plan, digest
from kubectl_upgrade.planfile.retired import require_no_retired_steps
from kubectl_upgrade.world import Fence, Journal, World


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadyPlan:
    """A plan that may be executed. Nothing has been changed yet."""

    plan: Plan
    journal: Journal | None = None
    """of the run to resume; None for a new run or a takeover"""
    takeover: FoundRun | None = None
    """the run to take over"""
    examined: Examined | None = None
    """None if the cluster was not checked: the run is ending, or the API server is down"""
    lock_watch: LockWatch | None = None
    """set for new runs only"""
    locked: bool = False
    """this run holds the lock already; if it disappears, it must not be created again"""
    offline: bool = False
    """the API server is down; the run has all fences, so it may finish running actions over ssh"""
    ending: str = ""
    """how the run was ending when it was interrupted: `done` or `aborted`; else empty"""


async def preflight(
    world: World, plan: Plan, take_over: str = "", campaign: Campaign | None = None, typed: ApplyCommand | None = None
) -> ReadyPlan:
    """Check that no other run holds the lock, that the cluster still matches the plan, and that no check blocks.
    Changes nothing in the cluster, except that it records the end of a campaign's outage.

    `take_over`: id of a run to continue although another client started it. Raises LockedError, PlanError (stale or
    expired), AccessError, PreflightError or UsageError; in a campaign also AlreadyDoneError, OutageError, and a stop
    that needs an approval. `typed` is only for the advice in errors.
    """
    require_no_retired_steps(plan)
    # The plan of an ended run must be refused below. As a new run, it could reboot every node a second time.
    await close_ended_run(world, plan.cluster.uid, unless_plan="" if take_over or campaign else digest(plan))
    if take_over:
        return await _check_taken_over_run(world, plan, take_over, campaign)
    if campaign is not None:
        return await _check_campaign(world, plan, campaign)
    journal = await world.state.resume(plan.cluster.uid)
    if journal is None:
        return await _check_new_run(world, plan)
    try:
        return await _check_resumed_run(world, plan, journal, typed)
    except BaseException:
        await journal.close()
        raise


async def _check_campaign(world: World, plan: Plan, campaign: Campaign) -> ReadyPlan:
    """Check the campaign's new or unfinished run.

    Only the cluster's state counts, so an unfinished run is always taken over, even if this machine has its journal.
    """
    campaign_run = await find_campaign_run(world, plan, campaign)
    try:
        if campaign_run is None:
            return await _check_new_run(world, plan, campaign)
        if campaign_run.redundant:
            return ReadyPlan(plan=plan, takeover=await find_run(world, plan, campaign_run.run), locked=True)
        return await _check_taken_over_run(world, plan, campaign_run.run, campaign)
    except (PlanError, PreflightError, UsageError) as error:
        # another client may have started or finished the run during these checks
        if await find_campaign_run(world, plan, campaign) != campaign_run:
            message = f"another client of campaign {campaign.name} has just started"
            raise LockedError(message, fix="let that client finish the run") from error
        raise


async def _check_new_run(world: World, plan: Plan, campaign: Campaign | None = None) -> ReadyPlan:
    await _require_hooks(world, plan)
    watch = LockWatch(world.clock.now())
    holder = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    if holder is not None:
        raise lock.locked_error(holder)
    await _require_able_client(world, plan, campaign)
    return ReadyPlan(plan=plan, examined=await watch.during(world, examine(world, plan)), lock_watch=watch)


async def _require_hooks(world: World, plan: Plan) -> None:
    """Raise PlanError if a hook of the plan is missing on this machine, or has a different hash."""
    for name, file in plan.hooks.items():
        await world.hooks.require(name, file)


async def _require_able_client(world: World, plan: Plan, campaign: Campaign | None = None) -> None:
    """Raise unless this client has every permission that the plan needs, and survives its drains."""
    check = partial(require_permissions, world.cluster, plan, campaign=campaign is not None)
    await retry_api(world.clock, check, PREFLIGHT_RETRY_SECONDS)
    await require_client_outside(world, plan)


async def _check_taken_over_run(world: World, plan: Plan, wanted: str, campaign: Campaign | None) -> ReadyPlan:
    takeover = await find_run(world, plan, wanted)
    if takeover.holder is None and not takeover.everywhere:
        # its records are gone with its fences: resuming it would repeat every step
        raise PlanError(
            f"run {takeover.run[:8]} has already ended: its lock is gone, and only some nodes still have its fence",
            fix=f"clean up with `kubectl upgrade-cp abort --run {takeover.run[:8]} PLAN`, then create a new plan",
        )
    ending = takeover.holder.ending if takeover.holder is not None else ""
    if takeover.offline or ending:
        return ReadyPlan(
            plan=plan, takeover=takeover, offline=takeover.offline, ending=ending, locked=takeover.holder is not None
        )
    await _require_hooks(world, plan)
    if campaign is not None and (result := await result_of(world, plan, campaign)) is not None:
        raise await error_for_finished_run(world, plan, result, campaign)
    await _require_able_client(world, plan, campaign)
    examined = await examine(world, plan, run=takeover.run)
    return ReadyPlan(plan=plan, takeover=takeover, examined=examined, locked=takeover.holder is not None)


async def _check_resumed_run(world: World, plan: Plan, journal: Journal, typed: ApplyCommand | None) -> ReadyPlan:
    history = await History.load(journal, world.clock)
    require_plan_of_journal(history, plan, typed)
    await wait_for_rebooting(world, plan, history.steps_open)
    try:
        held = await retry_api(world.clock, lambda: lock.holder(world.cluster), PREFLIGHT_RETRY_SECONDS)
    except ApiError as error:
        fence = Fence(journal.run, history.epoch, lock.owner(journal.nonce))
        if not unanswered(error) or not all_fenced(await run_records(world, plan), fence):
            raise
        return ReadyPlan(plan=plan, journal=journal, offline=True)
    await require_not_ended_elsewhere(world, history, held)
    if held is not None and (held.run, held.nonce_hash) != (journal.run, lock.hash_nonce(journal.nonce)):
        raise lock.locked_error(held)
    ending = history.ending or (held.ending if held is not None else "")
    if ending:
        return ReadyPlan(plan=plan, journal=journal, ending=ending, locked=held is not None)
    await _require_hooks(world, plan)
    await _require_able_client(world, plan)
    examined = await examine(world, plan, history)
    return ReadyPlan(plan=plan, journal=journal, examined=examined, locked=held is not None)


async def require_not_ended_elsewhere(world: World, history: History, held: lock.Holder | None) -> None:
    """Raise PlanError if another client has ended the run: resuming it would repeat steps that have no records left."""
    if history.ending or not history.nodes_visited():
        return
    remains = await remains_of(world, history.journal.run, held)
    message = f"run {history.journal.run[:8]} was ended elsewhere: its lock and its fences are gone"
    if remains is Remains.MARKS:
        fix = "remove its remaining labels and cordons with `kubectl upgrade-cp abort`, then create a new plan"
        raise PlanError(message, fix)
    if remains is Remains.NOTHING:
        await close_record(history)
        raise PlanError(message, fix="create a new plan if any work remains")
