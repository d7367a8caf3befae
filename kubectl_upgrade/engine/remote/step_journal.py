"""The journal entries and events around a step of an upgrade or a repair, and what is saved after its failure."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.engine.remote.failure_causes import FailureCauses
from kubectl_upgrade.engine.run_state.events import Note, StepBegins, StepEnds, Watch
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StepError, UpgradeError
from kubectl_upgrade.model.names import RUNS_OUTPUT
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.world import Machine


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

    history: History
    watch: Watch
    causes: FailureCauses

    @staticmethod
    def of(run: Run) -> StepJournal:
        return StepJournal(run.history, run.watch, FailureCauses.of(run))

    async def run(
        self, step_id: StepId, title: str, work: Callable[[], Awaitable[StepResult]], node: Machine | None
    ) -> float:
        """Run a step, and return its duration. If it fails, its error is explained. `node` is where it runs."""
        clock, record = self.history.clock, self.history.record
        self.watch(StepBegins(step_id, title))
        began = clock.monotonic()
        await record(journal_event.StepBegins(str(step_id)))
        try:
            result = await work()
        except UpgradeError as error:
            seconds = clock.monotonic() - began
            output = None
            if isinstance(error, StepError):
                output = await self._save_output(step_id, error)
                await self.causes.explain(error, step_id, node)
            self.watch(StepEnds(step_id, "failed", seconds))
            await record(
                journal_event.StepFailed(str(step_id), seconds=round(seconds, 3), message=str(error), output=output)
            )
            raise
        seconds = clock.monotonic() - began
        self.watch(StepEnds(step_id, "already" if result.already else "done", seconds))
        await record(
            journal_event.StepDone(str(step_id), seconds=round(seconds, 3), already=result.already, told=result.lines)
        )
        return seconds

    async def _save_output(self, step_id: StepId, error: StepError) -> str | None:
        """Save the whole output for `runs output`, which the fix then names. Returns the file's name."""
        if error.output is None:
            return None
        journal, where = self.history.journal, error.output.where
        try:
            await journal.keep(step_id.output_file, error.output.text)
        except StepError as failure:  # the first error matters more
            self.watch(Note(f"could not save the output of {step_id}: {failure.message}"))
            return None
        error.output = replace(error.output, where=f"{RUNS_OUTPUT} {journal.run[:8]}")
        error.fix = error.fix.replace(where, error.output.where) if where else error.fix
        return step_id.output_file
