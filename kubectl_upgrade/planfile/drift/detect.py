"""Detects *drift*: changes to a cluster since its plan was made, except those that the run itself has made."""

from collections.abc import Iterator
from dataclasses import dataclass, fields

from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubeadm, ManifestFiles
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.plan.inventory import ControlPlane, ReplacedObjects, ReviewedConfiguration
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.planfile.drift.expected import (
    Expected,
    Progress,
    changed_in_turn,
    expected_state,
    objects_restored,
)
from kubectl_upgrade.planfile.drift.skipped_targets import Skipped, managed_skipped, skipped_workers
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan

# these versions come from mirror pods in the API, which lag a few seconds behind the node
_COMPONENTS = ("apiserver", "controllerManager", "scheduler")


@dataclass(frozen=True, slots=True)
class Drift:
    """A field that the plan records, and that has changed in the cluster."""

    field: str
    was: str
    now: str

    def __str__(self) -> str:
        return f"{self.field}: was {self.was}, is {self.now}"


@dataclass(frozen=True, slots=True)
class Drifts:
    """All differences between a plan and its cluster."""

    refused: tuple[Drift, ...]
    """changes for which `apply` refuses the plan"""
    unknown: tuple[str, ...]
    """what could not be read on control planes, and so was not compared"""
    skipped: tuple[Skipped, ...]
    """workers that this plan can no longer upgrade"""
    new: tuple[str, ...]
    """workers that joined after the plan was made; they are not upgraded"""


def drift_of(plan: Plan, facts: Facts, progress: Progress | None = None) -> Drifts:
    """Compare the cluster with its plan. Changes that the run has made so far (`progress`) are not drift."""
    progress = progress or Progress()
    nodes = {node.name: node for node in facts.nodes}
    refused = list(_cluster(plan, facts, progress))
    for entry in plan.control_planes:
        refused += _control_plane(plan, entry, facts, progress)
    known = {entry.name for entry in plan.control_planes}
    for node in facts.control_planes:
        if node.name not in known:
            refused.append(Drift("controlPlanes", "not there", f"{node.name} joined"))
    planned = {worker.name for pool in plan.pools for worker in pool.nodes}
    in_turn = changed_in_turn(plan, progress)
    return Drifts(
        refused=tuple(refused),
        unknown=tuple(line for entry in plan.control_planes for line in _unknown(entry, facts, in_turn)),
        skipped=(
            *skipped_workers(plan, nodes, progress.changed, facts.machines.owners),
            *(Skipped(name, why) for name, why in managed_skipped(plan, facts, progress.changed)),
        ),
        new=tuple(
            sorted(node.name for node in facts.workers if node.name not in planned | facts.machines.owners.keys())
        ),
    )


def _cluster(plan: Plan, facts: Facts, progress: Progress) -> Iterator[Drift]:
    yield from _compare("cluster.uid", plan.cluster.uid, facts.uid)
    yield from _compare("cluster.caHash", plan.cluster.ca_hash, facts.ca_hash)
    yield from _configuration(plan, facts, progress)
    if facts.kubeadm_config.kubernetes_version not in _cluster_versions(plan, progress):
        yield Drift("cluster.from", str(plan.cluster.from_), str(facts.kubeadm_config.kubernetes_version))
    first = plan.control_planes[0].versions.kube_proxy
    current = None if isinstance(facts.kube_proxy, Unknown) else facts.kube_proxy
    # kubeadm upgrades kube-proxy together with the last control plane
    if first is None or current is None:
        may_change = False
    else:
        low, high = sorted((first, plan.cluster.to))
        may_change = bool(progress.changed) and low <= current <= high
    if not may_change:
        yield from _compare("controlPlanes.versions.kube_proxy", first, current)


def _configuration(plan: Plan, facts: Facts, progress: Progress) -> Iterator[Drift]:
    """Compare kubeadm's configuration with the plan.

    Before a rollback restores kubeadm's objects, they must be as they were reviewed. Afterwards they must match what
    was restored.
    """
    live_hashes = facts.replaced_objects or ReplacedObjects()
    if plan.reviewed_configuration is not None:
        yield from _compare_hashes("reviewedConfiguration", plan.reviewed_configuration, live_hashes)
    restored = objects_restored(plan, progress)
    if restored == "perhaps":
        return  # the restore has not finished, so each object may have either content
    if restored == "no" and plan.replaced_objects is not None:
        yield from _compare_hashes("replacedObjects", plan.replaced_objects, live_hashes)
        return
    yield from _cluster_configuration(plan, facts)


def _compare_hashes(
    section: str, planned: ReviewedConfiguration | ReplacedObjects, live: ReplacedObjects
) -> Iterator[Drift]:
    for field in fields(planned):
        yield from _compare(f"{section}.{field.name}", getattr(planned, field.name), getattr(live, field.name))


def _cluster_configuration(plan: Plan, facts: Facts) -> Iterator[Drift]:
    """Compare the settings of the ClusterConfiguration that the plan records."""
    planned, live = plan.cluster_configuration, facts.kubeadm_config
    for setting in (field.name for field in fields(planned)):
        yield from _compare(f"clusterConfiguration.{setting}", getattr(planned, setting), getattr(live, setting))


