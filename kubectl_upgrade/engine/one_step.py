"""Runs one step between two entries in the journal, together with whatever the step table adds to it."""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any

from kubectl_upgrade.engine.on_nodes.past_actions import PastActions
from kubectl_upgrade.engine.on_nodes.step_call import StepCall, run_step
from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.step_table import Handling, handlings_of
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import StepError, UpgradeError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.steps.base import NodeTarget, Step, WholeCluster, machine


async def do_step(past: PastActions, planned: PlannedStep) -> float:
    """Run a step, unless it is known to be done. Returns its duration, without the time in `before` and `around`."""
    call, handlings = StepCall[Step](past, planned), handlings_of(planned.step)
    if any(one.skip(call) for one in handlings if one.skip) or past.is_done(planned):
        return 0.0
    async with AsyncExitStack() as stack:
        for one in handlings:
            if one.before:
                await one.before(call)
            if one.around:
                await stack.enter_async_context(one.around(call))
        return await _run_in_journal(call, handlings)


async def _run_in_journal(call: StepCall[Step], handlings: tuple[Handling[Any], ...]) -> float:
    run, clock, step_id = call.run, call.run.world.clock, call.id
    run.watch(StepBegins(step_id, call.step.TITLE))
    began = clock.monotonic()
    await run.history.record("step-begins", step_id)
    try:
        await next((one.run for one in handlings if one.run), run_step)(call)
        for one in handlings:
            if one.after:
                await one.after(call)
    except UpgradeError as error:
        seconds = clock.monotonic() - began
        on_node = not isinstance(call.target, WholeCluster) and all(one.diagnostics for one in handlings)
        if isinstance(error, StepError) and on_node:
            await _save_diagnostics(run, call.node, step_id, error)
        run.watch(StepEnds(step_id, "failed", seconds))
        await run.history.record("step-failed", step_id, seconds=round(seconds, 3), message=str(error))
        raise
    seconds = clock.monotonic() - began
    run.watch(StepEnds(step_id, "already" if call.already else "done", seconds))
    details = {"told": call.recorded} if call.recorded else {}
    await run.history.record("step-done", step_id, seconds=round(seconds, 3), already=call.already, **details)
    return seconds


async def _save_diagnostics(run: Run, target: NodeTarget, step_id: StepId, error: StepError) -> None:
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
