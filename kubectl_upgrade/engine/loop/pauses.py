"""Waits or stops after a stage, where the plan or --pause-after asks for it.

A *soak* waits for a fixed time, so that faults can show before more nodes are changed. A *pause* ends this apply, and
the next one continues.
"""

from kubectl_upgrade.engine.campaigns.campaign_records import state_after
from kubectl_upgrade.engine.gates.upgraded_workers import require_canary
from kubectl_upgrade.engine.health.health_gate import require_health_at_stop
from kubectl_upgrade.engine.loop.soak import describe_soak, soak
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.published_progress import publish_progress
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.cluster.kubeadm_config import LONGEST_EMULATION
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.text.formatting import duration


def is_pause_after(run: Run, hop: Hop, stage: Stage, pause_after: str) -> bool:
    """Does `pause_after` name this stage? A name without a hop no longer counts once a later hop with that stage has
    started.
    """
    if pause_after == str(hop.id_of(stage)):
        return True
    following = run.plan.hops[run.plan.hops.index(hop) + 1 :]
    again = [later for later in following if any(s.stage == pause_after for s in later.stages)]
    return pause_after == stage.stage and not any(run.history.begun_in(later) for later in again)


def next_pause_after(run: Run, hop: Hop, stage: Stage, pause_after: str) -> str:
    """Return the value of --pause-after to suggest for the next apply: this stage in a later hop, or "" for none.

    `--pause-after STAGE` applies to every hop, and `--pause-after HOP/STAGE` only to one. But our own suggestions have
    the second form too, so it is continued if an earlier apply was given the first. After a takeover the earlier flags
    are unknown, and a needless pause is better than a missing one.
    """
    hops = [other for other in run.plan.hops if any(same.stage == stage.stage for same in other.stages)]
    following = hops[hops.index(hop) + 1 :]
    may_be_suggested = hop != hops[0] and (run.history.shared or stage.stage in run.history.pauses_requested)
    return str(following[0].id_of(stage)) if following and (pause_after == stage.stage or may_be_suggested) else ""


async def soak_and_pause(run: Run, hop: Hop, stage: Stage) -> None:
    """Soak and pause after a stage, if the plan says so. The next apply ends the pause."""
    if stage.after is None:
        return
    subject = str(hop.id_of(stage))
    if subject in run.history.pauses:
        return
    if not await require_canary(run, hop, stage):
        return
    soaked = None
    if stage.after.soak_seconds:
        await publish_progress(run, f"soaking for {duration(stage.after.soak_seconds)} after {subject}")
        soaked = await soak(run, hop, stage, stage.after.soak_seconds)
        await require_canary(run, hop, stage)
    await _record_pause(run, subject, _pause(hop, stage, soaked) if stage.after.pause else None)


async def pause_on_request(run: Run, hop: Hop, stage: Stage) -> None:
    """Stop for --pause-after. A campaign repeats its command with that flag, so it stops only once after a stage."""
    subject = str(hop.id_of(stage))
    pause = StoppedError(f"stopped after {subject}, as requested", fix="run apply again to continue")
    if run.campaign is None or run.campaign.state == "manual":
        raise pause
    paused_by_plan = stage.after is not None and stage.after.pause and subject in run.history.pauses
    # another subject than the plan's own pause and soak, which --only may have left for later
    requested = f"{subject}/requested"
    if not paused_by_plan and requested not in run.history.pauses:
        await _record_pause(run, requested, pause)


async def _record_pause(run: Run, subject: str, pause: StoppedError | None) -> None:
    """Record in the lock and the journal that the run has reached this point, then raise `pause` if there is one.

    If workloads are unhealthy, this raises StepError and records nothing, so the next apply soaks and pauses here
    again.
    """
    await require_health_at_stop(run, again=True)
    state = state_after(run, pause) if pause is not None else None
    run.campaign = state or run.campaign
    await run.api(lambda: lock.note_pause(run.world.cluster, run.fence, subject, state))
    await run.history.record(journal_event.Pause(subject))
    if pause is not None:
        raise pause


def _pause(hop: Hop, stage: Stage, soaked: journal_event.Soaked | None) -> StoppedError:
    """Build the error that ends this apply at a pause of the plan."""
    emulated = hop.emulated_after(stage)
    if emulated:
        return StoppedError(
            f"the first step is done: control planes run {hop.to} and behave as {emulated}",
            fix=f"check the cluster for at most {LONGEST_EMULATION.days} days, then run apply again to make the "
            "upgrade final; to roll back instead: `kubectl upgrade-cp abort`, `kubectl upgrade-cp rollback -o "
            "rollback.yaml`, then `kubectl upgrade-cp apply rollback.yaml`",
        )
    message = f"the plan pauses after {hop.id_of(stage)}"
    if soaked:
        message += f"; {describe_soak(soaked)}"
    return StoppedError(message, fix="check the cluster, then run apply again to continue")
