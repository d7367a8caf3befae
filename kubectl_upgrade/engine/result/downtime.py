"""Follows the readiness of workloads during a run, and records their outages in the journal."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from kubectl_upgrade.engine.baseline import baseline_store
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.downtime import Downtime, Span, as_stored
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.workloads.health import Baseline, Workload
from kubectl_upgrade.workloads.readiness import Readiness

_LAST_LOOK_SECONDS = 5


async def follow_readiness(run: Run, baseline: Baseline | None) -> None:
    """Start to track outages, from the next list of pods on.

    `baseline` is the health baseline of an earlier apply that has changed nodes, or None if there was no such apply.
    """

    async def record(outages: Mapping[Workload, Sequence[Span]]) -> None:
        await run.history.record(journal_event.Outages(workloads=as_stored(outages)))
        # another machine finds the other outages by comparing the pods with the baseline
        if run.replicas.baseline and not outages.keys() <= run.replicas.baseline.entries.keys():
            await baseline_store.share_outages(run)

    run.health.readiness = Readiness(run.world.clock, run.clocks_ahead, record)
    run.health.readiness.begin(baseline or Baseline(entries={}), await _known_outages(run))
    if baseline:  # now, because the next drain may evict the pods that show what has happened between two applies
        await run.api(lambda: run.health.look_for_outages(baseline))
    await record(run.health.readiness.outages)  # this journal may lack those of other clients


async def _known_outages(run: Run) -> Downtime:
    """Return the outages in this journal, and those that another client has seen since."""
    own = run.history.downtime
    if run.history.is_complete:
        return own
    api_ahead = run.clocks_ahead.get("", 0)
    _, shared = await run.api(lambda: baseline_store.read_lease(run.world.cluster, run.fence.run, api_ahead))
    if shared.watched_until <= own.watched_until:
        return own
    return replace(shared, outages=own.outages | shared.outages)


async def note_kubelet_restart(call: StepCall[Step]) -> None:
    """If the step has restarted the kubelet or the machine, remember when.

    That dates the outage of a pod that later turns out to have lost its readiness since the last list.
    """
    run = call.run
    if run.health.readiness and call.step.RESTARTS & {"kubelet", "machine"}:
        at = run.history.steps_open[str(call.id)] if "machine" in call.step.RESTARTS else run.world.clock.now()
        run.health.readiness.kubelet_restarts[call.target.name] = at.timestamp()


async def share_drain_outages(call: StepCall[DrainNode]) -> None:
    """After a drain, write the outages to the baseline's Lease for a client that may take the run over.

    They may be over by then, and not all pods show afterwards that they were down.
    """
    await baseline_store.share_outages(call.run)


async def update_outages(run: Run) -> None:
    """Find out whether the workloads that were down are back, and tell other machines."""
    if run.health.readiness:
        if down := run.health.readiness.down:
            await run.health.pods_of(down)
        await baseline_store.share_outages(run)


async def look_at_outages(run: Run) -> None:
    """Call `update_outages` before an early exit, and look for new outages. Errors are ignored, and time is short."""
    with suppress(UpgradeError, TimeoutError):
        async with asyncio.timeout(_LAST_LOOK_SECONDS):
            await update_outages(run)
            if run.replicas.baseline:
                await run.health.look_for_outages(run.replicas.baseline)
                await baseline_store.share_outages(run)
