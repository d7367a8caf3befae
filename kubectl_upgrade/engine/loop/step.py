"""Runs one step, and records its start and its result in the run's journal.

A `Handling` is a row of `step_table.py`. It adds functions that the engine calls before, around or after certain steps.
"""

from contextlib import AsyncExitStack
from typing import Any

from kubectl_upgrade.engine.handlers.step_call import StepCall, run_step
from kubectl_upgrade.engine.loop.step_table import Handling, handlings_of
from kubectl_upgrade.engine.remote.step_journal import StepJournal, StepResult
from kubectl_upgrade.engine.resume.past_actions import PastActions
from kubectl_upgrade.planfile.plan import PlannedStep
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.targets import WholeCluster, machine


async def do_step(past: PastActions, planned: PlannedStep) -> float:
    """Run a step, unless it is known to be done. Returns its duration, without the time in `before` and `around`."""
    call = StepCall[Step](past, planned)
    handlings = handlings_of(planned.step)
    is_unnecessary = any(row.skip(call) for row in handlings if row.skip)
    if is_unnecessary or past.is_done(planned):
        return 0.0
    async with AsyncExitStack() as stack:
        for row in handlings:
            if row.before:
                await row.before(call)
            if row.around:
                await stack.enter_async_context(row.around(call))
        return await _run_in_journal(call, handlings)


async def _run_in_journal(call: StepCall[Step], handlings: tuple[Handling[Any], ...]) -> float:
    async def work() -> StepResult:
        perform = next((row.run for row in handlings if row.run), run_step)  # a row may replace the default
        await perform(call)
        for row in handlings:
            if row.after:
                await row.after(call)
        return StepResult(call.recorded, call.already)

    saves_node_logs = not isinstance(call.target, WholeCluster) and all(row.diagnostics for row in handlings)
    journal = StepJournal.of(call.run)
    return await journal.run(call.id, call.step.TITLE, work, machine(call.node) if saves_node_logs else None)
