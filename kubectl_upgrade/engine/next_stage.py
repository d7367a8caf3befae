"""Remembers which nodes of the next stage prepare during the current one, and how that has ended."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.engine.on_nodes.past_actions import PastActions
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.planfile.overlap import overlapped_step
from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Target


@dataclass(slots=True)
class EarlyStart:
    """A node that this apply has prepared before its stage."""

    past: PastActions
    between: float = 0
    """seconds outside its steps"""
    error: UpgradeError | None = None
    """a worker's failure is raised in its own stage, whose maxFailures applies to it"""


@dataclass(slots=True)
class NextStage:
    """The state of one apply."""

    during: PlannedStep | None = None
    waiting: list[StageTarget] = field(default_factory=list)
    started: dict[str, EarlyStart] = field(default_factory=dict)
    """by `hop/stage/target`"""

    def announce(self, hop: Hop, stage: Stage, targets: Sequence[Target]) -> None:
        """Let all control planes of this stage prepare early, or the first worker: the others do so in their queue."""
        self.during = overlapped_step(hop, stage)
        self.waiting = [StageTarget(hop, stage, one) for one in (targets[:1] if stage.works_on_pool else targets)]
