"""The images, packages and binaries that the nodes download for a plan, which an air-gapped mirror must have.

A *hop* is the part of a plan that goes from one version to the next.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.host.download_index import DEPENDENCIES, KUBERNETES_BINARIES
from kubectl_upgrade.model.names import OFFICIAL_BINARIES_URL, OFFICIAL_CONTAINERD_URL
from kubectl_upgrade.model.plan.inventory import ControlPlane, kubelets_of
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.package_families import BINARY, FAMILIES
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import node_targets, stages_of
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.rules import OFFICIAL_REGISTRY, etcd_repository, needed_images, unknown_images
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.etcd import BackupEtcd, PullEtcd
from kubectl_upgrade.steps.maintenance.containerd import FetchContainerd
from kubectl_upgrade.steps.maintenance.operating_system import InstallUpdates
from kubectl_upgrade.steps.software.binaries import FetchPackages, PackageStep, PullImages
from kubectl_upgrade.steps.targets import NodeTarget, Worker


class Download(NamedTuple):
    """One thing to mirror. No field is empty or contains a space."""

    kind: str
    """image, deb, rpm, binary, tarball or os-package"""
    name: str
    """for an image, the repository from which the nodes pull it"""
    version: str
    """`latest`: the newest one in the source"""
    source: str
    """where its project publishes it; `-` if that depends on the node's distribution"""


@dataclass
class Downloads:
    """Collects the downloads of one or more plans."""

    listed: Mapping[Version, Mapping[str, str]] = field(default_factory=dict)
    """the image tags according to kubeadm binaries or their source code, by version"""
    found: set[Download] = field(default_factory=set)
    unknown: set[Version] = field(default_factory=set)
    """kubeadm releases whose image tags are missing from `found`"""
    notes: set[str] = field(default_factory=set)
    """what else nodes may download, which a plan does not pin"""
    running_images: set[Download] = field(default_factory=set)
    """the current etcd, and pinned images. The official registry may lack them"""

    def add(self, plan: Plan) -> None:
        for hop in plan.hops:
            self._add_images(plan, hop, _etcd_patches(plan, hop))
        for _, stage, targets in stages_of(plan):
            nodes = [target for target in targets if isinstance(target, ControlPlane | Worker)]
            for family, kubelet in {(node.packages, _installed_kubelet(node)) for node in nodes}:
                for planned in stage.steps:
                    self.found.update(_files(planned.step, family, kubelet))
        self.notes.update(_notes(plan))

    def add_rollback(self, plan: Plan) -> None:
        """Add what a rollback of any hop needs. That includes the current CoreDNS, which drains move to other nodes."""
        if plan.is_rollback:
            return
        config = plan.cluster_configuration
        for hop in plan.hops:
            self._add_images(plan, replace(hop, from_=hop.to, to=hop.from_, stages=()), ())
            for family in {node.packages for node in node_targets(plan)}:
                self.found.update(_files(FetchPackages(version=hop.from_), family, hop.to))
        # a pinned tag may be that of a private build
        for name, tag in (("coredns", config.dns_image_tag), ("etcd", config.etcd_image_tag)):
            self.running_images |= {
                download for download in self.found if download.name.endswith(f"/{name}") and download.version == tag
            }
        for node in plan.control_planes:
            if etcd_version(node.versions.etcd):
                self.running_images.add(_image(f"{etcd_repository(config)}:{node.versions.etcd}-{node.etcd_build}"))

    def _add_images(self, plan: Plan, hop: Hop, etcd_patches: tuple[PullEtcd, ...]) -> None:
        config = plan.cluster_configuration
        if config.etcd == "external" and hop.steps_of(BackupEtcd):
            config = replace(config, etcd="stacked")  # the backup takes etcd's binaries from kubeadm's image
        if not hop.is_maintenance or hop.steps_of(PullImages):
            self.found.update(map(_image, needed_images(config, hop.to, self.listed.get(hop.to))))
            if unknown_images(config, hop.to, self.listed.get(hop.to)):
                self.unknown.add(hop.to)
        # kubeadm pulls etcd together with the other images of its version. Unknown tags do not matter here: they are
        # those of another hop, or of the running cluster.
        for step in etcd_patches:
            pinned = replace(config, etcd_image_tag=step.tag)
            self.found.update(map(_image, needed_images(pinned, step.version, self.listed.get(step.version))))


def _etcd_patches(plan: Plan, hop: Hop) -> tuple[PullEtcd, ...]:
    """The hop's pull-etcd steps. While the mirror lacks the image, a plan is blocked and has no such step yet."""
    blocked = any((entry.check, entry.result) == ("etcd-minimum", "blocker") for entry in plan.preflight)
    if blocked and not hop.steps_of(PullEtcd):
        hop = next(default for default in default_plan(plan).plan.hops if default.to == hop.to)
    return tuple(hop.steps_of(PullEtcd))


def binary_url(name: str, version: Version) -> str:
    """The official URL of a Kubernetes binary, with `{arch}` in it."""
    return f"{OFFICIAL_BINARIES_URL.replace('{version}', version.bare)}/{name}"


def _image(image: str) -> Download:
    repository, _, tag = image.rpartition(":")
    name = repository.rpartition("/")[2]
    return Download("image", repository, tag, f"{OFFICIAL_REGISTRY}/{'coredns/' if name == 'coredns' else ''}{name}")


def _installed_kubelet(node: NodeTarget) -> Version:
    return kubelets_of(node.versions if isinstance(node, ControlPlane) else node.pool)[1]


def _files(step: Step, family: str, kubelet: Version) -> Iterator[Download]:
    """What a step downloads on a node that has this package family and this kubelet at the start of the plan."""
    if isinstance(step, FetchContainerd):
        yield Download("os-package", "containerd", step.containerd, "-")
        if step.checksums:
            url = OFFICIAL_CONTAINERD_URL.replace("{version}", step.containerd)
            yield Download("tarball", "containerd", step.containerd, url)
    if not isinstance(step, PackageStep):
        return
    kind, version = FAMILIES[family].file_format, step.version
    if family == BINARY.name:
        yield from (Download(kind, name, version.bare, binary_url(name, version)) for name in KUBERNETES_BINARIES)
        return
    yield from (Download(kind, name, version.bare, _repository(kind, version)) for name in KUBERNETES_BINARIES)
    yield from (Download(kind, name, "latest", _repository(kind, version)) for name in DEPENDENCIES)
    # it is restored if the new kubelet fails
    yield Download(kind, "kubelet", kubelet.bare, _repository(kind, kubelet))


def _repository(kind: str, version: Version) -> str:
    return f"https://pkgs.k8s.io/core:/{'prerelease' if version.pre else 'stable'}:/{version.line}/{kind}/"


def _notes(plan: Plan) -> Iterator[str]:
    if not plan.hops and any(entry.result == "blocker" for entry in plan.preflight):
        yield f"the plan for {plan.cluster.name} is blocked and has no steps, so nothing is listed for it"
    if plan.steps_of(InstallUpdates):
        yield "operating system updates are not listed: nodes install those that their repositories offer"
    if plan.steps_of(FetchContainerd):
        yield "the new containerd pulls its own default pause image, unless its configuration names one"
    if plan.is_rollback:
        yield "a rollback runs the images in its backups, which may differ from kubeadm's: keep them in the mirror"
    if plan.managed:
        yield "the machine images of MachineDeployments are not listed"
    if plan.cluster_configuration.etcd == "external" and plan.steps_of(BackupEtcd):
        yield "the backup may need an etcd image of at least the minor version of the external etcd"
