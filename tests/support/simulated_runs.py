"""Journals of simulated runs, from which reports are made."""

import asyncio
import json
from dataclasses import dataclass

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.run_report import RunReport, run_report_of
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.faults import ClientKilled, parse_fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Json
from tests.support.operator import Operator


@dataclass(frozen=True)
class SimulatedRun:
    """The journal of a simulated run."""

    run: str
    entries: list[Json]

    def report(self, entries: int | None = None) -> RunReport:
        """The report on the first entries, or on all."""
        found = run_report_of(self.run, self.entries[:entries])
        assert found is not None
        return found


def simulate_run(control_planes: int, workers: int, *faults: str, one_restart: bool = True) -> SimulatedRun:
    """Apply again every hour until the run is finished."""
    model = sample(control_planes, workers)
    model.faults.add(*map(parse_fault, faults))

    async def scenario() -> None:
        plan = await Operator(model).plan(options=Options(one_restart=one_restart))
        for _ in range(len(faults) + 1):
            world = simulated_world(model)
            apply_options = ApplyOptions(who="anna@ops-1", watch=lambda _: None, stop=Stop())
            try:
                await execute(world, await preflight(world, plan), apply_options)
            except ClientKilled, StepError:
                await asyncio.sleep(3600)
            else:
                return

    loop.run(scenario())
    (runs,) = model.folder.runs.values()
    assert runs[-1].finished
    return SimulatedRun(runs[-1].run, [json.loads(entry) for entry in runs[-1].entries])
