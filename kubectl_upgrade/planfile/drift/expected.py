"""The state that control planes should have during a run: the plan's pinned facts, updated by completed steps."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Literal

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import StageTarget, stages_of
from kubectl_upgrade.rules import etcd_after
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.rollback import RestoreObjects
from kubectl_upgrade.steps.targets import Target


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """Progress of a run. Empty for a new run."""

    short_run_id: str = ""
    changed: frozenset[str] = frozenset()
    """names of nodes that the run has started to change"""
    steps_done: frozenset[str] = frozenset()
    """ids of steps that are done"""
    targets_done: frozenset[str] = frozenset()
    """targets that are done, as `hop/stage/target`"""
    awaiting_turn: frozenset[str] = frozenset()
    """control planes that have at most prepared for a stage, in the same form"""


@dataclass(slots=True)
class Expected:
    """Values that one control plane may have now, for the fields of the plan that steps change."""

    allowed: dict[str, tuple[Any, ...]]
    """field → values in the order of the steps. Versions between the lowest and the highest are allowed, too"""
    moving: set[str] = field(default_factory=set)
    """fields that the current step changes, or the next one"""
    rewritten: bool = False
    """kubeadm has upgraded this node, so the plan cannot predict its manifests or its etcd version"""
    awaits_turn: bool = False
    """the node has only prepared for its upgrade"""


def expected_state(plan: Plan, entry: ControlPlane, progress: Progress) -> Expected:
    """Return the values that this control plane may have now, by replaying its steps in order.

    Completed steps have changed their fields, and the next step may have.
    """
    versions = entry.versions
    expected = Expected(
        {
            "repository": (entry.repository,),
            "kubelet": (versions.kubelet,),
            "apiserver": (versions.apiserver,),
            "controllerManager": (versions.controller_manager,),
            "scheduler": (versions.scheduler,),
        }
    )
    if entry.name not in progress.changed:
        return expected
    for step_id, step in _changing(plan, entry):
        if step.action(entry, plan.cluster_configuration) is None:
            continue
        done = str(step_id) in progress.steps_done
        if not done and not step.RUNS_BEFORE_TURN and str(step_id.target_id) in progress.awaiting_turn:
            expected.awaits_turn = True
            break
        for pin in step.CHANGES & expected.allowed.keys():
            _move(expected, pin, step, exclusive=done and _old_value_is_gone(pin, step_id, progress))
        if not done:
            expected.moving |= step.CHANGES
            break
        expected.rewritten = expected.rewritten or "manifests" in step.CHANGES
    return expected


def changed_in_turn(plan: Plan, progress: Progress) -> frozenset[str]:
    """The nodes that the run has changed, without the control planes that have only prepared."""
    return progress.changed - {
        node.name for node in plan.control_planes if expected_state(plan, node, progress).awaits_turn
    }


def _move(expected: Expected, pin: str, step: Step, *, exclusive: bool) -> None:
    """Add the value that the step sets to `expected.allowed[pin]`, or replace the others if `exclusive`.

    `pin` is a field that the plan records. A repository for all minor versions (`none`) never changes.
    """
    if pin == "repository" and expected.allowed[pin] == ("none",):
        return
    version: Version = step.version  # type: ignore[attr-defined]  # every step that changes these pins has one
    value = version.line if pin == "repository" else version
    expected.allowed[pin] = (value,) if exclusive else (*expected.allowed[pin], value)


def _old_value_is_gone(pin: str, step_id: StepId, progress: Progress) -> bool:
    """Whether the old value is certainly gone. The API, unlike the node, may show it until the target's waits end."""
    return pin == "repository" or str(step_id.target_id) in progress.targets_done


def etcd_before_hop(plan: Plan, node: ControlPlane, hop: Hop) -> Version | None:
    """The oldest version that the node's etcd member can have when the hop starts; None if it has no member."""
    version = etcd_version(node.versions.etcd)
    if version is None or plan.cluster_configuration.etcd_image_tag != "none":
        return version
    return etcd_after(version, plan.cluster.from_, hop.from_)


def objects_restored(plan: Plan, progress: Progress) -> Literal["no", "perhaps", "yes"]:
    """Whether this rollback has restored kubeadm's ConfigMaps and add-ons; `perhaps` if that may be in progress."""
    if not plan.is_rollback:
        return "no"
    for hop, stage, targets in stages_of(plan):
        for planned in stage.steps:
            if isinstance(planned.step, RestoreObjects) and any(node.name in progress.changed for node in targets):
                done = all(_is_done(StageTarget(hop, stage, node).id_of(planned), progress) for node in targets)
                return "yes" if done else "perhaps"
    return "no"


def _is_done(step_id: StepId, progress: Progress) -> bool:
    return str(step_id) in progress.steps_done or str(step_id.target_id) in progress.targets_done


def _changing(plan: Plan, target: Target) -> Iterator[tuple[StepId, Step]]:
    """Steps of this target that change fields which the plan records."""
    for hop, stage, targets in stages_of(plan):
        if target in targets:
            changing = (planned for planned in stage.steps if planned.step.CHANGES)
            yield from ((StageTarget(hop, stage, target).id_of(planned), planned.step) for planned in changing)
