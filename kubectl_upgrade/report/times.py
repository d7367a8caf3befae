"""How long each target of a run has spent on each kind of work."""

from dataclasses import dataclass
from typing import Literal

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.steps import STEPS

TIMES_TITLE = "Seconds spent on each kind of work"
TIME_COLUMNS = ("node", "total", "prepare", "kubeadm", "drain", "waits", "rest")

type Kind = Literal["prepare", "kubeadm", "drain", "waits", "rest"]


def kind_of(step: str) -> Kind:
    """The kind of work that a step belongs to. Repairs and steps that a plan renames with `as` have only a name."""
    if step not in STEPS:
        return "waits" if step == "soak" or step.startswith("wait-") else "rest"
    work = STEPS[step].WORK
    return "rest" if work == "housekeeping" else work


@dataclass(slots=True)
class NodeTimes:
    """Seconds of one target over all its stages."""

    prepare: float = 0.0
    """packages, images and backup, before anything is changed"""
    kubeadm: float = 0.0
    """kubeadm itself, and the restart with what it has written"""
    drain: float = 0.0
    waits: float = 0.0
    """the plan's wait steps, and the gate before the target starts"""
    rest: float = 0.0
    """everything else: packages, kubelet restart, hooks, labels, lock and fences"""

    @property
    def total(self) -> float:
        return self.prepare + self.kubeadm + self.drain + self.waits + self.rest

    @property
    def cells(self) -> tuple[str, ...]:
        """The figures of TIME_COLUMNS."""
        return tuple(f"{getattr(self, kind):.1f}" for kind in TIME_COLUMNS[1:])


def times_of(past: JournalState) -> dict[str, NodeTimes]:
    """Name of a target → its times, in the order of the upgrade."""
    times: dict[str, NodeTimes] = {}
    for subject, seconds in past.seconds.items():
        step_id = StepId.parse(subject)
        node = times.setdefault(step_id.target, NodeTimes())
        kind = kind_of(step_id.step)
        setattr(node, kind, getattr(node, kind) + seconds)
    # the time between a target's steps counts as `prepare` in a stage that has such steps, and otherwise as `rest`
    preparing = {str(step.target_id) for step in map(StepId.parse, past.seconds) if kind_of(step.step) == "prepare"}
    for subject, seconds in past.between.items():
        node = times.setdefault(TargetId.parse(subject).target, NodeTimes())
        node.waits += past.gates.get(subject, 0.0)
        if subject in preparing:
            node.prepare += seconds
        else:
            node.rest += seconds
    return times
