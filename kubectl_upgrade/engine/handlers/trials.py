"""Runs a *trial*, which tests the new version on a node without changing it.

A trial also prints the files that the upgrade would write. Their differences from the current ones go into the journal.
"""

from collections.abc import Iterable
from contextlib import suppress
from itertools import product

from kubectl_upgrade.differences.compare import compare, shows_differences
from kubectl_upgrade.engine.handlers.read_once import ObjectsRead
from kubectl_upgrade.engine.handlers.step_call import StepCall, action_runner, run_guarded
from kubectl_upgrade.engine.remote.actions import newest_attempt, unit_stem
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import events_of
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.software.binaries import Trial
from kubectl_upgrade.steps.targets import WholeCluster, machine
from kubectl_upgrade.world import Json


async def run_trial(call: StepCall[Trial]) -> None:
    """Run the trial's action. A trial that reuses the result of `prepare` reports the documents again."""
    async with action_runner(call) as (runner, action):

        async def act() -> str:
            read = call.run.state(ObjectsRead)
            output = await run_guarded(call, runner, read.with_proof(call.step, action))
            read.remember(call.step, output)
            if shows_differences(call.step):
                await call.run.history.record(compare(str(call.id), output, call.step.version, runner.machine))
            return output

        await call.step.run(step_context(call.run, call.target, call.id, act, call.recorded.append))


async def recover_differences(run: Run, hop: Hop, stage: Stage) -> None:
    """Read the output of trials that have passed after their client was killed. They are not repeated."""
    history, nodes = run.history, run.world.nodes
    interrupted = history.steps_open.keys() - history.compared
    trials = [planned for planned in stage.steps if shows_differences(planned.step)]
    for target, planned in product(targets_of(run.plan, hop, stage), trials):
        step_id = StageTarget(hop, stage, target).id_of(planned)
        if isinstance(target, WholeCluster) or str(step_id) not in interrupted:
            continue
        with suppress(UpgradeError):  # the report then names the differences as missing
            node, stem = machine(target), unit_stem(run.fence.run, step_id)
            last = newest_attempt(await probe_host(nodes, node, "run"), stem)
            if last and last.exit_code == 0:
                output = (await nodes.wait(node, f"{stem}-{last.number}", 0)).output
                await history.record(compare(str(step_id), output, hop.to, node))


def recorded_comparisons(entries: Iterable[Json]) -> dict[str, journal_event.Differences]:
    """The last comparison of each trial in a journal, by step ID."""
    return {event.subject: event for event in events_of(entries, journal_event.Differences)}
