"""Records why a run stopped and how it ended, for the next client of its campaign."""

from dataclasses import replace

from kubectl_upgrade.engine.campaigns.campaign_results import MAX_LISTED, Result, write_result
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import CampaignState, approval_for
from kubectl_upgrade.engine.run_state.last_apply import state_of_stop
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import ApiError, LockedError, UpgradeError
from kubectl_upgrade.model.run.comparison import Comparison
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.text.redaction import redacted

_MESSAGE_LENGTH = 300


def state_after(run: Run, error: UpgradeError) -> CampaignState | None:
    """The campaign's state after this error in the current stage. None if there is nothing to record: the run is not
    driven by a campaign, or has lost its lock.
    """
    current = run.campaign
    if current is None or current.state == "manual" or run.stage is None or isinstance(error, LockedError):
        return None
    failed_units = tuple(sorted({*current.failed_units, *run.failed_units}))
    hop, stage = run.stage
    approval = approval_for(stage.stage, run.fence, run.failed)
    if current.needs_approval:
        return replace(current, approval=approval, failed_units=failed_units)  # keep the message of the first stop
    state = state_of_stop(error)
    return replace(
        current,
        state=state,
        at=str(hop.id_of(stage)),
        approval="" if state == "waiting" else approval,
        message=redacted(error.message).partition("\n")[0].removesuffix(":")[:_MESSAGE_LENGTH],
        changed=bool(run.history.changed_nodes(run.plan)),
        failed_units=failed_units,
    )


async def record_stop(run: Run, error: UpgradeError) -> None:
    """Write into the lock why the run stops. LockedError if another client has taken the run over."""
    state = state_after(run, error)
    if state is None or (state.state == "paused" and run.stop.reason):
        return  # after Ctrl-C, the next apply continues without an approval
    run.campaign = state
    try:
        await run.api(lambda: lock.note_campaign(run.world.cluster, run.fence, state), PREFLIGHT_RETRY_SECONDS)
    except ApiError as failure:
        run.note(f"this stop could not be recorded, so the next apply may continue: {failure.message}")


async def record_result(run: Run) -> None:
    """Keep the result of a campaign's run, also if an operator has ended it by hand. Call it while the lock is held."""
    if run.campaign is None:
        return
    clock, health = run.world.clock, run.history.health
    held = await run.api(lambda: lock.holder(run.world.cluster))
    ending = run.history.ending or (held.ending if held is not None else "")
    if ending:
        verdict = Comparison.of(health.comparison).verdict if health and health.comparison else ""
        down = [(problem.kind, problem.name) for problem in run.history.left_down if ending == "done"]
        result = Result(
            campaign=run.campaign.name,
            plan=digest(run.plan),
            result="done" if ending == "done" else "aborted",
            run=run.fence.run,
            at=clock.now().isoformat(timespec="seconds"),
            health=run.history.with_downtime(verdict),
            down=tuple(down[:MAX_LISTED]),
            unlisted=len(down[MAX_LISTED:]),
        )
        await run.api(lambda: write_result(run.world.cluster if held is None else run.cluster, result))
