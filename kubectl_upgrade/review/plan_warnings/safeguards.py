"""Warns about safeguards of the default plan, such as backups, drains and waits, that a plan omits or has moved.

The default plan is the one that `plan` would write without options. Each *hop* (the upgrade to one version) is compared
by node and by kind of step, so renaming, splitting or merging stages makes no difference.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import left_behind, stages_of, targets_of_hop
from kubectl_upgrade.planfile.summary.overview import without_backup
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.etcd import BackupEtcd, PullEtcd
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.containerd import ContainerdStep
from kubectl_upgrade.steps.maintenance.renewal import Renewal
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.steps.software.clean_up import CleanUp
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.steps.traits import needs_drain
from kubectl_upgrade.text.formatting import some_of


class _Use(NamedTuple):
    """One step on one target, and which components have already been upgraded when it runs."""

    step: str
    target: str
    after_apiserver: bool
    after_own_kubelet: bool
    after_workers: bool
    """always false for a worker: pools may be upgraded in any order"""


def missing_safeguards(plan: Plan) -> Iterator[PlanWarning]:
    """One warning for each step that is missing or misplaced, with its nodes."""
    removed: dict[str, dict[str, None]] = {}
    moved: dict[str, dict[str, None]] = {}
    behind, not_backed_up = set(left_behind(plan)), without_backup(plan)  # both have their own warnings
    defaults = {hop.to: hop for hop in default_plan(_in_upgrade_order(plan)).plan.hops}
    for hop in (hop for hop in plan.hops if hop.to in defaults):
        wanted, planned = _uses(plan, defaults[hop.to]), _uses(plan, hop)
        elsewhere = Counter((use.step, use.target) for use in (planned - wanted).elements())
        for use in wanted - planned:
            if use.target not in behind and not (use.step == BackupEtcd.NAME and hop in not_backed_up):
                (moved if elsewhere[use.step, use.target] else removed).setdefault(use.step, {})[use.target] = None
    for step, targets in removed.items():
        yield removed_step(plan, step, f"missing on {some_of(list(targets))}")
    for step, targets in moved.items():
        text = f"The step {step} ({STEPS[step].TITLE}) runs at a different point than in the default plan"
        yield PlanWarning("moved", text, f"on {some_of(list(targets))}", step)


def removed_step(plan: Plan, step: str, detail: str = "") -> PlanWarning:
    """The warning for a step that the plan omits."""
    does = STEPS[step].TITLE
    if step == TryControlPlane.NAME and plan.is_rollback:
        does = "find the objects and fields that the older version would lose"
    return PlanWarning("removed", f"The plan omits the step {step} ({does})", detail, step)


def _in_upgrade_order(plan: Plan) -> Plan:
    """Return the plan with the control plane that it upgrades first at the head of its list.

    Any control plane may be the first one. The default plan that is derived from the result starts with the same.
    """
    first = [target.name for _, stage, targets in stages_of(plan) if stage.steps_of(KubeadmApply) for target in targets]
    return replace(plan, control_planes=tuple(sorted(plan.control_planes, key=lambda node: node.name not in first[:1])))


def _uses(plan: Plan, hop: Hop) -> Counter[_Use]:
    """Count the safeguards that a hop runs, by step, by target, and by their point in the upgrade."""
    uses = Counter[_Use]()
    apiserver = workers = False
    kubelets: set[str] = set()
    for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
        if stage.steps_of(PullEtcd, ReplaceEtcd):  # whether these are needed depends on facts that a plan does not pin
            continue
        for step in (planned.step for planned in stage.steps):
            if _is_safeguard(step):
                for target in targets:
                    is_worker = isinstance(target, Worker)
                    use = _Use(step.NAME, target.name, apiserver, target.name in kubelets, workers and not is_worker)
                    # repeated waits belong to the restarts that they follow, which the invariants ensure
                    uses[use] = 1 if step.WAITS else uses[use] + 1
            on_workers = any(isinstance(target, Worker) for target in targets)
            apiserver |= "apiserver" in step.CHANGES and not on_workers
            if "kubelet" in step.CHANGES:
                kubelets.update(target.name for target in targets)
                workers |= on_workers
    return uses


def _is_safeguard(step: Step) -> bool:
    """Whether omitting this step deserves a warning.

    That holds for tests, downloads, backups and waits, and for steps that the plan's summary promises but its
    validation does not require, such as drains.
    """
    promised = needs_drain(step) or isinstance(step, DrainNode | ContainerdStep | Renewal)
    return (step.NON_DISRUPTIVE and not isinstance(step, CleanUp)) or step.WAITS or promised
