"""Groups the stages on control planes into *sequences*, which a maintenance window starts whole and never interrupts.

Between two sequences, the control planes have one version and one configuration, so the cluster can wait for days.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from kubectl_upgrade.model.plan.window import SECONDS_BESIDE_DRAIN
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.software.binaries import TryControlPlane

# for a backup, a trial, or a change through the API
_SHORT_SECONDS = 60


@dataclass(frozen=True, slots=True)
class StageSequence:
    """Consecutive stages of one hop."""

    stages: tuple[Stage, ...]

    @property
    def changing(self) -> tuple[Stage, ...]:
        """The stages that change control plane nodes."""
        return tuple(stage for stage in self.stages if _changes_nodes(stage))

    def seconds_from(self, first: Stage) -> int:
        """The time to allow for this stage and the following ones. The timeouts of a drain, a reboot and hooks count
        once, not for each node: a run stops at the first one that expires.
        """
        left = self.stages[self.stages.index(first) :]
        timeouts = max(stage.longest_seconds - SECONDS_BESIDE_DRAIN for stage in left)
        return timeouts + sum(map(_usual_seconds, left))


def sequences(hop: Hop, control_planes: Sequence[str]) -> Iterator[StageSequence]:
    """The hop's sequences. A pause ends one, and so does a stage that has workers, or that only prepares or cleans
    up its nodes.
    """
    stages: list[Stage] = []
    for stage in hop.stages:
        named = isinstance(stage.targets, tuple) and set(stage.targets) <= set(control_planes)
        belongs = not stage.workers_in_parallel and not _only_prepares(stage) and (named or stage.targets == "cluster")
        if belongs:
            stages.append(stage)
        if stages and (not belongs or stage is hop.stages[-1] or (stage.after is not None and stage.after.pause)):
            yield StageSequence(tuple(stages))
            stages = []


def sequence_of(hop: Hop, stage: Stage, control_planes: Sequence[str]) -> StageSequence | None:
    """The sequence that the stage belongs to, if any."""
    return next((sequence for sequence in sequences(hop, control_planes) if stage in sequence.stages), None)


def window_seconds_needed(stage: Stage, sequence: StageSequence | None) -> int:
    """The shortest window in which the stage can start. `sequence`: its `sequence_of`."""
    if sequence is None:
        return stage.longest_seconds
    return sequence.seconds_from(stage)


def _only_prepares(stage: Stage) -> bool:
    """Whether the stage is non-disruptive and may run long before the first node changes.

    Backups, trials and forecasts do not count, because they should be recent by then.
    """
    return stage.is_non_disruptive and not stage.steps_of(BackupEtcd, TryControlPlane, ForecastDrains)


def _changes_nodes(stage: Stage) -> bool:
    return isinstance(stage.targets, tuple) and not stage.is_non_disruptive


def _usual_seconds(stage: Stage) -> int:
    targets = len(stage.targets) if isinstance(stage.targets, tuple) else 1
    return targets * (SECONDS_BESIDE_DRAIN if _changes_nodes(stage) else _SHORT_SECONDS)
