"""The IDs of stages, targets and steps. Journals, the lock and flags such as --pause-after contain their text."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class StageId:
    """Names one stage of one hop: `v1.35.4/workers`."""

    hop: str
    stage: str

    def __str__(self) -> str:
        return f"{self.hop}/{self.stage}"


@dataclass(frozen=True, slots=True)
class TargetId:
    """Names one target in one stage: `v1.35.4/workers/w1`."""

    hop: str
    stage: str
    target: str

    @classmethod
    def parse(cls, text: str) -> TargetId:
        """Raises ValueError unless the text has three parts."""
        hop, stage, target = text.split("/")
        return cls(hop, stage, target)

    @property
    def stage_id(self) -> StageId:
        return StageId(self.hop, self.stage)

    def __str__(self) -> str:
        return f"{self.hop}/{self.stage}/{self.target}"


@dataclass(frozen=True, slots=True)
class StepId:
    """Names one step on one target: `v1.35.4/first-control-plane/cp1/kubeadm-apply`."""

    hop: str
    stage: str
    target: str
    step: str

    @classmethod
    def parse(cls, text: str) -> StepId:
        """Raises ValueError unless the text has four parts."""
        hop, stage, target, step = text.split("/")
        return cls(hop, stage, target, step)

    @classmethod
    def among(cls, texts: Iterable[str]) -> Iterator[StepId]:
        """The texts that name a step. The lock may instead name a target, or nothing."""
        for text in texts:
            with suppress(ValueError):
                yield cls.parse(text)

    @property
    def target_id(self) -> TargetId:
        return TargetId(self.hop, self.stage, self.target)

    @property
    def file(self) -> str:
        """Name of the file in the run's directory that keeps the diagnostics of the step's node."""
        return f"{self}.txt".replace("/", "_")

    @property
    def output_file(self) -> str:
        """Name of the file in the run's directory that keeps the step's output."""
        return f"{self}.output.txt".replace("/", "_")

    def __str__(self) -> str:
        return f"{self.hop}/{self.stage}/{self.target}/{self.step}"
