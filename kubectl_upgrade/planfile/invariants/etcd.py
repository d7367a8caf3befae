"""etcd: all control planes have the same topology, and members get a required patch release before the hop."""

import re
from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem, Where
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.planfile.drift.expected import etcd_before_hop
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedHop, ResolvedPlan, ResolvedStage
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.etcd import BackupEtcd, PullEtcd
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.hooks import NodeHook
from kubectl_upgrade.steps.run_label import MarkNode, UnmarkNode
from kubectl_upgrade.steps.software.binaries import InstallKubeadm
from kubectl_upgrade.steps.traits import changes_only_kubelet, is_a, needs_drain
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd

_ETCD_STEPS: tuple[type[PullEtcd | ReplaceEtcd], ...] = (PullEtcd, ReplaceEtcd)
_ORDER = re.compile(f"(?:{PullEtcd.NAME} )+(?:{ReplaceEtcd.NAME} )+")
# step → the steps that may share a stage with it
_ALLOWED_WITH: dict[type[Step], tuple[type[Step], ...]] = {
    ReplaceEtcd: (MarkNode, DrainNode, ReplaceEtcd, WaitControlPlane, WaitEtcd, UncordonNode, UnmarkNode, NodeHook),
    PullEtcd: (PullEtcd,),
}


def etcd_is_of_one_kind(resolved: ResolvedPlan) -> Iterator[Problem]:
    """With stacked etcd, every control plane has an etcd member, version and manifest. With external etcd, none has."""
    stacked = resolved.plan.cluster_configuration.etcd == "stacked"
    for index, node in enumerate(resolved.plan.control_planes):
        where: Where = ("controlPlanes", index)
        member_fields = {
            ("etcdMember",): node.etcd_member != "external",
            ("versions", "etcd"): node.versions.etcd != "external",
            ("manifests", "etcd"): node.manifests.etcd is not None,
        }
        for key, has_member in member_fields.items():
            if has_member != stacked:
                kind = (
                    "stacked, so every control plane has a member"
                    if stacked
                    else "external, so no control plane has a member"
                )
                yield Problem(
                    (*where, *key),
                    f"clusterConfiguration.etcd is {kind}, but this entry for {node.name} does not match",
                )


def backups_are_of_control_planes(resolved: ResolvedPlan) -> Iterator[Problem]:
    """backup-etcd runs only on control planes."""
    for stage in resolved.stages:
        if stage.workers:
            for index, _ in stage.steps(BackupEtcd):
                yield Problem(stage.at(index), f"backup-etcd runs on {stage.workers[0].name}, which has no etcd")


