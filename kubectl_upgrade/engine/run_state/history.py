"""Writes a run's journal, and derives the run's progress from it.

The *journal* is a log of events on the operator's machine. If it is lost, the progress can also be recovered from the
nodes and the cluster. In this file, a *target* is a string `hop/stage/target` and a step's id is
`hop/stage/target/step`. The *epoch* is a number that each takeover of the run raises.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime
from sys import intern

from kubectl_upgrade.engine.run_state.last_apply import LastApply, short_reason
from kubectl_upgrade.engine.run_state.measurements import Measurements
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.comparison import Comparison, Problem
from kubectl_upgrade.model.run.downtime import Downtime
from kubectl_upgrade.model.run.journal_entry import Entry, decode_entries, encode_entry
from kubectl_upgrade.model.run.lost_data import Losses
from kubectl_upgrade.model.run.overruns import Overruns
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planfile.ids import StageId, StepId, TargetId
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.world import Clock, Journal, Json

_EMPTY_SOAK = "no application pod ran there, so none was tested; a hook can start one after the drain"


@dataclass(slots=True)
class JournalState:
    """The state that results from replaying a journal's entries."""

    steps_done: set[str] = field(default_factory=set)
    steps_open: dict[str, datetime] = field(default_factory=dict)
    """id of a step that has started but not ended → its start time"""
    steps_begun: dict[str, datetime] = field(default_factory=dict)
    """id of a step → when it first started"""
    steps_ended: dict[str, datetime] = field(default_factory=dict)
    """id of a step that had something to do → when it last succeeded"""
    steps_failed: set[str] = field(default_factory=set)
    """ids of steps that have failed at least once"""
    targets_done: set[str] = field(default_factory=set)
    targets_begun: set[str] = field(default_factory=set)
    pauses: set[str] = field(default_factory=set)
    pauses_requested: set[str] = field(default_factory=set)
    """the values of --pause-after in the applies of this journal"""
    adopted: set[str] = field(default_factory=set)
    """names of nodes that this run has changed, found by its marks on them instead of in its journal"""
    visited: set[str] = field(default_factory=set)
    """the same for nodes on which it has only run non-disruptive stages"""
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
    pulled_images: dict[str, str] = field(default_factory=dict)
    """target → the image that it could pull before its reboot"""
    not_tried: dict[str, list[str]] = field(default_factory=dict)
    """id of a finished step → why it skipped its trial or forecast, if it did; also the nodes of an empty soak"""
    compared: set[str] = field(default_factory=set)
    """ids of the trials whose differences the journal has"""
    failures: dict[str, datetime] = field(default_factory=dict)
    """the error with which an earlier apply has failed → when"""
    last_apply: LastApply = field(default_factory=LastApply)
    baseline: str = ""
    """the health baseline, as baseline_store.py encodes it"""
    health: journal_event.Health | None = None
    """the result of the last comparison with it"""
    unplanned: tuple[str, ...] = ()
    """the workers that are not in the plan, and had an older kubelet at the end"""
    downtime: Downtime = field(default_factory=Downtime)
    losses: Losses = field(default_factory=Losses)
    overruns: Overruns = field(default_factory=Overruns)
    has_placed_test_pod: bool = False
    undrained: dict[str, journal_event.Undrained] = field(default_factory=dict)
    """target → the pods that stay on it, until they have been compared"""
    changed_pods: dict[str, dict[str, str]] = field(default_factory=dict)
    """target → what has happened to them"""
    availability: Measurements = field(default_factory=Measurements)
    neighbours: journal_event.Neighbours | None = None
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
    _in_steps: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))
    """unfinished target → seconds in its steps so far"""

    @staticmethod
    def of(entries: Iterable[Json]) -> JournalState:
        """Replay a journal's entries."""
        state = JournalState()
        for entry in decode_entries(entries):
            state.take(entry)
        return state

    def take(self, entry: Entry) -> None:
        """Update the state from one entry."""
        event, at = entry.event, datetime.fromisoformat(entry.at)
        if event == journal_event.RunEnds("elsewhere"):
            return  # any later command may have recorded it, so its time says nothing about the run
        if self._last_at is not None and not isinstance(event, journal_event.ApplyBegins):
            self.total_seconds += (at - self._last_at).total_seconds()
        self._last_at = at
        self.availability.take(event, at)
        self.downtime.take(event, at)
        self.losses.take(event, at)
        self.overruns.take(event, at)
        self._take_of_step(event, at)
        self._take_of_target(event)
        self._take_of_clients(event, at)
        self._take_of_run(event)

    def _take_of_step(self, event: journal_event.JournalEvent, at: datetime) -> None:
        step = intern(event.subject)  # several collections keep it, for each step of a large run
        match event:
            case journal_event.StepBegins():
                self._reach(StepId.parse(step).target_id)
                self._holding_stage.add(step)
                self.steps_open[step] = at
                self.steps_begun.setdefault(step, at)
            case journal_event.StepDone():
                self._holding_stage.discard(step)
                self.steps_open.pop(step, None)
                self.steps_done.add(step)
                if not event.already:
                    self.steps_ended[step] = at
                self.seconds[step] = event.seconds
                self.not_tried.pop(step, None)
                if reasons := Tag.NOT_TRIED.texts(event.told):
                    self.not_tried[step] = reasons
                self._in_steps[str(StepId.parse(step).target_id)] += event.seconds
            case journal_event.StepFailed():
                self.steps_open.pop(step, None)
                self.steps_failed.add(step)
            case journal_event.StepUndone():
                self.steps_done.discard(step)
            case journal_event.Differences():
                self.compared.add(step)

    def _take_of_target(self, event: journal_event.JournalEvent) -> None:
        target = intern(event.subject)
        match event:
            case journal_event.TargetBegins():
                self.in_progress.add(TargetId.parse(target).target)
                self._reach(TargetId.parse(target))
                self.targets_begun.add(target)
            case journal_event.TargetDone():
                self._leave(TargetId.parse(target))
                self.gates[target] = event.gate or 0.0
                self._target_done(target, event.between)
                if event.left:
                    self.left.add(target)
            case journal_event.ImagePulled():
                self.pulled_images[target] = event.image
            case journal_event.TargetSkipped():
                self._leave(TargetId.parse(target))
                self.skipped[target] = event.message
            case journal_event.Undrained():
                self.undrained[target] = event
            case journal_event.PodsChanged():
                self.changed_pods.setdefault(target, {}).update(event.pods)
                if event.compared:
                    self.undrained.pop(target, None)

    def _take_of_clients(self, event: journal_event.JournalEvent, at: datetime) -> None:
        """An event about an apply, a takeover, or what other clients have done."""
        match event:
            case journal_event.ApplyBegins():
                self._holding_stage.clear()
                if not self._applies:
                    self.estimate = event.estimate
                self._applies += 1
                self.last_apply = LastApply.decode(event.last_apply or "") or LastApply(command=self.last_apply.command)
                self.pauses_requested.add(self.last_apply.command.pause_after)
            case journal_event.ApplyEnds():
                self._take_stop(event, at)
            case journal_event.TakesOver():
                # each apply of a campaign raises the epoch by one, also on the same machine
                self.shared |= self._applies <= 1 or int(event.subject) > self.epoch + 1
                self.epoch = max(self.epoch, int(event.subject))
            case journal_event.TakenOver():
                self.taken_over.add(event.subject)
            case journal_event.Adopted():
                self.adopted.add(event.subject)
            case journal_event.Prepared():
                self.visited.add(event.subject)

    def _take_stop(self, event: journal_event.ApplyEnds, at: datetime) -> None:
        if event.subject == "failed":
            self.failures[event.message] = at
        self.last_apply = LastApply.decode(event.last_apply or "") or LastApply(
            state="failed" if event.subject == "failed" else "paused",
            ended=at.isoformat(timespec="seconds"),
            reason=short_reason(event.message),
            command=self.last_apply.command,
        )

    def _take_of_run(self, event: journal_event.JournalEvent) -> None:
        """An event about the run as a whole."""
        match event:
            case journal_event.RunBegins():
                self.digest, self.plan = event.subject, event.plan
            case journal_event.Pause():
                self.pauses.add(event.subject)
            case journal_event.PodPlaced():
                self.has_placed_test_pod = True
            case journal_event.Soaked():
                self._take_soak(event)
            case journal_event.RunEnding():
                self.ending = event.subject
            case journal_event.Baseline():
                self.baseline = event.baseline
            case journal_event.Health():
                self.health = event
            case journal_event.UnplannedWorkers():
                self.unplanned = tuple(event.nodes)
            case journal_event.Neighbours():
                self.neighbours = event

    def _take_soak(self, soaked: journal_event.Soaked) -> None:
        """A soak without applications is reported like a step that has skipped its test."""
        for node in soaked.nodes:
            step = f"{soaked.subject}/{node}/soak"
            if soaked.pods:
                self.not_tried.pop(step, None)
            else:
                self.not_tried[step] = [_EMPTY_SOAK]

    def _leave(self, target: TargetId) -> None:
        """Note that the target is finished or skipped, so that the run may reach the next stage."""
        self.in_progress.discard(target.target)
        self._holding_stage.clear()

    def _reach(self, target: TargetId) -> None:
        """Advance `stage_reached` to the target's stage, unless a step of the current one is still unfinished."""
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
        self.targets_done.add(subject)
        seconds = self._in_steps.pop(subject, 0.0)
        if seconds and between:  # time in the gate is left out: it does not predict how long the next target takes
            self.slowest[stage] = max(self.slowest.get(stage, 0.0), seconds)

    @property
    def left_down(self) -> tuple[Problem, ...]:
        """The applications that were down at the end of the run."""
        return Comparison.of(self.health.comparison).left_down if self.health and self.health.comparison else ()

    def with_downtime(self, verdict: str = "") -> str:
        """The verdict about the workloads, followed by the sentences about outages, lost data and overrun windows."""
        sentences = self.downtime.sentence(shared=self.shared), self.losses.sentence(), self.overruns.sentence()
        return " ".join(filter(None, (verdict, *sentences)))

    def nodes_visited(self) -> frozenset[str]:
        """Names of all targets that the run has started, even if only in a non-disruptive stage."""
        return frozenset(TargetId.parse(text).target for text in self.targets_begun) | self.adopted | self.visited

    def nodes_done(self, plan: Plan) -> frozenset[str]:
        """Names of the targets that the run has changed, without workers that left the cluster meanwhile."""
        non_disruptive = non_disruptive_stages(plan)
        done = map(TargetId.parse, self.targets_done - self.left)
        return frozenset(target_id.target for target_id in done if target_id.stage_id not in non_disruptive)

    def count_done(self, targets: frozenset[str]) -> int:
        """How many of these `hop/stage/target` are done, without workers that have left the cluster."""
        return len((targets & self.targets_done) - self.left)

    def changed_nodes(self, plan: Plan, hop: Hop | None = None) -> frozenset[str]:
        """Names of nodes that the run has started to change, in this hop or in any. Stages that are non-disruptive
        or only wait do not count. Adopted nodes always count, because their stage is unknown.
        """
        unchanging = {
            each_hop.id_of(stage) for each_hop in plan.hops for stage in each_hop.stages if not stage.changes_targets
        }
        begun = map(TargetId.parse, self.targets_begun) if hop is None else self.begun_in(hop)
        return frozenset(target_id.target for target_id in begun if target_id.stage_id not in unchanging) | self.adopted

    def begun_in(self, hop: Hop) -> frozenset[TargetId]:
        """The hop's targets that were started."""
        version = str(hop.to)
        return frozenset(target_id for target_id in map(TargetId.parse, self.targets_begun) if target_id.hop == version)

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
        for entry in decode_entries(await journal.entries()):
            history.take(entry)
        return history

    async def record(self, event: journal_event.JournalEvent) -> None:
        """Append an entry to the journal, then update the state. The entry is on disk when this returns."""
        entry = Entry(self.clock.now().isoformat(timespec="milliseconds"), event)
        await self.journal.append(encode_entry(entry))
        self.take(entry)


def non_disruptive_stages(plan: Plan) -> frozenset[StageId]:
    """The stages that only download, back up and test."""
    return frozenset(hop.id_of(stage) for hop in plan.hops for stage in hop.stages if stage.is_non_disruptive)
