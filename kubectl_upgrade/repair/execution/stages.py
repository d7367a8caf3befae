"""Runs the stages of a repair, and skips the steps that the nodes have recorded as done."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.remote.failure_causes import FailureCauses
from kubectl_upgrade.engine.remote.step_journal import StepJournal, StepResult
from kubectl_upgrade.engine.run_state.events import StageBegins, StepEnds, TargetBegins, TargetEnds
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.repair.execution.drift import require_no_quorum
from kubectl_upgrade.repair.execution.kubelet_certificates import KubeletCertificates
from kubectl_upgrade.repair.execution.ports import PortTest
from kubectl_upgrade.repair.execution.run import RepairRun
from kubectl_upgrade.repair.plans.order import targets_of
from kubectl_upgrade.repair.plans.plan import HOP, MEMBERS, RepairStage, Restore
from kubectl_upgrade.repair.plans.steps import STEPS, Call, action_of
from kubectl_upgrade.steps.base import Action

Act = Callable[[StepId, Action], Awaitable[str]]


@dataclass(slots=True)
class Stages:
    """The stages of one apply."""

    run: RepairRun
    source: str = ""
    """the node whose copy of etcd's data is restored; empty until the stage `copy` has ended"""
    revisions: dict[StepId, int] = field(default_factory=dict)
    """the etcd revision that a step has reported: that of a copy, or of a stopped member's database"""
    highest_revision: int = 0
    damaged: set[str] = field(default_factory=set)
    """the nodes on which etcd could not open the copy, so that it consists of the database alone"""

    async def run_all(self) -> None:
        """Run the stages in order, with the safety checks that belong before or after particular ones."""
        run, restore = self.run, self.run.plan.restore
        for index, stage in enumerate(run.plan.stages):
            begun = run.changed_earlier(index)
            if stage.stage == "stop" and restore and not restore.despite_quorum and not begun:
                await require_no_quorum(run.world, run.plan)
            if stage.stage == "restore" and restore and restore.source == MEMBERS:
                self._require_no_later_writes(restore)
            targets = targets_of(run.plan, stage, self.source)
            run.options.watch(StageBegins(HOP, stage.stage, targets))
            act = KubeletCertificates(run).renew if stage.stage == "kubelets" else run.run_action
            work = partial(self._target, stage, act, begun=begun)
            if stage.parallel:
                await run_limited(work, targets)
            else:
                for target in targets:
                    await run_limited(work, [target])
            if stage.stage == "prepare" and run.plan.etcd and not begun:
                await PortTest(run, run.plan.etcd).require_open()
            if stage.stage == "copy":
                await self._choose_source()
            if run.options.limits.pause_after in {stage.stage, f"{HOP}/{stage.stage}"}:
                pause = StoppedError(f"paused after the stage {stage.stage}", fix="run apply again to continue")
                pause.next_pause_after = ""
                raise pause

    async def _choose_source(self) -> None:
        """Set `source` to the node with the newest copy, preferably an undamaged one.

        Raises StepError if none has one.
        """
        copies = {step.target: revision for step, revision in self.revisions.items() if step.stage == "copy"}
        if not copies:
            raise StepError(
                "none of the copies is usable, for the reasons above; etcd was not changed",
                fix="choose other data: kubectl upgrade-cp plan --repair --restore BACKUP-OR-PATH -o FILE",
                resumable=False,
            )
        # a restore that has begun keeps its node, or there could be two etcd clusters
        begun = [name for name in copies if self.run.earlier_attempt(StepId(HOP, "restore", name, "restore-etcd"))]
        self.source = max(sorted(begun or copies), key=lambda name: (copies[name], name not in self.damaged))
        self.run.note(f"the newest intact copy is on {self.source}, at revision {copies[self.source]}")
        await self.run.history.record(journal_event.RestoreSource(self.source))

    def _require_no_later_writes(self, restore: Restore) -> None:
        """Raise PlanError if a stopped member has newer data than the copies.

        If stopping the members was interrupted, the remaining ones may have had quorum for a while.
        """
        copied = max(revision for step, revision in self.revisions.items() if step.stage == "copy")
        known = max(copied, *(copy.revision for copy in restore.copies))
        for step, revision in self.revisions.items():
            if revision > known:
                raise PlanError(
                    f"etcd on {step.target} has accepted writes since the data was copied, so it was not restored",
                    fix=f"the control plane stays stopped until you apply a new plan: {PLAN_REPAIR}",
                )

    async def _target(self, stage: RepairStage, act: Act, name: str, *, begun: bool) -> None:
        """Run the stage's steps on one node.

        `begun` says that an earlier apply has changed something in this stage or a later one.
        """
        run, subject = self.run, str(TargetId(HOP, stage.stage, name))
        is_new = subject not in run.history.targets_done
        run.options.watch(TargetBegins(HOP, stage.stage, name))
        if is_new:
            await run.history.record(journal_event.TargetBegins(subject))
        for step in stage.steps:
            step_id = StepId(HOP, stage.stage, name, step)
            # until something has changed, copies and trials are repeated, because they may be outdated
            earlier = await run.earlier_output(step_id) if begun else None
            if earlier is not None and str(step_id) in run.history.steps_done:
                self._read_output(step_id, earlier)
                run.options.watch(StepEnds(step_id, "already", 0))
            else:
                await self._step(step_id, partial(self._work, step_id, act, earlier))
        if is_new:
            await run.history.record(journal_event.TargetDone(subject, between=0))
        run.options.watch(TargetEnds(HOP, stage.stage, name, "done"))

    async def _step(self, step_id: StepId, work: Callable[[], Awaitable[StepResult]]) -> None:
        """Do the `work` of one step, and record it in the journal. Raises StoppedError after a stop request."""
        run = self.run
        if run.options.stop.reason:
            raise StoppedError(f"{step_id}: {run.options.stop.reason}", fix="run apply again to continue")
        # a repair stops components on purpose, so no node is asked for a broken link
        causes = FailureCauses(run.world, run.history, run.options.watch, machines={})
        journal = StepJournal(run.history, run.options.watch, causes)
        try:
            await journal.run(step_id, STEPS[step_id.step].title, work, run.plan.nodes[step_id.target].machine)
        except UpgradeError as error:
            if isinstance(error, StepError) and not run.changed_now and not run.changed_earlier():
                error.fix = "the cluster was not changed; fix the cause, then run apply again"
                if error.output:
                    error.with_output(error.output.text, error.output.where)
            run.options.watch(TargetEnds(HOP, step_id.stage, step_id.target, "failed"))
            raise

    async def _work(self, step_id: StepId, act: Act, earlier: str | None) -> StepResult:
        """Run the step's action, unless its output is given as `earlier`: the node has done it, but the journal lacks
        it.
        """
        run, output = self.run, earlier
        if output is None:
            run.changed_now |= STEPS[step_id.step].changes
            call = Call(run.plan, step_id.target, self.source, self.highest_revision, run.fence.run[:8])
            output = await act(step_id, action_of(step_id.step, call))
        self._read_output(step_id, output)
        lines = lines_with_tag(output.splitlines(), Tag.WARNING, Tag.TRIED, Tag.NOT_SAVED)
        for line in lines:
            run.note(f"{step_id.target}: {line}")
        return StepResult(lines, already=earlier is not None)

    def _read_output(self, step_id: StepId, output: str) -> None:
        """Update `revisions`, `highest_revision` and `damaged` from a step's output."""
        if step_id.stage == "copy" and Tag.WARNING.texts(output.splitlines()):
            self.damaged.add(step_id.target)
        for text in filter(str.isdecimal, Tag.REVISION.texts(output.splitlines())):
            self.revisions.setdefault(step_id, int(text))
            self.highest_revision = max(self.highest_revision, int(text))
