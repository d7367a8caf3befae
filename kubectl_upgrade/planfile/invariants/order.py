"""The order within a hop: first kubeadm on every control plane, then kubelets. Each node is upgraded once."""

from collections.abc import Iterator
from itertools import islice

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.plan.inventory import are_upgraded
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode, KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import (
    CleanKubeletFlags,
    PrepareKubelet,
    ReplaceKubelet,
    RestartKubelet,
    flags_left,
)
from kubectl_upgrade.steps.machines.upgrade import Rollout
from kubectl_upgrade.steps.software.binaries import InstallKubelet
from kubectl_upgrade.steps.traits import changes_only_kubelet, installs_kubelet_package, is_a


def kubeadm_apply_leads(resolved: ResolvedPlan) -> Iterator[Problem]:
    """kubeadm-apply upgrades the cluster's configuration. It runs once per hop, on the first control plane."""
    for hop in _hops_for_control_planes(resolved):
        applies = [(place, index) for place, stage in enumerate(hop.stages) for index, _ in stage.steps(KubeadmApply)]
        if not applies:
            yield Problem(hop.where, "no stage of this hop has kubeadm-apply", "the first control plane needs it")
            continue
        first, *others = applies
        for place, index in others:
            yield Problem(hop.stages[place].at(index), "this hop has a second kubeadm-apply", "use kubeadm-node")
        for place, index in applies:
            stage = hop.stages[place]
            if len(stage.targets) != 1 or not stage.control_planes:
                yield Problem(
                    stage.at(index), "kubeadm-apply must run on exactly one node, which must be a control plane"
                )
        for place, stage in enumerate(hop.stages):
            for index, _ in stage.steps(KubeadmNode):
                if place <= first[0]:
                    message = "kubeadm-node runs before the cluster's configuration is upgraded"
                    yield Problem(stage.at(index), message, "move it to a stage after the one with kubeadm-apply")


