"""Rollback plans go back at most one minor version, restore backups, and handle kubelets before control planes."""

from collections.abc import Iterable, Iterator
from itertools import takewhile

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan
from kubectl_upgrade.steps.components.control_plane import RestoreControlPlane
from kubectl_upgrade.steps.components.etcd import AllowEtcdDowngrade
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply, KubeadmNode
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.components.rollback import FromBackup, RestoreObjects, RestoreStaticPods
from kubectl_upgrade.steps.software.binaries import InstallKubelet, PackageStep


def upgrades_roll_nothing_back(resolved: ResolvedPlan) -> Iterator[Problem]:
    """An upgrade neither installs older versions nor restores backups."""
    for stage in resolved.stages:
        for index, step in stage.steps(PackageStep):
            if step.back:
                yield Problem(stage.at(index, "with", "back"), "back is only allowed in a rollback", "remove back")
        for index, back in stage.steps(FromBackup, AllowEtcdDowngrade):
            yield Problem(stage.at(index), f"{back.NAME} is only allowed in a rollback", "remove it")


def rollbacks_have_one_hop(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A rollback has one hop, because all backups have the same version. Steps refer to its `from` or its `to`."""
    for index, hop in enumerate(resolved.plan.hops):
        if index:
            yield Problem(("hops", index), "a rollback must have exactly one hop", "plan the rest as another rollback")
        if hop.from_.minors_above(hop.to) > 1:
            message = f"the rollback from {hop.from_} to {hop.to} spans {hop.from_.minors_above(hop.to)} minor versions"
            yield Problem(("hops", index, "to"), message, "roll back one minor version at a time")
    for stage in resolved.stages:
        for where, _, version in stage.versions():
            if version not in {stage.hop.from_, stage.hop.to}:
                yield Problem(where, f"{version} is neither {stage.hop.from_} nor {stage.hop.to}")
        for index, step in stage.steps(KubeadmApply):
            yield Problem(stage.at(index), f"{step.NAME} is not allowed in a rollback", "use restore-control-plane")


def every_control_plane_is_restored(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Every control plane is restored once from its own backup, possibly after a pass with an intermediate etcd."""
    for index, node in enumerate(resolved.plan.control_planes):
        if resolved.hops and node.backup == "none":
            yield Problem(("controlPlanes", index), f"{node.name} has no backup to restore", "plan again")
    for hop in resolved.hops:
        for names in _restored(hop):
            for node in resolved.plan.control_planes:
                if names.count(node.name) != 1:
                    message = f"{node.name} is restored {names.count(node.name)} times"
                    yield Problem((*hop.where, "stages"), message, "restore each control plane exactly once")
        for stage, index, step in hop.steps(FromBackup):
            if stage.workers:
                yield Problem(stage.at(index), f"{step.NAME} runs on {stage.workers[0].name}, which has no backup")


def _restored(hop: ResolvedHop) -> Iterable[list[str]]:
    """The names of the restored nodes, one list per etcd image. The backup's own image always has a list."""
    restored: dict[str, list[str]] = {"none": []}
    for stage, _, step in hop.steps(RestoreStaticPods):
        restored.setdefault(step.etcd_tag, []).extend(node.name for node in stage.targets)
    return restored.values()


def kubelets_are_rolled_back_first(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Kubelets are rolled back before control planes, because a kubelet must not be newer than an API server. Only a
    control plane's own kubelet may be rolled back together with it, because it uses its local API server.
    """
    for hop in resolved.hops:
        newer = {name for name, kubelet in (*hop.kubelets.items(), *hop.on_disk.items()) if kubelet > hop.hop.to}
        for stage in hop.stages:
            for index, step in stage.steps(RestoreStaticPods):
                others = newer - (
                    {node.name for node in resolved.plan.control_planes}
                    if isinstance(step, RestoreControlPlane)
                    else set()
                )
                if others:
                    message = f"{step.NAME} runs while {min(others)} has a kubelet newer than {hop.hop.to}"
                    yield Problem(stage.at(index), message, "roll back every kubelet in an earlier stage")
            if stage.stage.steps_of(InstallKubelet, RestoreControlPlane):
                newer -= {target.name for target in stage.targets}


def objects_are_restored_before_their_readers(resolved: ResolvedPlan) -> Iterator[Problem]:
    """restore-objects runs first: kubeadm on workers reads its ConfigMaps, and kube-proxy must not be newer than an
    API server.
    """
    for hop in resolved.hops:
        for stage in takewhile(lambda stage: not stage.stage.steps_of(RestoreObjects), hop.stages):
            for index, step in stage.steps(KubeadmNode, PrepareKubelet, RestoreStaticPods):
                message = f"{step.NAME} runs before {RestoreObjects.NAME}"
                yield Problem(stage.at(index), message, f"move {RestoreObjects.NAME} to an earlier stage")


def etcd_is_told_before_it_goes_back(resolved: ResolvedPlan) -> Iterator[Problem]:
    """etcd cannot read data that a newer minor version has stored, so allow-etcd-downgrade first has the members
    convert their data. If they need a newer patch release of the older minor version, all of them get it before any
    gets the version in the backup. If the plan does not show that etcd's minor version changes, the node itself
    refuses.
    """
    lines = {version.line for node in resolved.plan.control_planes if (version := etcd_version(node.versions.etcd))}
    for hop in resolved.hops:
        downgrade_allowed, restored, finished = False, False, False
        for stage in hop.stages:
            for index, _ in stage.steps(AllowEtcdDowngrade):
                downgrade_allowed = True
                if restored:
                    message = f"{AllowEtcdDowngrade.NAME} runs after a control plane is restored"
                    yield Problem(stage.at(index), message, "move it to an earlier stage")
            for index, step in stage.steps(RestoreStaticPods):
                between = etcd_version(step.etcd_tag)
                if between and finished:
                    message = f"etcd {step.etcd_tag} is installed after the etcd version of the backup"
                    yield Problem(stage.at(index, "with", "etcdTag"), message, "move this stage before that one")
                if between and between.line not in lines and not downgrade_allowed:
                    message = f"etcd {step.etcd_tag} is installed before {AllowEtcdDowngrade.NAME}"
                    yield Problem(stage.at(index), message, f"move {AllowEtcdDowngrade.NAME} to an earlier stage")
                restored, finished = True, finished or not between
