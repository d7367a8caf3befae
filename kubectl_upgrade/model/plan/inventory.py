"""The cluster's configuration and nodes as a plan records them."""

from dataclasses import dataclass
from typing import Annotated, Literal

from kubectl_upgrade.model.plan.types import (
    Address,
    ApiserverSetting,
    BackupName,
    Endpoint,
    EtcdMemberId,
    EtcdVersion,
    HostKey,
    ImageRepository,
    ImageTag,
    MinorLine,
    NodeName,
    PackageFamily,
    PackageName,
    Range,
    Sha256,
    Size,
    Slug,
    Uid,
)
from kubectl_upgrade.model.versions import Version


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterConfiguration:
    """Fields of kubeadm's ClusterConfiguration on which an upgrade depends."""

    control_plane_endpoint: Endpoint
    image_repository: ImageRepository
    etcd: Literal["stacked", "external"]
    etcd_image_tag: ImageTag
    """etcd.local.imageTag; `none` when it is not set"""
    etcd_image_repository: ImageRepository = "none"
    """etcd.local.imageRepository; `none` when it is not set"""
    dns_image_repository: ImageRepository = "none"
    """dns.imageRepository; `none` when it is not set"""
    dns_image_tag: ImageTag = "none"
    """dns.imageTag; `none` when it is not set"""
    dns_disabled: bool = False
    """dns.disabled: kubeadm does not manage CoreDNS"""
    proxy_disabled: bool = False
    """proxy.disabled: kubeadm does not manage kube-proxy"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ComponentVersions:
    """Versions that run on one control-plane node."""

    kubelet: Version
    kubelet_on_disk: Version | None = None
    """the installed kubelet that a restart would start, if it differs from the running one"""
    kube_proxy: Version | None = None
    """from the DaemonSet's image; missing when kubeadm does not manage kube-proxy"""
    apiserver: Version
    controller_manager: Version
    scheduler: Version
    etcd: EtcdVersion
    """as etcd reports it, `3.6.5`; `external` when kubeadm does not manage etcd"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Manifests:
    """Hashes of kubeadm's static pod manifests, and of its patches."""

    patches: Sha256 | None = None
    """hash of all files in /etc/kubernetes/patches; omitted if there are none"""
    etcd: Sha256 | None = None
    kube_apiserver: Sha256
    kube_controller_manager: Sha256
    kube_scheduler: Sha256


@dataclass(frozen=True, slots=True, kw_only=True)
class NewManifests:
    """Hashes of the manifests that a reconfiguration installs, as reviewed. Omitted manifests do not change."""

    etcd: Sha256 | None = None
    kube_apiserver: Sha256 | None = None
    kube_controller_manager: Sha256 | None = None
    kube_scheduler: Sha256 | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ReviewedConfiguration:
    """Hashes of the ConfigMaps that a reconfiguration rolls out."""

    kubeadm_config: Sha256
    kubelet_config: Sha256


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplacedObjects:
    """Hashes of the kubeadm API objects that a rollback replaces. A field is omitted if its object does not exist."""

    kubeadm_config: Sha256 | None = None
    kubelet_config: Sha256 | None = None
    kube_proxy: Sha256 | None = None
    """hash of the ConfigMap and of the DaemonSet's pod template"""
    coredns: Sha256 | None = None
    """hash of the ConfigMap and of the Deployment's pod template"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlPlane:
    """A control-plane node as it was when the plan was made."""

    name: NodeName
    uid: Uid
    address: Address
    """the Node's InternalIP, to which ssh connects"""
    host_key: HostKey
    versions: ComponentVersions
    etcd_member: EtcdMemberId
    etcd_build: Annotated[int, Range(0, 999)] = 0
    """the last number in the tag of its etcd image: 1 for `3.5.21-1`"""
    packages: PackageFamily
    """how Kubernetes is installed on the node, such as `apt`"""
    repository: MinorLine
    """the minor version that the node's package repository serves; `none` if it serves several"""
    held: tuple[PackageName, ...] = ()
    cordoned: bool = False
    ready: bool = True
    patches: Literal["none", "standard"] = "none"
    """`standard`: kubeadm uses the patches in /etc/kubernetes/patches"""
    manifests: Manifests
    storage_settings: Annotated[tuple[ApiserverSetting, ...], Size(0, 90)] = ()
    """manual edits that the API server needs to read the data in etcd; every hop must list them in `keep-settings`"""
    backup: BackupName = "none"
    """in a rollback plan: the backup on this node that is restored"""
    new_manifests: NewManifests | None = None
    """in a reconfiguration plan: the manifests that replace this node's current ones"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolNode:
    """A worker node."""

    name: NodeName
    uid: Uid
    address: Address


@dataclass(frozen=True, slots=True, kw_only=True)
class Pool:
    """Workers with the same kubelet version, package family and patches, in upgrade order."""

    name: Slug
    kubelet: Version
    kubelet_on_disk: Version | None = None
    """the installed kubelet that a restart would start, if it differs from the running one"""
    programs: Version | None = None
    """the version of kubeadm, kubectl or the kubelet package, if a stopped run left one of them behind on nodes whose
    kubelet is already at the target version
    """
    packages: PackageFamily
    patches: Literal["none", "standard"] = "none"
    etcd_members: bool = False
    """these nodes run etcd members as services, so they are rebooted and updated one at a time"""
    nodes: Annotated[tuple[PoolNode, ...], Size(1, 10_000)]


def kubelets_of(node: ComponentVersions | Pool) -> tuple[Version, Version]:
    """The running kubelet version, and the one that the next restart would start."""
    return node.kubelet, node.kubelet_on_disk or node.kubelet


def nodes_of(share: str, pool_size: int) -> int:
    """The number of nodes that `2` or `10%` means. A percentage is rounded down, but to at least 1."""
    if share.endswith("%"):
        return max(1, pool_size * int(share.removesuffix("%")) // 100)
    return int(share)


def are_upgraded(control_planes: tuple[ControlPlane, ...], to: Version) -> bool:
    """Whether the components, the kubelets and kube-proxy of all these control planes are at this version."""
    for node in control_planes:
        versions = node.versions
        running = {versions.apiserver, versions.controller_manager, versions.scheduler, versions.kube_proxy or to}
        if {*running, *kubelets_of(versions)} != {to}:
            return False
    return True
