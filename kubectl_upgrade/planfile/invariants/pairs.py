"""Steps that need other steps in their stage: a wait, a counterpart such as uncordon-node, or a drained node."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan, ResolvedStage
from kubectl_upgrade.rules import may_skip_drain
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import (
    KubeletViaEndpoint,
    KubeletViaOwnApiserver,
    ReplaceKubelet,
    RestartKubelet,
)
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.maintenance.containerd import InstallContainerd
from kubectl_upgrade.steps.maintenance.operating_system import RebootNode, WaitMachine
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.run_label import MarkNode, UnmarkNode
from kubectl_upgrade.steps.software.binaries import InstallKubelet
from kubectl_upgrade.steps.traits import (
    changes_kubelet,
    installs_kubelet,
    is_a,
    needs_drain,
    restarts_anything,
    restarts_kubelet,
    restarts_static_pods,
    starts_changed_kubelet,
    upgrades_in_one_restart,
)
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd, WaitNode

_PAIRS: dict[type[Step], type[Step]] = {MarkNode: UnmarkNode, DrainNode: UncordonNode}


def steps_have_their_waits(resolved: ResolvedPlan) -> Iterator[Problem]:
    """After a step restarts a node's control plane or kubelet, the stage waits until it is healthy again."""
    stacked = resolved.plan.cluster_configuration.etcd == "stacked"
    settled: tuple[type[Step], ...] = (WaitControlPlane, WaitEtcd) if stacked else (WaitControlPlane,)
    for stage in resolved.stages:
        for index, wait in stage.steps(WaitNode):
            if wait.version is None and not stage.hop.is_maintenance:
                message = "wait-node without a version would not wait for the kubelet of this hop"
                yield Problem(stage.at(index), message, f"version: {stage.hop.to}")
        further = settled if stage.control_planes else ()
        for index, step in stage.steps(Step):
            if _runs_already(stage, index):
                continue
            for follower in _followers(stage, step, further):
                if not _followed(stage, index, follower):
                    message = f"{step.NAME} is not followed by {follower.NAME} before the node is released"
                    yield Problem(stage.at(index), message, f"add {follower.NAME} after it")


def _followers(stage: ResolvedStage, step: Step, settled: tuple[type[Step], ...]) -> tuple[type[Step], ...]:
    """The steps that must follow this one. `settled`: the waits for the static pods of the stage's nodes."""
    if isinstance(step, InstallContainerd):
        return (RebootNode,)  # running containers keep the old shim
    if needs_drain(step):
        return (WaitMachine, *settled)
    if restarts_kubelet(step) and not _verifies_kubelet(step):
        return (WaitNode, *settled)
    if installs_kubelet(step):
        return (RestartKubelet,)
    if isinstance(step, KubeadmUpgrade) and stage.stage.has(upgrades_in_one_restart):
        return ()
    return settled if restarts_static_pods(step) else ()


def _verifies_kubelet(step: Step) -> bool:
    """Whether the step restarts an unchanged kubelet and itself waits for it or its static pods."""
    waits = restarts_static_pods(step) or isinstance(step, KubeletViaEndpoint | KubeletViaOwnApiserver)
    return waits and not starts_changed_kubelet(step)


def pairs_are_closed(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Every mark-node is followed by unmark-node in its stage, and every drain-node by uncordon-node."""
    for stage in resolved.stages:
        for opener, closer in _PAIRS.items():
            open_at: int | None = None
            for index, step in stage.steps(opener, closer):
                opens = isinstance(step, opener)
                if opens == (open_at is not None):
                    wanted = closer if opens else opener
                    yield Problem(stage.at(index), f"{step.NAME} is not preceded by {wanted.NAME}")
                open_at = index if opens else None
            if open_at is not None:
                yield Problem(
                    stage.at(open_at),
                    f"{opener.NAME} is not followed by {closer.NAME} in this stage",
                    f"add {closer.NAME}",
                )


def nodes_are_marked(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A node is labelled while it is upgraded, so that operators and other tools can see it."""
    for stage in resolved.stages:
        for index, step in stage.steps_that(restarts_anything, installs_kubelet, is_a(DrainNode)):
            if not _within(stage, index, MarkNode):
                yield Problem(
                    stage.at(index), f"{step.NAME} runs on a node that is not marked", "add mark-node before it"
                )


def kubelets_change_on_drained_nodes(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A node must be drained before its kubelet changes its minor version (kubernetes.io, kubeadm-upgrade), unless the
    waiver `drain` covers the node and that change is tested.
    """
    if resolved.plan.waives_all_drains:
        return
    waived = resolved.plan.undrained
    for hop in resolved.hops:
        kubelets, to = dict(hop.kubelets), hop.hop.to
        for stage in hop.stages:
            before = {(kubelets[node.name], node.name in waived) for node in stage.targets if node.name in kubelets}
            refused = [
                (kubelet, is_waived)
                for kubelet, is_waived in before
                if kubelet.line != to.line and not (is_waived and may_skip_drain(kubelet, to))
            ]
            if not refused:
                continue
            kubelet, is_waived = min(refused)
            fix = f"add drain-node before it, or plan again with --no-drain, which writes the waiver {DRAIN} for it"
            if is_waived:
                fix = f"add drain-node before it: the waiver {DRAIN} covers only upgrades that are tested without one"
            if stage.stage.has(changes_kubelet):
                kubelets |= {target.name: to for target in stage.targets}
            for index, step in stage.steps_that(changes_kubelet):
                if not _within(stage, index, DrainNode) and not _runs_already(stage, index):
                    change = f"changes a kubelet from {kubelet.line} to {to.line}"
                    yield Problem(stage.at(index), f"{step.NAME} {change} on a node that is not drained", fix)


def _runs_already(stage: ResolvedStage, index: int) -> bool:
    """Whether the new kubelet already runs before this install-kubelet, which then needs no restart."""
    installs = isinstance(stage.stage.steps[index].step, InstallKubelet)
    return installs and any(place < index for place, _ in stage.steps(ReplaceKubelet))


def _followed(stage: ResolvedStage, index: int, follower: type[Step]) -> bool:
    """Whether a `follower` comes after the step at `index`, before the next uncordon-node or unmark-node."""
    if issubclass(follower, RebootStep):
        follower = RebootStep  # any reboot will do
    for planned in stage.stage.steps[index + 1 :]:
        if isinstance(planned.step, follower):
            return True
        if isinstance(planned.step, tuple(_PAIRS.values())):
            return False
    return False


def _within(stage: ResolvedStage, index: int, opener: type[Step]) -> bool:
    """Whether the step at `index` is between an `opener` and its counterpart in `_PAIRS`."""
    before = [type(planned.step) for planned in stage.stage.steps[:index]]
    return before.count(opener) > before.count(_PAIRS[opener])
