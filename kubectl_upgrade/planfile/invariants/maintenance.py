"""Maintenance runs on drained nodes, installs only downloaded updates, and does not upgrade Kubernetes."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.machines.upgrade import Rollout
from kubectl_upgrade.steps.maintenance.operating_system import FetchUpdates, UpdateStep
from kubectl_upgrade.steps.maintenance.renewal import Renewal, RenewCertificates
from kubectl_upgrade.steps.software.binaries import PackageStep
from kubectl_upgrade.steps.traits import changes_kubelet, is_a, needs_drain


def maintenance_installs_no_kubernetes(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A maintenance hop installs no Kubernetes packages, because its reviewer expects that nothing is upgraded."""
    for stage in resolved.stages:
        if stage.hop.is_maintenance:
            upgrades = is_a(PackageStep, KubeadmUpgrade, PrepareKubelet, Rollout)
            for index, step in stage.steps_that(upgrades, changes_kubelet):
                message = f"{step.NAME} is not allowed in a maintenance hop, which stays at {stage.hop.from_}"
                yield Problem(stage.at(index), message, "remove it, or plan an upgrade")


def nodes_are_maintained_while_drained(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Updates restart services and a reboot stops all pods, so both need a drained node. Each runs once per hop."""
    for hop in resolved.hops:
        seen: set[tuple[str, str]] = set()
        for stage in hop.stages:
            kinds = [type(planned.step) for planned in stage.stage.steps]
            for index, step in stage.steps_that(needs_drain):
                if kinds[:index].count(DrainNode) <= kinds[:index].count(UncordonNode):
                    yield Problem(
                        stage.at(index), f"{step.NAME} runs on a node that is not drained", "move it after drain-node"
                    )
                names = {(step.NAME, target.name) for target in stage.targets}
                if names & seen:
                    message = f"{step.NAME} runs twice on {min(names & seen)[1]} in this hop"
                    yield Problem(stage.at(index), message, "remove it")
                seen |= names


def updates_are_fetched_first(resolved: ResolvedPlan) -> Iterator[Problem]:
    """install-updates works offline: it installs what fetch-updates has downloaded with the same values."""
    fetched: set[tuple[str, str, bool]] = set()
    for stage, index, step in resolved.steps(UpdateStep):
        names = {(step.take, target.name, step.except_containerd) for target in stage.targets}
        if isinstance(step, FetchUpdates):
            fetched |= names
        elif names - fetched:
            message = (
                f"{step.NAME} ({step.take}) runs on {min(names - fetched)[1]}, but no earlier step downloads "
                "these updates there"
            )
            yield Problem(stage.at(index), message, f"add {FetchUpdates.NAME} to an earlier stage")


def renewals_stand_alone(resolved: ResolvedPlan) -> Iterator[Problem]:
    """An upgrade regenerates these files anyway, so a separate step would restart all components a second time. Only
    control planes have certificates that kubeadm manages.
    """
    for stage, index, step in resolved.steps(Renewal):
        if not stage.hop.is_maintenance:
            message = f"{step.NAME} is not allowed in an upgrade, which already does the same"
            yield Problem(stage.at(index), message, "remove it")
        elif stage.workers and isinstance(step, RenewCertificates):
            yield Problem(
                stage.at(index), f"{step.NAME} runs on {stage.workers[0].name}, which is a worker", "remove it"
            )
