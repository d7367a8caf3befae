"""The journal entries and events around a step of an upgrade or a repair, and the diagnostics after its failure."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from kubectl_upgrade.engine.run_state.events import Note, StepBegins, StepEnds, Watch
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import StepError, UpgradeError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.world import Machine, World


@dataclass(frozen=True, slots=True)
class StepResult:
    """What the journal records about a step that has succeeded."""

    lines: Sequence[str] = ()
    """for the run's report"""
    already: bool = False
    """the step found its change already made"""


@dataclass(frozen=True, slots=True)
class StepJournal:
    """Records the steps of one run."""

    world: World
    history: History
    watch: Watch

    async def run(
        self, step_id: StepId, title: str, work: Callable[[], Awaitable[StepResult]], node: Machine | None
    ) -> float:
        """Run a step, and return its duration. If it fails, diagnostics are collected from `node`."""
        clock, record = self.world.clock, self.history.record
        self.watch(StepBegins(step_id, title))
        began = clock.monotonic()
        await record("step-begins", step_id)
        try:
            result = await work()
        except UpgradeError as error:
            seconds = clock.monotonic() - began
            if isinstance(error, StepError) and node:
                await self._save_diagnostics(node, step_id, error)
            self.watch(StepEnds(step_id, "failed", seconds))
            await record("step-failed", step_id, seconds=round(seconds, 3), message=str(error))
            raise
        seconds = clock.monotonic() - began
        self.watch(StepEnds(step_id, "already" if result.already else "done", seconds))
        details = {"told": result.lines} if result.lines else {}
        await record("step-done", step_id, seconds=round(seconds, 3), already=result.already, **details)
        return seconds

    async def _save_diagnostics(self, node: Machine, step_id: StepId, error: StepError) -> None:
        """Save the node's logs, containers and disk usage in the run's directory, and add the path to the error."""
        try:
            host = (await probe_hosts(self.world.nodes, [node], ("evidence",)))[node.name]
            evidence = host.evidence if isinstance(host, HostFacts) else host
            if isinstance(evidence, str):
                where = await self.history.journal.keep(step_id.file, evidence)
                error.add_note(f"diagnostics from {node.name} (logs, containers, disk usage): {where}")
            else:
                self.watch(Note(f"could not collect diagnostics from {node.name}: {evidence.reason}"))
        except UpgradeError as failure:  # the first error matters more
            self.watch(Note(f"could not save the diagnostics from {node.name}: {failure.message}"))
