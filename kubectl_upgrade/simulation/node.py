"""A simulated node: what is on its disk, what runs, and what this tool has left there."""

import asyncio
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal

from kubectl_upgrade.model.names import KUBERNETES_PACKAGES
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.configuration import Configuration
from kubectl_upgrade.simulation.helper import NodeWithHelper
from kubectl_upgrade.simulation.releases import (
    CGROUP_V1_REFUSED_SINCE,
    NODE_LOCAL_SOCKET_SINCE,
    kubeadm_flags,
    unknown_flags,
)
from kubectl_upgrade.world import FactOutput, Fence, Json

# of a node that nobody has updated for some weeks: NAME OLD NEW
OS_UPDATES = (
    "libssl3 3.0.17-1~deb12u2 3.0.18-1~deb12u1",
    "linux-image-6.1.0-41-amd64 none 6.1.158-1",
    "linux-image-amd64 6.1.153-1 6.1.158-1",
)
_KERNEL = re.compile(r"linux-image-([0-9]\S+) ")

ETCD_DATABASE_BYTES = 25_000_000
# the image, the hash, and the minor version that the component emulates
type Manifest = tuple[str, str, str]


@dataclass(slots=True, kw_only=True)
class StaticPod:
    """A control-plane component: its manifest on disk, and what the kubelet runs of it."""

    manifest_image: str
    manifest_hash: str
    """sha256:…"""
    image: str
    """the image of the container that runs or ran last"""
    running: bool = True
    replaced: bool = False
    """is the kubelet replacing it at this moment?"""
    emulated: str = ""
    """the minor that its manifest tells it to emulate: `v1.36`"""
    by_hand: list[str] = field(default_factory=list)
    """flags that were added manually, to the manifest only"""
    not_yet: list[str] = field(default_factory=list)
    """flags that came into kubeadm-config after kubeadm had written the manifest"""

    @property
    def manifest(self) -> Manifest:
        return self.manifest_image, self.manifest_hash, self.emulated

    @manifest.setter
    def manifest(self, manifest: Manifest) -> None:
        self.manifest_image, self.manifest_hash, self.emulated = manifest


@dataclass(slots=True, kw_only=True)
class Kubelet:
    """The running kubelet. The installed one is in `Node.packages`."""

    version: Version
    reported: Version
    """the version in the Node's status, which is some seconds behind"""
    reported_boot_id: str
    """the boot ID in the Node's status"""
    active: bool = True
    restarts: int = 0
    kubeadm_flags: list[str] = field(default_factory=list)
    """KUBELET_KUBEADM_ARGS in /var/lib/kubelet/kubeadm-flags.env, which kubeadm writes"""
    extra_flags: list[str] = field(default_factory=list)
    """KUBELET_EXTRA_ARGS in /etc/default/kubelet, which an administrator writes"""
    gates: list[str] = field(default_factory=list)
    """featureGates in /var/lib/kubelet/config.yaml, which kubeadm writes from kubelet-config"""
    fail_cgroup_v1: bool = True
    """failCgroupV1 in /var/lib/kubelet/config.yaml, Kubernetes' default since 1.35"""
    instance_config: bool = False
    """does instance-config.yaml exist, in which kubeadm has kept the container runtime's socket since 1.34?"""
    former_settings: str = ""
    """its config.yaml, if that differs from kubelet-config because either was edited"""
    written: float = 0
    """when a run last wrote manual edits to that file, in seconds since 1970"""
    backup: str = ""
    """the copy of the previous config.yaml"""
    log: tuple[str, ...] = ()
    container_logs: dict[str, str] = field(default_factory=dict)
    """the last line that the containers with each name have logged"""
    rejection: str = ""
    """the error with which the API server responds to its requests"""
    conf_via_endpoint: bool = False
    """does kubelet.conf name the cluster's endpoint? Since 1.33, kubeadm writes the node's own API server there"""
    via_endpoint: bool = False
    """the same, when the kubelet was started"""

    def files(self) -> dict[str, list[str]]:
        """The flags in each file that the kubelet's unit reads."""
        return {
            "/var/lib/kubelet/kubeadm-flags.env": self.kubeadm_flags,
            "/etc/default/kubelet": self.extra_flags,
        }