def _cluster_versions(plan: Plan, progress: Progress) -> set[Version]:
    """The versions that kubeadm-config may have now. kubeadm-apply sets a hop's version before all nodes have it."""
    if plan.is_rollback:
        return {plan.cluster.from_, plan.cluster.to}
    if not progress.changed:
        first = plan.hops[0].to if plan.hops else plan.cluster.to
        upgraded_elsewhere = _upgraded_elsewhere(plan)
        return {plan.cluster.from_, first, *upgraded_elsewhere} if upgraded_elsewhere else {plan.cluster.from_}
    allowed = {plan.cluster.from_, *_upgraded_elsewhere(plan)}
    applied = {step_id.hop for step_id in map(StepId.parse, progress.steps_done) if step_id.step == "kubeadm-apply"}
    for hop in plan.hops:
        if str(hop.to) not in applied:
            return allowed | {hop.to}
        allowed = {hop.to}
    return allowed


def _upgraded_elsewhere(plan: Plan) -> set[Version]:
    """Versions of control planes that were upgraded outside this plan, possibly to a different patch version."""
    return {entry.versions.apiserver for entry in plan.control_planes} - {plan.cluster.from_}


def _control_plane(plan: Plan, entry: ControlPlane, facts: Facts, progress: Progress) -> Iterator[Drift]:
    at = f"controlPlanes[{entry.name}]"
    node = next((n for n in facts.control_planes if n.name == entry.name), None)
    if node is None:
        yield Drift(at, "in the cluster", "gone")
        return
    yield from _compare(f"{at}.uid", entry.uid, node.uid)
    yield from _compare(f"{at}.address", entry.address, node.internal_ip)
    # a node that this run has cordoned has not drifted
    if not (progress.short_run_id and node.is_cordoned_by(progress.short_run_id)):
        yield from _compare(f"{at}.cordoned", entry.cordoned, node.cordoned)
    want = expected_state(plan, entry, progress)
    yield from _versions(entry, facts, node, want)
    host = facts.hosts.get(entry.name)
    if isinstance(host, HostFacts):
        yield from _host(entry, host, want)


def _versions(entry: ControlPlane, facts: Facts, node: NodeObject, want: Expected) -> Iterator[Drift]:
    images = {pod.component: image_version(pod.image) for pod in facts.static_pods if pod.node == entry.name}
    running = {
        name: images.get(component) for component, name in zip(CONTROL_PLANE_COMPONENTS, _COMPONENTS, strict=True)
    }
    for name, now in {**running, "kubelet": node.kubelet}.items():
        allowed = want.allowed[name]
        # a static pod may be missing briefly while its node is upgraded; wait steps and health gates cover that
        restarting = now is None and len(allowed) > 1
        if not restarting and not (now is not None and min(allowed) <= now <= max(allowed)):
            yield Drift(f"controlPlanes[{entry.name}].versions.{name}", _text(allowed[-1]), _text(now))


def _host(entry: ControlPlane, host: HostFacts, want: Expected) -> Iterator[Drift]:
    at = f"controlPlanes[{entry.name}]"
    if isinstance(host.host, Host):
        yield from _compare(f"{at}.hostKey", entry.host_key, host.host.host_key)
    if isinstance(host.kubeadm, Kubeadm):
        yield from _compare(f"{at}.patches", entry.patches, host.kubeadm.patches)
    if isinstance(host.packages, Packages):
        if host.packages.repository not in want.allowed["repository"]:
            yield Drift(f"{at}.repository", want.allowed["repository"][-1], host.packages.repository)
        if "held" not in want.moving:
            yield from _compare(f"{at}.held", sorted(entry.held), sorted(host.packages.held))
    if entry.etcd_member != "external" and isinstance(host.etcd, Etcd):
        yield from _compare(f"{at}.etcdMember", entry.etcd_member, host.etcd.member)
        if not want.rewritten and "etcd" not in want.moving:
            yield from _compare(f"{at}.versions.etcd", entry.versions.etcd, host.etcd.version)
    if isinstance(host.manifests, ManifestFiles):
        yield from _manifests(entry, host, host.manifests, want)


def _manifests(entry: ControlPlane, host: HostFacts, files: ManifestFiles, want: Expected) -> Iterator[Drift]:
    """Compare with the hashes in the plan. After kubeadm has run, use those that the run recorded on the node."""
    at = f"controlPlanes[{entry.name}].manifests"
    yield from _compare(f"{at}.patches", entry.manifests.patches, files.hashes.get("patches"))
    if "manifests" in want.moving:
        return
    kept = host.run.manifests if isinstance(host.run, RunRecord) else {}
    for component in ("etcd", *CONTROL_PLANE_COMPONENTS):
        name = component.replace("-", "_")
        if not want.rewritten:
            yield from _compare(f"{at}.{name}", getattr(entry.manifests, name), files.hashes.get(component))
        elif component in kept:
            yield from _compare(f"{at}.{name}", kept[component], files.hashes.get(component))


def _unknown(entry: ControlPlane, facts: Facts, changed: frozenset[str]) -> Iterator[str]:
    """List what could not be read on a control plane. During its upgrade, manifests may be missing briefly."""
    host = facts.hosts.get(entry.name, Unknown("not probed"))
    if not any(node.name == entry.name for node in facts.control_planes):
        return
    if isinstance(host, Unknown):
        yield f"{entry.name}: {host.reason}"
        return
    parts: dict[str, object] = {"host": host.host, "packages": host.packages, "kubeadm": host.kubeadm}
    if entry.name not in changed:
        parts["manifests"] = host.manifests
    for name, part in parts.items():
        if isinstance(part, Unknown):
            yield f"{entry.name}: {name}: {part.reason}"


def _compare(field: str, was: object, now: object) -> Iterator[Drift]:
    if was != now:
        place, _, name = field.rpartition(".")
        yield Drift(f"{place}.{camel(name)}", _text(was), _text(now))


def _text(value: object) -> str:
    if isinstance(value, list):
        return f"[{', '.join(map(str, value))}]"
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "nothing" if value is None else str(value)
