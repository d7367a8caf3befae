"""The events that the engine reports to its caller. The engine itself prints nothing.

The names of these classes and their fields are the output of `--progress json`: do not rename them.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Literal

from kubectl_upgrade.planfile.ids import StepId


@dataclass(frozen=True, slots=True, kw_only=True)
class Estimate:
    """How long the rest of the run is expected to take."""

    seconds: int
    line: str
    """the same for the operator, with what it is based on"""
    control_planes: Mapping[str, float]
    """step → its seconds on a control plane"""
    others: Mapping[str, float]
    """step → its seconds on any other target"""


@dataclass(frozen=True, slots=True)
class StageBegins:
    """A stage is about to start its targets."""

    hop: str
    stage: str
    targets: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class TargetBegins:
    """A target enters its gate, where it may have to wait."""

    hop: str
    stage: str
    target: str


@dataclass(frozen=True, slots=True)
class TargetEnds:
    """The apply has finished with the target in this stage."""

    hop: str
    stage: str
    target: str
    how: Literal["done", "skipped", "failed", "stopped"]


@dataclass(frozen=True, slots=True)
class StepBegins:
    """A step starts on its target."""

    id: StepId
    title: str


@dataclass(frozen=True, slots=True)
class StepSays:
    """A line of progress or of an action's output."""

    id: StepId
    line: str


@dataclass(frozen=True, slots=True)
class StepWaits:
    """A waiting step has checked its condition again, and it does not hold yet."""

    id: StepId
    missing: str


@dataclass(frozen=True, slots=True)
class StepEnds:
    """A step has ended."""

    id: StepId
    how: Literal["done", "already", "failed"]
    seconds: float


@dataclass(frozen=True, slots=True)
class ApiAsked:
    """The result of one request of the availability probe."""

    kind: Literal["reads", "writes"]
    answered: bool
    silent: float
    """seconds since the previous successful request"""


@dataclass(frozen=True, slots=True)
class Note:
    """A message about the run, for the operator."""

    line: str


type Event = (
    Estimate | StageBegins | TargetBegins | TargetEnds | StepBegins | StepSays | StepWaits | StepEnds | ApiAsked | Note
)

type Watch = Callable[[Event], None]
