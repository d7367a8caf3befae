"""The cluster's configuration and nodes as a plan records them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated, Literal

from kubectl_upgrade.model.types import (
    Address,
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
    """what the next restart would start, where that is another than the kubelet that runs"""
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
    """of all files in /etc/kubernetes/patches; missing when there are none"""
    etcd: Sha256 | None = None
    kube_apiserver: Sha256
    kube_controller_manager: Sha256
    kube_scheduler: Sha256


@dataclass(frozen=True, slots=True, kw_only=True)
class NewManifests:
    """Hashes of the manifests that a reconfiguration puts in place, as they were reviewed. Those that are missing stay
    as they are.
    """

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
    """Hashes of kubeadm's objects in the API that a rollback replaces. Missing when there is no such object."""

    kubeadm_config: Sha256 | None = None
    kubelet_config: Sha256 | None = None
    kube_proxy: Sha256 | None = None
    """of the ConfigMap, and of the pods in the DaemonSet"""
    coredns: Sha256 | None = None
    """of the ConfigMap, and of the pods in the Deployment"""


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
    packages: PackageFamily
    """how Kubernetes is installed there, such as `apt`"""
    repository: MinorLine
    """minor that the node's package repository serves; `none` when it serves all minors"""
    held: tuple[PackageName, ...] = ()
    cordoned: bool = False
    ready: bool = True
    patches: Literal["none", "standard"] = "none"
    """`standard`: kubeadm uses the patches in /etc/kubernetes/patches"""
    manifests: Manifests
    backup: BackupName = "none"
    """in a plan for a rollback: the backup on this node that is restored"""
    new_manifests: NewManifests | None = None
    """in a plan for a reconfiguration: what kubeadm writes in place of this node's manifests"""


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
    """as in the versions of control planes"""
    programs: Version | None = None
    """of kubeadm, kubectl or the kubelet's package, where a stopped run has left one at another version than kubelets
    that are at the target already
    """
    packages: PackageFamily
    patches: Literal["none", "standard"] = "none"
    etcd_members: bool = False
    """these nodes run etcd members as services, so they are rebooted and updated one at a time"""
    nodes: Annotated[tuple[PoolNode, ...], Size(1, 10_000)]


def kubelets_of(node: ComponentVersions | Pool) -> tuple[Version, Version]:
    """The kubelet that runs, and the one that the next restart would start."""
    return node.kubelet, node.kubelet_on_disk or node.kubelet


def nodes_of(share: str, pool_size: int) -> int:
    """Number of nodes that `2` or `10%` stands for. A percentage is rounded down, but is at least 1."""
    if share.endswith("%"):
        return max(1, pool_size * int(share.removesuffix("%")) // 100)
    return int(share)