@dataclass(slots=True, kw_only=True)
class KubeletBaseline:
    """What a run has recorded on a node to tell manual edits of config.yaml from changes of kubelet-config."""

    shared: str
    """kubelet-config as the run has found it"""
    outdated: str
    """config.yaml, if an operator had changed kubelet-config since it was written"""
    is_current: bool
    """nobody had changed kubelet-config since then"""
    edits: set[str] = field(default_factory=set)
    """the fields that were kept when the file was last written"""
    is_backed_up: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class PassedTrial:
    """The record of a control plane's trial. The next run takes over that of `prepare`."""

    settings: tuple[object, ...]
    at: datetime
    has_read_objects: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionRecord:
    """One action on one node, from its start to its end."""

    node: str
    unit: str
    action: str
    args: tuple[str, ...]
    started: float
    """seconds of virtual time"""
    duration: float
    """seconds"""
    exit_code: int | None
    """None when a reboot interrupted it"""
    output: str
    before: Mapping[str, FactOutput]
    """the recorded facts of the node by name, if the cluster has `traces_facts` set"""
    after: Mapping[str, FactOutput]


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedState:
    """What a backup can restore: the state of a control plane, and its cluster's configuration."""

    made: float
    """seconds of virtual time"""
    version: Version
    """the version in the API server's manifest"""
    manifests: Mapping[str, Manifest]
    """by component"""
    edits: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """component → flags that had been added to its manifest manually"""
    configuration: Configuration
    config_maps: Mapping[str, Json]
    """kubeadm's ConfigMaps by name; empty when they could not be saved"""
    workloads: Mapping[str, Json] = field(default_factory=dict)
    """CoreDNS and kube-proxy, by names such as deployments/coredns"""
    dns_resources: Json
    kubelet_settings: str = ""
    """like `Kubelet.former_settings`"""
    uploads: bool = False
    kubeadm_flags: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Unfinished:
    """What a control plane had on its disk when an action began to replace it in one restart."""

    manifests: Mapping[str, Manifest]
    kubelet: Version
    fail_cgroup_v1: bool
    kubelet_settings: str
    kubeadm_flags: tuple[str, ...]
    started: bool = False
    """the kubelet was started with the new files"""
    certificates: bool = False
    """the new files include certificates"""

    @classmethod
    def of(cls, node: Node) -> Unfinished:
        return cls(
            manifests={component: static.manifest for component, static in node.static_pods.items()},
            kubelet=node.packages["kubelet"],
            fail_cgroup_v1=node.kubelet.fail_cgroup_v1,
            kubelet_settings=node.kubelet.former_settings,
            kubeadm_flags=tuple(node.kubelet.kubeadm_flags),
        )


@dataclass(slots=True, kw_only=True)
class Health:
    """The clock and the swap devices of a node: healthy by default. Tests change what they need."""

    clock_ahead: float = 0
    """seconds"""
    swaps: list[str] = field(default_factory=list)