def control_planes_all_get_kubeadm(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Every hop upgrades all control planes, unless an earlier run has done so."""
    for hop in _hops_for_control_planes(resolved):
        reached = {node.name for stage, _, _ in hop.steps(KubeadmUpgrade) for node in stage.control_planes}
        for node in resolved.plan.control_planes:
            if node.name not in reached:
                yield Problem((*hop.where, "stages"), f"this hop runs no kubeadm step on {node.name}")


def nodes_are_upgraded_once(resolved: ResolvedPlan) -> Iterator[Problem]:
    """No hop runs kubeadm or installs the kubelet twice on the same node."""
    for hop in resolved.hops:
        seen: set[tuple[bool, str]] = set()
        for stage in hop.stages:
            for index, step in stage.steps_that(is_a(KubeadmUpgrade), installs_kubelet_package):
                kinds = {(isinstance(step, KubeadmUpgrade), target.name) for target in stage.targets}
                twice = sorted(name for _, name in kinds & seen)
                if twice:
                    message = f"{step.NAME} runs twice on {twice[0]} in this hop"
                    yield Problem(stage.at(index), message, "run it once per node and hop")
                seen |= kinds


def what_runs_is_installed_first(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Binaries are installed before they run. A kubeadm of another minor version fails or does the wrong thing."""
    for stage in resolved.stages:
        if stage.hop.is_maintenance:
            continue  # maintenance only runs binaries that are already installed
        for index, step in stage.steps(Step):
            installer = step.REQUIRES
            if installer and not any(place < index for place, _ in stage.steps(installer)):
                yield Problem(stage.at(index), f"{step.NAME} is not preceded by {installer.NAME} in this stage")


def kubelets_follow_control_planes(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A kubelet must not be newer than any API server that it may reach, and workers need the new configuration."""
    for hop in resolved.hops:
        for stage in hop.stages[: _last_with_control_planes(hop) + 1]:
            for index, step in stage.steps_that(changes_only_kubelet, is_a(PrepareKubelet)):
                message = f"{step.NAME} runs before kubeadm has upgraded every control plane in this hop"
                yield Problem(stage.at(index), message, "move it to a later stage")


def rollouts_follow_control_planes(resolved: ResolvedPlan) -> Iterator[Problem]:
    """New Machines have new kubelets, so control planes are upgraded first. Each rollout step runs once per hop."""
    for hop in resolved.hops:
        last = _last_with_control_planes(hop)
        seen: set[str] = set()
        for place, stage in enumerate(hop.stages):
            for index, step in stage.steps(Rollout):
                if place <= last:
                    message = f"{step.NAME} runs before kubeadm has upgraded every control plane in this hop"
                    yield Problem(stage.at(index), message, "move it to a later stage")
                if step.NAME in seen:
                    yield Problem(stage.at(index), f"{step.NAME} runs twice in this hop", "run it once per hop")
                seen.add(step.NAME)


def worker_kubelets_follow_kubeadm(resolved: ResolvedPlan) -> Iterator[Problem]:
    """kubeadm updates a worker's kubelet configuration and flags. Without that, the new kubelet may not start."""
    for hop in resolved.hops:
        ready: set[str] = set()
        for stage in hop.stages:
            names = {worker.name for worker in stage.workers}
            for index, step in stage.steps(PrepareKubelet, InstallKubelet):
                if isinstance(step, PrepareKubelet):
                    ready |= names
                elif not names <= ready:
                    message = f"install-kubelet runs before prepare-kubelet on {min(names - ready)}"
                    yield Problem(stage.at(index), message, "add prepare-kubelet before it")


def workers_have_their_own_steps(resolved: ResolvedPlan) -> Iterator[Problem]:
    """kubeadm-node and restart-kubelet run only on control planes."""
    for stage, index, step in resolved.steps(KubeadmNode, RestartKubelet):
        if stage.workers:
            message = f"{step.NAME} runs on {stage.workers[0].name}, which is a worker"
            yield Problem(stage.at(index), message, "use prepare-kubelet and replace-kubelet in another stage")


def replaced_kubelets_are_installed(resolved: ResolvedPlan) -> Iterator[Problem]:
    """install-kubelet follows replace-kubelet and updates the package database. Otherwise the package manager might
    later restore the old kubelet. On a control plane, replace-control-plane does both.
    """
    for stage in resolved.stages:
        installed = max((index for index, _ in stage.steps(InstallKubelet)), default=-1)
        for index, step in stage.steps(PrepareKubelet, ReplaceKubelet):
            if stage.control_planes:
                message = f"{step.NAME} runs on {stage.control_planes[0].name}, which is a control plane"
                yield Problem(stage.at(index), message, "use replace-control-plane")
            elif installed < index:
                yield Problem(
                    stage.at(index), f"{step.NAME} is not followed by install-kubelet in this stage", "add it"
                )


def skipped_clean_ups_are_made_up(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A kubelet does not start with unknown flags, and kubeadm does not remove those of a skipped minor version."""
    for hop in resolved.hops:
        for stage in hop.stages:
            for index, _ in islice(stage.steps(PrepareKubelet, InstallKubelet), 1):
                kubelets = {hop.kubelets[worker.name] for worker in stage.workers}
                left = {flag for kubelet in kubelets for flag in flags_left(kubelet, hop.hop.to)}
                cleaned = {
                    flag for place, step in stage.steps(CleanKubeletFlags) if place < index for flag in step.flags
                }
                for flag in sorted(left - cleaned):
                    message = f"a worker skips the minor version whose kubeadm removes --{flag} from kubeadm-flags.env"
                    yield Problem(stage.at(index), message, "add clean-kubelet-flags with this flag before this step")


def _hops_for_control_planes(resolved: ResolvedPlan) -> Iterator[ResolvedHop]:
    """The hops that must run kubeadm: all but those that change no control plane because all are already upgraded."""
    for hop in resolved.upgrading_hops:
        changes = any(stage.control_planes and not stage.stage.is_non_disruptive for stage in hop.stages)
        if changes or not are_upgraded(resolved.plan.control_planes, hop.hop.to):
            yield hop


def _last_with_control_planes(hop: ResolvedHop) -> int:
    """Index of the last stage that runs kubeadm on a control plane; -1 when there is none."""
    places = (
        place for place, stage in enumerate(hop.stages) if stage.control_planes and stage.stage.steps_of(KubeadmUpgrade)
    )
    return max(places, default=-1)
