"""Lists what a run has changed, from the effects and the recorded output of the steps that it has completed."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import StageTarget, awaiting_deletion, stages_of
from kubectl_upgrade.repair.plans.steps import STEPS as REPAIR_STEPS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.emulation import RewriteManifests
from kubectl_upgrade.steps.components.rollback import RestoreObjects
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.machines.upgrade import Rollout
from kubectl_upgrade.steps.maintenance.containerd import InstallContainerd
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode
from kubectl_upgrade.steps.targets import Target, WholeCluster, Worker
from kubectl_upgrade.steps.waits import WaitAddOns
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

CERTIFICATES = "Certificates"
DRAINED = "Drained"
# the order of the report
SUBJECTS = (
    *("Repair", "Control plane", "etcd", "kubelet", "Machines", "Add-ons", "Configuration", CERTIFICATES),
    *("containerd", "Packages", "Kernel", "Rebooted", DRAINED),
)
_LISTED_NODES = 10

# a subject, and its state before and after
type _Statement = tuple[str, str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class MadeChange:
    """An entry of `changes` in `report -o json`."""

    what: str
    """one of SUBJECTS"""
    before: str
    """a version; empty if there is none"""
    after: str
    """a version, or a few words"""
    nodes: list[str]
    """empty for the cluster as a whole"""

    def __str__(self) -> str:
        change = " → ".join(filter(None, (self.before, self.after)))
        return " on ".join(filter(None, (change, some_of(self.nodes, _LISTED_NODES))))


def made_changes(
    plan: Plan, past: JournalState, told: Mapping[str, Sequence[str]], etcd: Mapping[str, str]
) -> list[MadeChange]:
    """Return the changes of a run. Nodes with the same change share an entry.

    `told`: node → the lines that its steps have recorded. `etcd`: control plane → its last known version of etcd.
    """
    # (subject, node) → (before, after); a later step replaces the entry of an earlier one
    latest: dict[tuple[str, str], tuple[str, str]] = {}
    for target, step in _finished_steps(plan, past):
        for what, before, after in _of_step(plan, target, step):
            latest[what, "" if isinstance(target, WholeCluster) else target.name] = before, after
    for node in plan.control_planes:
        if node.name in etcd:
            latest["etcd", node.name] = node.versions.etcd, etcd[node.name]
    for name, lines in told.items():
        latest |= {(what, name): (before, after) for what, before, after in _of_operating_system(lines)}
    changed = ((name, (what, before, after)) for (what, name), (before, after) in latest.items())
    # leave out versions that have stayed the same
    return _grouped((name, change) for name, change in changed if change[1] != change[2] or not change[1])


def made_repairs(past: JournalState) -> list[MadeChange]:
    """The finished steps of a repair that change the cluster."""
    steps = ((done.target, REPAIR_STEPS.get(done.step)) for done in map(StepId.parse, past.steps_ended))
    return _grouped((name, ("Repair", "", step.title)) for name, step in steps if step and step.changes)


def _grouped(changes: Iterable[tuple[str, _Statement]]) -> list[MadeChange]:
    alike: dict[_Statement, set[str]] = {}
    for name, change in changes:
        alike.setdefault(change, set()).add(name)
    grouped = (
        MadeChange(what=what, before=before, after=after, nodes=sorted(names - {""}, key=natural_sort_key))
        for (what, before, after), names in alike.items()
    )
    return sorted(grouped, key=lambda change: SUBJECTS.index(change.what))


def _finished_steps(plan: Plan, past: JournalState) -> Iterator[tuple[Target, Step]]:
    """Yield each finished step of the stages that change the cluster, with its target, in the order of the plan.

    After a takeover, the journal says which targets were done but lacks their steps, so all of these count as finished.
    """
    for hop, stage, targets in stages_of(plan):
        if stage.is_non_disruptive:
            continue
        for target in targets:
            visit = StageTarget(hop, stage, target)
            is_done = str(visit) in past.targets_done and str(visit) not in past.left and not stage.is_best_effort
            for planned in stage.steps:
                if is_done or str(visit.id_of(planned)) in past.steps_done:
                    yield target, planned.step


def _of_step(plan: Plan, target: Target, step: Step) -> Iterator[_Statement]:
    """Yield what a finished step has changed on its target."""
    version = str(getattr(step, "version", ""))
    if isinstance(target, ControlPlane) and ("apiserver" in step.CHANGES or isinstance(step, RewriteManifests)):
        emulated = getattr(step, "emulated", "none")
        after = version if emulated == "none" else f"{version} (emulating {emulated})"
        yield "Control plane", str(target.versions.apiserver), after
    if isinstance(target, ControlPlane | Worker) and "kubelet" in step.CHANGES:
        before = target.pool.kubelet if isinstance(target, Worker) else target.versions.kubelet
        yield "kubelet", str(before), version
    match step:
        case Rollout() if target.name in awaiting_deletion(plan):
            yield "Machines", "", f"{version} once they are deleted"
        case Rollout():
            yield "Machines", "", version
        case WaitAddOns() if names := _add_ons(plan):
            yield "Add-ons", "", f"{names} as kubeadm {version} installs them"
        case RestoreObjects():
            yield "Configuration", "", "kubeadm's ConfigMaps were restored from the backup"
        case ReconfigureNode():
            yield "Configuration", "", "regenerated from kubeadm-config and kubelet-config"
        case InstallContainerd():
            yield "containerd", "", step.containerd
        case DrainNode():
            yield DRAINED, "", ""


def _add_ons(plan: Plan) -> str:
    managed = {
        "kube-proxy": any(node.versions.kube_proxy for node in plan.control_planes),
        "CoreDNS": not plan.cluster_configuration.dns_disabled,
    }
    return " and ".join(name for name, is_managed in managed.items() if is_managed)


def _of_operating_system(told: Sequence[str]) -> Iterator[_Statement]:
    """Yield the package updates, the kernel change and the reboot that a node's steps have recorded in these lines."""
    updates = {name: (old, new) for name, old, new, *_ in Tag.UPDATE.fields(told)}
    for name in updates.keys() & {"containerd", "containerd.io"}:
        yield "containerd", *updates.pop(name)
    if updates:
        yield "Packages", "", several(len(updates), "update")
    if kernels := Tag.KERNEL.fields(told):
        yield "Kernel", kernels[0][0], kernels[-1][1]
    if Tag.DOWNTIME.texts(told):
        yield "Rebooted", "", ""