def etcd_services_stop_one_at_a_time(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Workers that run etcd members are maintained one at a time, since two could pass the quorum check together."""
    for stage in resolved.stages:
        pools = [worker.pool for worker in stage.workers if worker.pool.etcd_members]
        if pools and stage.stage.most_unavailable(len(pools[0].nodes)) > 1:
            for index, step in stage.steps_that(needs_drain):
                message = (
                    f"{step.NAME} runs on several nodes of {pools[0].name} at once, but these nodes run etcd members"
                )
                yield Problem(stage.at(index), message, 'set maxUnavailable to "1"')


def wait_etcd_counts_all(resolved: ResolvedPlan) -> Iterator[Problem]:
    """wait-etcd waits for all members. With stacked etcd, there is one on each control plane."""
    count = len(resolved.plan.control_planes)
    for stage, index, step in resolved.steps(WaitEtcd):
        if step.members != count:
            yield Problem(stage.at(index, "with", "members"), f"etcd has {count} members, one on each control plane")


def etcd_is_patched_first(resolved: ResolvedPlan) -> Iterator[Problem]:
    """The nodes pull the image and then replace the members, both before the new kubeadm is installed."""
    for hop in resolved.hops:
        etcd_steps = [
            (place, index, step) for place, stage in enumerate(hop.stages) for index, step in stage.steps(*_ETCD_STEPS)
        ]
        if not etcd_steps:
            continue
        if not _ORDER.fullmatch("".join(f"{step.NAME} " for _, _, step in etcd_steps)):
            message = "an etcd upgrade must consist of pull-etcd and replace-etcd, in this order"
            yield Problem((*hop.where, "stages"), message, "use this order, with a separate stage for each step")
        own = next((place for place, stage in enumerate(hop.stages) if _upgrades_control_plane(stage)), len(hop.stages))
        for place, index, step in etcd_steps:
            stage = hop.stages[place]
            if place > own:
                message = f"{step.NAME} runs after this hop has started to upgrade the control plane"
                yield Problem(stage.at(index), message, "move it before install-kubeadm and kubeadm-apply")
            for other_index, other in stage.steps(Step):
                if not isinstance(other, _ALLOWED_WITH[type(step)]):
                    yield Problem(
                        stage.at(other_index),
                        f"{other.NAME} is not allowed in a stage with {step.NAME}",
                        "move it to another stage",
                    )


def _upgrades_control_plane(stage: ResolvedStage) -> bool:
    begins = stage.stage.has(is_a(InstallKubeadm, KubeadmUpgrade), changes_only_kubelet)
    begins |= bool(stage.stage.steps_of(DrainNode)) and not stage.stage.steps_of(ReplaceEtcd)
    return begins and bool(stage.control_planes)


def etcd_moves_a_little(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Each older member is upgraded exactly once, and all get the same newer patch release of their minor version."""
    for hop in resolved.hops:
        tags = list(hop.steps(*_ETCD_STEPS))
        if not tags:
            continue
        if resolved.plan.cluster_configuration.etcd != "stacked":
            yield Problem((*hop.where, "stages"), f"{tags[0][2].NAME} requires stacked etcd", "remove it")
            continue
        first = tags[0][2].tag
        for stage, index, step in tags:
            if step.tag != first:
                message = f"{step.tag} differs from {first}, the etcd tag that this hop installs"
                yield Problem(stage.at(index, "with", "tag"), message, "use the same tag throughout a hop")
            if stage.workers:
                yield Problem(stage.at(index), f"{step.NAME} runs on {stage.workers[0].name}, which has no etcd")
        yield from _members(resolved, hop, first)


def _members(resolved: ResolvedPlan, hop: ResolvedHop, tag: str) -> Iterator[Problem]:
    """Check the members that this hop upgrades to `tag`: each is older, pulls it, and is replaced exactly once."""
    wanted = etcd_version(tag)
    pulled = [node.name for stage, _, _ in hop.steps(PullEtcd) for node in stage.control_planes]
    moved: list[str] = []
    for stage, index, step in hop.steps(ReplaceEtcd):
        for node in stage.control_planes:
            version = etcd_before_hop(resolved.plan, node, hop.hop)
            if wanted is None or version is None or wanted.line != version.line or not version < wanted:
                running = node.versions.etcd
                if version is not None and version != etcd_version(running):
                    running = f"{version.major}.{version.minor} when this hop starts"
                message = (
                    f"etcd on {node.name} is at {running}, and can only be upgraded to a newer patch "
                    "release of that minor version"
                )
                yield Problem(stage.at(index, "with", "tag"), message, "plan again, or remove this node from the stage")
            if node.name not in pulled:
                message = f"{step.NAME} runs on {node.name}, but no pull-etcd step pulls the image there"
                yield Problem(stage.at(index), message, "add the node to an earlier stage with pull-etcd")
            if node.name in moved:
                yield Problem(stage.at(index), f"{step.NAME} runs twice on {node.name} in this hop")
            moved.append(node.name)
    for node in resolved.plan.control_planes:
        version = etcd_before_hop(resolved.plan, node, hop.hop)
        if wanted is not None and version is not None and version < wanted and node.name not in moved:
            message = f"etcd on {node.name} stays at {node.versions.etcd} while the other members are upgraded to {tag}"
            yield Problem((*hop.where, "stages"), message, "upgrade that member too")
