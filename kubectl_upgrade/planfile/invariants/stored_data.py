"""Stored data: no API server loses a setting that it needs to read etcd."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from kubectl_upgrade.steps.traits import restarts_static_pods


def storage_settings_are_kept(resolved: ResolvedPlan) -> Iterator[Problem]:
    """In each hop, keep-settings records a control plane's storageSettings before its manifests are rewritten."""
    for hop in resolved.hops:
        for node in resolved.plan.control_planes:
            if node.storage_settings and (problem := _first_loss(hop, node)):
                yield problem


def _first_loss(hop: ResolvedHop, node: ControlPlane) -> Problem | None:
    missing = node.storage_settings
    for stage in hop.stages:
        if node not in stage.control_planes:
            continue
        for index, step in stage.steps(Step):
            if isinstance(step, KeepSettings):  # it replaces what an earlier one has recorded
                missing = tuple(name for name in node.storage_settings if name not in step.settings)
            elif missing and restarts_static_pods(step):
                return Problem(
                    stage.at(index),
                    f"this hop does not keep {', '.join(missing)} on {node.name}, so the new API server may be unable "
                    "to read the data in etcd",
                    "list all of the node's storageSettings in an earlier keep-settings step, or plan again",
                )
    return None