@dataclass(slots=True, kw_only=True, eq=False)
class Node(NodeWithHelper):
    """One machine. Its Node object is in the API's store; controllers/status.py derives that object's status from
    here.
    """

    address: str
    control_plane: bool
    boot_id: str
    machine_id: str
    host_key: str
    kubelet: Kubelet
    packages: dict[str, Version]
    """kubeadm, kubelet, kubectl → version on disk"""
    repository: str
    """the minor that the package repository serves: v1.34; none if it serves several"""
    kubelet_baseline: KubeletBaseline | None = None
    """it lasts as long as the run's units"""
    family: str = "apt"
    held: list[str] = field(default_factory=lambda: list(KUBERNETES_PACKAGES))
    changed_files: list[str] = field(default_factory=list)
    """the files of its packages that an operator has edited; only the fact reads them"""
    joined: tuple[str, str] | None = None
    """node name and CA hash (sha256:…) of the machine that answers at this address, when it is the wrong one"""
    cgroup: Literal["v1", "v2"] = "v2"
    runtime: str = "containerd://2.3.0"
    fetched_containerd: str = ""
    old_shims_boot: str = ""
    """the ID of the boot during which containerd was replaced"""
    kernel: str = "6.1.0-28-amd64"
    patches: Literal["none", "standard"] = "none"
    patches_hash: str = f"sha256:{'0' * 64}"
    """the hash of the patches directory, if `patches` is standard"""
    why_no_trial: str = ""
    """why the trial of a control plane cannot run on this node"""
    admin_conf: bool = False
    virtual_ip_manager: str = ""
    """`kube-vip.yaml` if this node holds the endpoint's virtual IP; only facts read it, actions do not move it"""
    health: Health = field(default_factory=Health)
    static_pods: dict[str, StaticPod] = field(default_factory=dict)
    etcd_member: str = ""
    """id, hexadecimal; empty without stacked etcd"""
    etcd_service: bool = False
    """a member of the external etcd runs here as a service, with etcd's binaries installed"""
    etcd_alarms: list[str] = field(default_factory=list)
    """NOSPACE, CORRUPT"""
    certificates_made: float = 0
    """virtual time at which kubeadm signed them last"""
    certificate_names: list[str] = field(default_factory=list)
    """the certSANs that the API server's certificate was issued with"""
    deprecated_apis: list[str] = field(default_factory=list)
    """labels of its API server's metric apiserver_requested_deprecated_apis"""
    kubelet_errors: dict[str, str] = field(default_factory=dict)
    """node → the HTTP status and body of requests through this node's API server to that kubelet, if they fail"""
    up: bool = True
    boots: int = 1
    cut_until: float = 0
    """no ssh connection before this virtual time"""
    cuts: int = 0
    """how often all ssh connections to it were lost"""
    heartbeat_lost: float | None = None
    """since when its kubelet's heartbeats have been missing; None while they arrive"""
    bundle: bool = False
    """this tool's scripts are installed"""
    lacks: set[str] = field(default_factory=set)
    """versions and etcd tags that this node's mirrors do not offer yet"""
    updates: tuple[str, ...] = OS_UPDATES
    """updates that the package sources offer: NAME OLD NEW"""
    held_updates: tuple[str, ...] = ()
    """the same, of packages on hold"""
    fetched_updates: tuple[str, ...] | None = None
    """those that this run has downloaded"""
    boot_before: str = ""
    """the boot id before the run's planned reboot, and the kernel that ran then"""
    kernel_before: str = ""
    boot_seconds: float = 0
    """how long its next boot takes; 0: as long as usual"""
    uploads: set[str] = field(default_factory=set)
    """the paths of the files that it has received"""
    prepared_version: str = ""
    """the version of its last control plane trial, if `prepare` ran that; otherwise empty"""
    passed_trial: PassedTrial | None = None
    fetched: set[Version] = field(default_factory=set)
    """versions whose packages were downloaded"""
    kept_kubelet: Version | None = None
    """the downloaded version that a failed kubelet upgrade returns to"""
    stepped_back: bool = False
    """has the kubelet returned to it, and not been upgraded since?"""
    images: set[Version] = field(default_factory=set)
    """Kubernetes versions whose images were pulled"""
    collected_images: set[str] = field(default_factory=set)
    """full names of prepared images that the kubelet has deleted"""
    etcd_images: set[str] = field(default_factory=set)
    """etcd tags that were pulled in addition"""
    kept_manifests: dict[str, str] = field(default_factory=dict)
    """component → hash of its manifest (sha256:…), recorded after kubeadm ran"""
    backups: dict[str, dict[str, bytes]] = field(default_factory=dict)
    """RUN-VERSION → file → content; they stay after the run"""
    saved_states: dict[str, SavedState] = field(default_factory=dict)
    """RUN-VERSION → the state that this backup can restore"""
    repair_copies: dict[str, str] = field(default_factory=dict)
    """name → path; repairs are not simulated, so only tests add these"""
    partial_backups: set[str] = field(default_factory=set)
    """RUN-VERSION.partial: backups that are being written, or were interrupted by a reboot"""
    on_demand_backups: dict[str, bool] = field(default_factory=dict)
    """complete or partial backups that belong to no upgrade → whether later ones replace them"""
    unfinished: Unfinished | None = None
    """the files that are restored when the kubelet starts, unless the action that replaces them is still running"""
    has_firewall: bool = True
    holds_connections: bool = False
    """requests wait while its API server restarts"""
    kubelet_package: Version | None = None
    """what the package manager reports while one restart has replaced only the binary"""
    kept_server: bool = False
    """has the run saved the server in kubelet.conf, to restore it later?"""
    pull_error: str = ""
    """why a test pod with `imagePullPolicy: Always` does not start here"""
    pod_network_faults: dict[str, str] = field(default_factory=dict)
    """what a new pod cannot do here (`pod`: start, `service`, `dns`) → the error"""
    pod_baseline: dict[str, str] | None = None
    """the same, as take-pod-baseline has recorded it"""
    pod_placement: tuple[str, ...] = ()
    """the baseline's lines about the test pod's namespace and the node's taints"""
    max_pods: int = 110
    work: list[asyncio.Task[None]] = field(default_factory=list)
    """tasks that a reboot cancels: actions, and static pods that the kubelet replaces"""

    def release(self, fence: Fence) -> bool:
        """Also remove the run's directory."""
        is_released = super().release(fence)
        if not self.units:
            self.kubelet_baseline = None
        return is_released

    def put_back(self) -> None:
        """Restore what was on the disk before an unfinished replacement."""
        before, self.unfinished = self.unfinished, None
        if before is not None:
            for component, manifest in before.manifests.items():
                self.static_pods[component].manifest = manifest
            self.packages["kubelet"] = before.kubelet
            if self.kubelet_package == before.kubelet:
                self.kubelet_package = None
            self.kubelet.fail_cgroup_v1 = before.fail_cgroup_v1
            self.kubelet.former_settings = before.kubelet_settings
            self.kubelet.kubeadm_flags = list(before.kubeadm_flags)

    @property
    def next_kernel(self) -> str:
        """The kernel that the next boot starts."""
        installed = [update for update in self.fetched_updates or () if update not in self.updates]
        return next((match[1] for update in installed if (match := _KERNEL.match(update))), self.kernel)

    def running(self, component: str) -> bool:
        return component in self.static_pods and self.static_pods[component].running

    def refused_flag(self, version: Version) -> str | None:
        """The first flag that a kubelet of this version does not know, with its file; None when it knows all."""
        for file, flags in self.kubelet.files().items():
            for flag in unknown_flags(version, flags):
                return f"unknown flag: {flag} (in {file})"
        return None

    def why_kubelet_refuses(self, version: Version) -> str | None:
        """Why a kubelet of this version would not start here; None when it would."""
        return self.why_cgroup_refused(version) or self.refused_flag(version)

    def why_cgroup_refused(self, version: Version) -> str | None:
        """The kubelet's error about cgroup v1; None when it accepts this node."""
        if self.cgroup == "v1" and version.minor >= CGROUP_V1_REFUSED_SINCE and self.kubelet.fail_cgroup_v1:
            return "kubelet is configured to not run on a host using cgroup v1 (failCgroupV1)"
        return None


def new_node(seed: int, name: str, address: str, kubelet: Version, kubeadm: Version) -> Node:
    """Return a worker as kubeadm leaves it after joining.

    Its kubeadm-flags.env has the flags that this version of kubeadm writes.
    """
    boot_id = identity.uid(seed, "boot", name, 1)
    return Node(
        name=name,
        address=address,
        control_plane=False,
        boot_id=boot_id,
        machine_id=identity.digest(seed, "machine", name)[:32],
        host_key=identity.host_key(seed, name),
        kubelet=Kubelet(
            version=kubelet,
            reported=kubelet,
            reported_boot_id=boot_id,
            kubeadm_flags=kubeadm_flags(kubeadm),
            instance_config=kubeadm.minor >= NODE_LOCAL_SOCKET_SINCE,
        ),
        packages=dict(zip(KUBERNETES_PACKAGES, (kubeadm, kubelet, kubelet), strict=True)),
        repository=kubeadm.line,
        images={kubeadm},
    )
