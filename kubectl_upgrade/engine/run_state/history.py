"""The progress of a run, according to its journal. If the journal is lost, the nodes and the cluster have it too."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime
from sys import intern

from kubectl_upgrade.engine.run_state.measurements import Measurements
from kubectl_upgrade.facts.add_ons import UnmanagedAddOns
from kubectl_upgrade.model.journal_event import JournalEvent
from kubectl_upgrade.model.tagged_lines import Tag
from kubectl_upgrade.planfile.ids import StageId, StepId, TargetId
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.world import Clock, Journal, Json


@dataclass(slots=True)
class JournalState:
    """The state that results from replaying a journal's entries."""

    steps_done: set[str] = field(default_factory=set)
    steps_open: dict[str, datetime] = field(default_factory=dict)
    """id of a step that has started but not ended → its start time"""
    steps_begun: dict[str, datetime] = field(default_factory=dict)
    """id of a step → when it first started"""
    steps_failed: set[str] = field(default_factory=set)
    """ids of steps that have failed at least once"""
    targets_done: set[str] = field(default_factory=set)
    targets_begun: set[str] = field(default_factory=set)
    pauses: set[str] = field(default_factory=set)
    adopted: set[str] = field(default_factory=set)
    """names of nodes that this run has changed, found by its marks on them instead of in its journal"""
    visited: set[str] = field(default_factory=set)
    """the same for nodes on which it has only run harmless stages"""
    epoch: int = 1
    """the highest epoch that this journal's client has claimed"""
    taken_over: set[str] = field(default_factory=set)
    """epochs whose takeover is complete"""
    ending: str = ""
    """how the run is ending: `done` or `aborted`; else empty"""
    seconds: dict[str, float] = field(default_factory=dict)
    """step id → seconds that the finished step took, waiting included; the last time, if it ran in several applies"""
    between: dict[str, float] = field(default_factory=dict)
    """finished target → seconds outside its steps and its gate: for fence, lock and probes"""
    gates: dict[str, float] = field(default_factory=dict)
    """finished target → seconds in its gate"""
    done_in: Counter[str] = field(default_factory=Counter)
    """`hop/stage` → how many of its targets are done"""
    slowest: dict[str, float] = field(default_factory=dict)
    """`hop/stage` → seconds in the steps of its slowest finished target"""
    left: set[str] = field(default_factory=set)
    """targets that count as done because their Node was deleted"""
    skipped: dict[str, str] = field(default_factory=dict)
    """target → why it could not be drained and was skipped"""
    not_tried: dict[str, list[str]] = field(default_factory=dict)
    """id of a finished step → why it skipped its trial or forecast, if it did"""
    compared: set[str] = field(default_factory=set)
    """ids of the trials whose differences the journal has"""
    failures: dict[str, datetime] = field(default_factory=dict)
    """the error with which an earlier apply has failed → when"""
    baseline: str = ""
    """the health baseline, as baseline_store.py encodes it"""
    health: Json | None = None
    """the result of the last comparison with it"""
    availability: Measurements = field(default_factory=Measurements)
    neighbours: UnmanagedAddOns | None = None
    """third-party add-ons, which the run does not upgrade; None if they could not be listed"""
    digest: str = ""
    """of the plan that the run started with"""
    plan: str = ""
    """the text of that plan; `abort` needs it even if the file was deleted"""
    total_seconds: float = 0
    """of all applies, without the time between them"""
    estimate: int | None = None
    """the seconds that the first apply expected the run to take"""
    shared: bool = False
    """other clients have done a part of the run, whose time this journal lacks"""
    stage_reached: str = ""
    """`hop/stage` that the run has reached, even if nodes of the next one have prepared during one of its steps"""
    in_progress: set[str] = field(default_factory=set)
    """names of the targets that have started, and were neither finished nor skipped since"""
    _holding_stage: set[str] = field(default_factory=set)
    """ids of the steps that keep the run in `stage_reached`: those that have started and not succeeded"""
    _applies: int = 0
    _last_at: datetime | None = None
    _in_steps: Counter[str] = field(default_factory=Counter)
    """unfinished target → seconds in its steps so far"""

    @staticmethod
    def of(entries: Iterable[Json]) -> JournalState:
        """Replay a journal's entries."""
        state = JournalState()
        for entry in entries:
            state.take(entry)
        return state

    def take(self, entry: Json) -> None:
        """Update the state from one entry. Its subject is a step's id, `hop/stage/target` or `hop/stage`."""
        kinds: dict[str, set[str]] = {
            JournalEvent.STEP_DONE: self.steps_done,
            JournalEvent.STEP_FAILED: self.steps_failed,
            JournalEvent.TARGET_DONE: self.targets_done,
            JournalEvent.TARGET_BEGINS: self.targets_begun,
            JournalEvent.PAUSE: self.pauses,
            JournalEvent.ADOPTED: self.adopted,
            JournalEvent.PREPARED: self.visited,
            JournalEvent.TAKEN_OVER: self.taken_over,
            JournalEvent.DIFFERENCES: self.compared,
        }
        self._take_of_run(entry)
        self._take_position(entry["event"], entry["subject"])
        self.availability.take(entry)
        if entry["event"] == JournalEvent.STEP_BEGINS:
            self.steps_open[entry["subject"]] = datetime.fromisoformat(entry["at"])
            self.steps_begun.setdefault(entry["subject"], self.steps_open[entry["subject"]])
        if entry["event"] in {JournalEvent.STEP_DONE, JournalEvent.STEP_FAILED}:
            self.steps_open.pop(entry["subject"], None)
        if entry["event"] == JournalEvent.STEP_DONE:
            self.seconds[entry["subject"]] = entry["seconds"]
            self.not_tried.pop(entry["subject"], None)
            if reasons := Tag.NOT_TRIED.texts(entry.get("told", ())):
                self.not_tried[entry["subject"]] = reasons
            self._in_steps[str(StepId.parse(entry["subject"]).target_id)] += entry["seconds"]
        if entry["event"] == JournalEvent.STEP_UNDONE:
            self.steps_done.discard(entry["subject"])
        if entry["event"] == JournalEvent.TARGET_DONE:
            self.gates[entry["subject"]] = entry.get("gate", 0.0)
            self._target_done(entry["subject"], entry["between"])
            self.left.update([entry["subject"]] if entry.get("left") else [])
        if entry["event"] == JournalEvent.TARGET_SKIPPED:
            self.skipped[entry["subject"]] = entry["message"]
        kind = kinds.get(entry["event"])
        if kind is not None:
            kind.add(entry["subject"])

    def _take_of_run(self, entry: Json) -> None:
        """An entry about the run as a whole."""
        at = datetime.fromisoformat(entry["at"])
        if self._last_at is not None and entry["event"] != JournalEvent.APPLY_BEGINS:
            self.total_seconds += (at - self._last_at).total_seconds()
        self._last_at = at
        match entry["event"]:
            case JournalEvent.RUN_BEGINS:
                self.digest, self.plan = entry["subject"], entry["plan"]
            case JournalEvent.APPLY_BEGINS:
                self.estimate = self.estimate if self._applies else entry.get("estimate")
                self._applies += 1
            case JournalEvent.TAKES_OVER:
                # each apply of a campaign raises the epoch by one, also on the same machine
                self.shared |= self._applies <= 1 or int(entry["subject"]) > self.epoch + 1
                self.epoch = max(self.epoch, int(entry["subject"]))
            case JournalEvent.APPLY_ENDS if entry["subject"] == "failed":
                self.failures[entry["message"]] = at
            case JournalEvent.RUN_ENDING:
                self.ending = entry["subject"]
            case JournalEvent.BASELINE:
                self.baseline = entry["baseline"]
            case JournalEvent.HEALTH:
                self.health = entry
            case JournalEvent.NEIGHBOURS:
                self.neighbours = UnmanagedAddOns.of(entry)

    def _take_position(self, event: str, subject: str) -> None:
        """Follow where the run is."""
        match event:
            case JournalEvent.TARGET_BEGINS:
                self.in_progress.add(TargetId.parse(subject).target)
                self._reach(TargetId.parse(subject))
            case JournalEvent.STEP_BEGINS:
                self._reach(StepId.parse(subject).target_id)
                self._holding_stage.add(subject)
            case JournalEvent.STEP_DONE:
                self._holding_stage.discard(subject)
            case JournalEvent.TARGET_DONE | JournalEvent.TARGET_SKIPPED:
                self.in_progress.discard(TargetId.parse(subject).target)
                self._holding_stage.clear()
            case JournalEvent.APPLY_BEGINS:
                self._holding_stage.clear()

    def _reach(self, target: TargetId) -> None:
        if not self._holding_stage:
            self.stage_reached = str(target.stage_id)

    def _target_done(self, subject: str, between: float) -> None:
        """Record a finished target. It is not timed if `between` is 0: another client finished it, or it was
        deleted.
        """
        self.between[subject] = between
        self.skipped.pop(subject, None)
        stage = str(TargetId.parse(subject).stage_id)
        self.done_in[stage] += subject not in self.targets_done
        seconds = self._in_steps.pop(subject, 0.0)
        if seconds and between:  # time in the gate is left out: it does not predict how long the next target takes
            self.slowest[stage] = max(self.slowest.get(stage, 0.0), seconds)

    def nodes_visited(self) -> frozenset[str]:
        """Names of all targets that the run has started, even if only in a harmless stage."""
        return frozenset(TargetId.parse(one).target for one in self.targets_begun) | self.adopted | self.visited

    def nodes_done(self, plan: Plan) -> frozenset[str]:
        """Names of the targets that the run has changed, without workers that left the cluster meanwhile."""
        harmless = harmless_stages(plan)
        done = map(TargetId.parse, self.targets_done - self.left)
        return frozenset(one.target for one in done if one.stage_id not in harmless)

    def changed_nodes(self, plan: Plan, hop: Hop | None = None) -> frozenset[str]:
        """Names of nodes that the run has started to change, in this hop or in any. Harmless stages do not
        count. Adopted nodes always count, because their stage is unknown.
        """
        harmless = harmless_stages(plan)
        begun = map(TargetId.parse, self.targets_begun) if hop is None else self.begun_in(hop)
        return frozenset(one.target for one in begun if one.stage_id not in harmless) | self.adopted

    def begun_in(self, hop: Hop) -> frozenset[TargetId]:
        """The hop's targets that were started."""
        version = str(hop.to)
        return frozenset(one for one in map(TargetId.parse, self.targets_begun) if one.hop == version)

    def has_step(self, step_id: str) -> bool:
        """Whether the step has started, whatever its result."""
        return step_id in self.steps_done or step_id in self.steps_open or step_id in self.steps_failed


@dataclass(slots=True, kw_only=True)
class History(JournalState):
    """The journal of a run in progress. Record an entry before and after each change."""

    journal: Journal
    clock: Clock

    @property
    def is_complete(self) -> bool:
        """Whether the journal has everything that the run has done: no takeover, and no sign of lost entries."""
        return self.epoch == 1 and not self.journal.damaged and not self.adopted

    @classmethod
    async def load(cls, journal: Journal, clock: Clock) -> History:
        """Replay the journal."""
        history = cls(journal=journal, clock=clock)
        for entry in await journal.entries():
            history.take(entry)
        return history

    async def record(self, event: JournalEvent, subject: StepId | StageTarget | str, **details: object) -> None:
        """Append an entry to the journal, then update the state. The entry is on disk when this returns."""
        at = self.clock.now().isoformat(timespec="milliseconds")
        entry = {"at": at, "event": str(event), "subject": intern(str(subject)), **details}
        await self.journal.append(entry)
        self.take(entry)


def harmless_stages(plan: Plan) -> frozenset[StageId]:
    """The stages that only download, back up and test."""
    return frozenset(hop.id_of(stage) for hop in plan.hops for stage in hop.stages if stage.is_harmless)
