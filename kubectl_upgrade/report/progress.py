"""Tracks the progress of a run from its events, and estimates the remaining time.

Each stage of a plan runs its steps on *targets*, which are usually nodes. Before a target is changed, it waits at its
*gate* for the safety checks.
"""

from collections import Counter
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.events import (
    ApiAsked,
    Estimate,
    Event,
    StageBegins,
    StepBegins,
    StepEnds,
    StepSays,
    StepWaits,
    TargetBegins,
    TargetEnds,
)
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.review.durations import DurationEstimate
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Target

# a step is late after this multiple of its expected time
_LATE = 1.5


@dataclass(slots=True)
class TargetInProgress:
    """A target that the run is working on."""

    target: str
    came: float
    """when its turn started"""
    since: float
    """when its current step, or its gate, began"""
    step: str = ""
    title: str = "waiting for safety checks"
    number: int = 0
    """number of its current step, from 1"""
    of: int = 0
    said: str = ""
    """what it is waiting for, or the last output of its action"""


@dataclass(slots=True)
class Api:
    """Results of the availability probe."""

    requests: int = 0
    failed: int = 0
    silent_by_kind: dict[str, float] = field(default_factory=dict)
    """seconds since the last answer; 0 if the last request was answered"""
    longest: float = 0.0

    @property
    def silent(self) -> float:
        return max(self.silent_by_kind.values(), default=0.0)


@dataclass(slots=True)
class ProgressTracker:
    """The state of a run. Times are in seconds, by the caller's clock."""

    plan: Plan
    began: float
    api: Api = field(default_factory=Api)
    at_work: dict[str, TargetInProgress] = field(default_factory=dict)
    ended: Counter[str] = field(default_factory=Counter)
    """result → the number of the stage's targets with that result"""
    number: int = 0
    """number of the stage, from 1; 0 before the first"""
    _left: dict[str, Target] = field(default_factory=dict)
    """the targets of this stage that have not ended, by name"""
    _stages: list[tuple[Hop, Stage, tuple[Target, ...]]] = field(default_factory=list)
    _estimate: DurationEstimate = field(init=False)
    _after: float = 0.0
    """expected seconds for the stages after this one"""

    def __post_init__(self) -> None:
        self._estimate = DurationEstimate(self.plan)
        self._stages = list(stages_of(self.plan))

    @property
    def stages(self) -> int:
        return len(self._stages)

    @property
    def stage(self) -> str:
        """`v1.35.4/workers`; empty before the first."""
        return self._name(self.number - 1) if self.number else ""

    @property
    def following(self) -> tuple[str, list[str]]:
        """The next stage and its targets; empty at the last one."""
        if self.number >= self.stages:
            return "", []
        return self._name(self.number), [target.name for target in self._stages[self.number][2]]

    def _name(self, index: int) -> str:
        hop, stage, _ = self._stages[index]
        return str(hop.id_of(stage))

    @property
    def waiting(self) -> int:
        """Targets of this stage whose turn has not come."""
        return len(self._left) - len(self.at_work)

    def expected(self, work: TargetInProgress) -> float:
        """Expected seconds for the target's step; 0 before its first step."""
        return self._estimate.step(work.target, work.step) if work.step else 0.0

    def is_late(self, target: TargetInProgress, now: float) -> bool:
        """Whether the target's step has taken clearly longer than expected."""
        usual = self.expected(target)
        return bool(usual) and now - target.since > max(usual * _LATE, usual + 10)

    def drain_of(self, target: TargetInProgress) -> DrainNode | None:
        """The target's current step, if that is a drain."""
        step = self._stages[self.number - 1][1].steps[target.number - 1].step if target.number else None
        return step if isinstance(step, DrainNode) else None

    def left(self, now: float) -> float:
        """The expected seconds until the end. A step that is already late counts as nearly finished."""
        if not self.number:
            return sum(self._estimate.stage(stage, targets) for _, stage, targets in self._stages)
        _, stage, _ = self._stages[self.number - 1]
        here = self._estimate.stage(stage, [*self._left.values()])
        begun = sum(min(now - work.since, self.expected(work)) for work in self.at_work.values())
        done = sum(self._done(stage, work) for work in self.at_work.values())
        concurrent = max(1, len(self.at_work))
        return max(1.0, here - (begun + done) / concurrent) + self._after

    def _done(self, stage: Stage, work: TargetInProgress) -> float:
        """Expected seconds of the steps that the target has finished."""
        return sum(
            self._estimate.step(work.target, planned.step.NAME) for planned in stage.steps[: max(0, work.number - 1)]
        )

    def take(self, event: Event, now: float) -> None:
        """Update the state by an event."""
        match event:
            case Estimate():
                self._estimate.expect(event.control_planes, control_plane=True)
                self._estimate.expect(event.others, control_plane=False)
            case StageBegins(hop, stage, targets):
                self._stage(f"{hop}/{stage}", frozenset(targets))
            case TargetBegins(_, _, target):
                self.at_work[target] = TargetInProgress(target, now, now)
            case TargetEnds(_, _, target, how):
                self.at_work.pop(target, None)
                self._left.pop(target, None)
                self.ended[how] += 1
            case ApiAsked():
                self._asked(event)
            case StepBegins() | StepSays() | StepWaits() | StepEnds():
                self._step(event, now)

    def _stage(self, name: str, targets: frozenset[str]) -> None:
        self.number = next(n for n in range(1, self.stages + 1) if self._name(n - 1) == name)
        self._left = {target.name: target for target in self._stages[self.number - 1][2] if target.name in targets}
        self.ended.clear()
        self._after = sum(self._estimate.stage(stage, targets) for _, stage, targets in self._stages[self.number :])

    def _asked(self, event: ApiAsked) -> None:
        self.api.requests += 1
        self.api.failed += not event.answered
        self.api.silent_by_kind[event.kind] = 0.0 if event.answered else event.silent
        self.api.longest = max(self.api.longest, event.silent)

    def _step(self, event: StepBegins | StepSays | StepWaits | StepEnds, now: float) -> None:
        work = self.at_work.get(event.id.target)
        if work is None:
            # a node of the next stage, which prepares during the step of this stage's only target
            if isinstance(event, StepBegins):
                for current in self.at_work.values():
                    current.said = f"meanwhile on {event.id.target}: {event.id.step}"
            return
        match event:
            case StepBegins(step_id, title):
                names = [planned.name for planned in self._stages[self.number - 1][1].steps] if self.number else []
                work.step, work.title, work.since, work.said = step_id.step, title, now, ""
                work.of = len(names)
                work.number = names.index(step_id.step) + 1 if step_id.step in names else 0
            case StepSays(_, line):
                work.said = line.strip() or work.said
            case StepWaits(_, missing):
                work.said = f"waiting: {missing}"
            case StepEnds(step_id, how, seconds):
                if how == "done":
                    self._estimate.learn(step_id.target, step_id.step, seconds)
                if work.number and work.number == len(self._stages[self.number - 1][1].steps_ahead) and how != "failed":
                    work.step, work.title, work.since, work.said = "", "prepared, waiting for its turn", now, ""
