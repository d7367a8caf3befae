"""Lets a run follow the readiness of workloads, and keeps their outages in its journal. This stops nothing."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from math import inf

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model import journal_event
from kubectl_upgrade.model.downtime import Span
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.workloads.health import Baseline, Workload
from kubectl_upgrade.workloads.readiness import Readiness

_LAST_LOOK_SECONDS = 5


async def follow_readiness(run: Run, baseline: Baseline | None) -> None:
    """Start with the next list of pods. `baseline`: that of an earlier apply, if it has changed nodes."""
    earlier = run.history.downtime

    async def record(outages: Mapping[Workload, Sequence[Span]]) -> None:
        workloads = [
            (*workload, [(round(since, 3), None if until == inf else round(until, 3)) for since, until in spans])
            for workload, spans in sorted(outages.items())
        ]
        await run.history.record(journal_event.Outages(workloads=workloads))

    outages = {Workload(*subject): spans for subject, spans in earlier.outages.items()}
    run.health.readiness = Readiness(run.world.clock, run.clocks_ahead, record)
    await run.health.readiness.begin(baseline or Baseline(entries={}), outages, earlier.watched_until)


async def note_kubelet_restart(call: StepCall[Step]) -> None:
    """A pod that turns out to have lost its readiness since the last list has lost it now, or with its machine."""
    run = call.run
    if run.health.readiness and call.step.RESTARTS & {"kubelet", "machine"}:
        at = run.history.steps_open[str(call.id)] if "machine" in call.step.RESTARTS else run.world.clock.now()
        run.health.readiness.kubelet_restarts[call.target.name] = at.timestamp()


async def look_at_outages(run: Run) -> None:
    """Before an early exit, find out whether the workloads that were down are back."""
    if run.health.readiness and (down := run.health.readiness.down):
        with suppress(UpgradeError, TimeoutError):
            async with asyncio.timeout(_LAST_LOOK_SECONDS):
                await run.health.pods_of(down)
