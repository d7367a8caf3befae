"""Everything that the tool has observed in a cluster. `Unknown` marks what it could not observe, and never passes."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from kubectl_upgrade.model.cluster.apiserver import Admission, Apiserver, ApiUse, ConnectionHold, KubeletAnswer
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.cluster.etcd import Etcd, EtcdEndpoint, EtcdService, etcd_version
from kubectl_upgrade.model.cluster.kept_pods import KeptPod
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, KubeadmConfig, behaves_as
from kubectl_upgrade.model.cluster.machines import Machines
from kubectl_upgrade.model.cluster.network import PodNetwork
from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject, Pdb, TagDigests
from kubectl_upgrade.model.cluster.placement import Volumes
from kubectl_upgrade.model.cluster.workloads import ApiWriter, Controllers, RunningImage, SingleReplica
from kubectl_upgrade.model.host.certificates import Certificates, Identity
from kubectl_upgrade.model.host.configuration import (
    ComponentFlags,
    ConfiguredPaths,
    Difference,
    KubeletSettings,
    Rendered,
    Settings,
)
from kubectl_upgrade.model.host.containerd import Containerd
from kubectl_upgrade.model.host.download_index import VerifiedDownloads
from kubectl_upgrade.model.host.health import Health, LogLine
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig
from kubectl_upgrade.model.host.packages import ImageSeen, Offers, Packages, PodImage, Updates
from kubectl_upgrade.model.host.system import Boot, Host, Reboot, System
from kubectl_upgrade.model.host.try_pod import PodTest
from kubectl_upgrade.model.names import KUBERNETES_PACKAGES, MANIFESTS_FOLDER
from kubectl_upgrade.model.plan.inventory import ReplacedObjects
from kubectl_upgrade.model.run.node_records import Backup, RepairCopy, RunRecord, SavedConfigMaps
from kubectl_upgrade.model.unknown import NOT_ASKED, Maybe
from kubectl_upgrade.model.versions import Version, image_version, package_version


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A snapshot of a cluster's state."""

    uid: str
    ca_hash: str
    kubeadm_config: KubeadmConfig
    fail_cgroup_v1: bool
    """kubelet-config's failCgroupV1; Kubernetes' default is true since 1.35"""
    fail_swap_on: bool = True
    """kubelet-config's failSwapOn"""
    static_pod_path: str = MANIFESTS_FOLDER
    """kubelet-config's staticPodPath"""
    kubelet_config_changed: float = 0
    """when an operator last changed kubelet-config, in seconds since 1970; kubeadm's upload may erase that record"""
    kubelet_config_uploaded: float = 0
    """when an upload by kubeadm last changed its text"""
    kube_proxy: Maybe[Version]
    """from the DaemonSet's image; Unknown when kubeadm does not manage kube-proxy"""
    nodes: tuple[NodeObject, ...]
    """nodes that are machines"""
    virtual_nodes: tuple[str, ...] = ()
    """names of nodes without a machine, such as those of a virtual kubelet"""
    static_pods: tuple[StaticPod, ...]
    hosts: Mapping[str, Maybe[HostFacts]]
    """by node name; nodes that were not probed are missing"""
    client_node: str = ""
    """the node on which this command runs, if any"""
    add_ons: Maybe[AddOns] = NOT_ASKED
    network: Maybe[PodNetwork] = field(default_factory=PodNetwork)
    unsigned_kubelets: Maybe[tuple[str, ...]] = ()
    """nodes whose kubelets wait for a serving certificate, if kubelet-config sets serverTLSBootstrap"""
    config_maps: Maybe[Mapping[str, Maybe[Settings]]] = NOT_ASKED
    """kubeadm's ConfigMaps by name, without kubeadm's defaults; read for a rollback"""
    replaced_objects: ReplacedObjects | None = None
    """None unless they were read for a rollback"""
    configured: Mapping[str, Maybe[ComponentFlags]] = field(default_factory=dict)
    """ConfigMap → its feature gates: of kubelet-config, and of kube-proxy if kubeadm manages it"""
    pods: Maybe[tuple[MovingPod, ...]] = NOT_ASKED
    """pods that a drain of their node has to evict"""
    budgets: Maybe[tuple[Pdb, ...]] = NOT_ASKED
    controllers: Controllers = field(default_factory=Controllers)
    """read together with `pods`"""
    volumes: Maybe[Volumes] = field(default_factory=dict)
    """read if one of `pods` has a claim, or if a rollout may delete nodes"""
    tag_digests: Maybe[TagDigests] = field(default_factory=dict)
    """read only to plan, for the `images` of `pods`"""
    kept_pods: Maybe[tuple[KeptPod, ...]] = ()
    """read only for nodes whose kubelet would restart without a drain"""
    applications_on_control_planes: bool = False
    """a control plane node runs an application, or accepts ordinary pods; read only to plan"""
    single_replicas: tuple[SingleReplica, ...] = ()
    """read only for `--surge`"""
    running_images: Maybe[tuple[RunningImage, ...]] = NOT_ASKED
    """read only to plan a minor upgrade"""
    downloads: VerifiedDownloads | None = None
    """the operator's downloads directory, while planning"""
    pod_images: Maybe[tuple[PodImage, ...]] = NOT_ASKED
    """read only with `downloads`"""
    api_writers: Mapping[str, Maybe[tuple[ApiWriter, ...]]] = field(default_factory=dict)
    """`deviceclasses of resource.k8s.io/v1beta1` → its writers, for the APIs that the planned upgrade removes"""
    admission: Maybe[Admission] = NOT_ASKED
    machines: Machines = field(default_factory=Machines)
    kubelet_values: Mapping[str, str] = field(default_factory=dict)
    """the settings of kubelet-config whose value is a string or a number: `cpuManagerPolicy` → `static`"""

    def without(self, names: Collection[str]) -> Facts:
        """Return a copy without these nodes."""
        hosts = {name: host for name, host in self.hosts.items() if name not in names}
        return replace(self, nodes=tuple(node for node in self.nodes if node.name not in names), hosts=hosts)

    @property
    def from_kubespray(self) -> bool:
        """Whether kubespray has deployed the cluster's DNS."""
        return isinstance(self.add_ons, AddOns) and "kubespray" in self.add_ons.dns_creators

    @property
    def control_planes(self) -> tuple[NodeObject, ...]:
        return tuple(node for node in self.nodes if node.control_plane)

    @property
    def workers(self) -> tuple[NodeObject, ...]:
        return tuple(node for node in self.linux if not node.control_plane)

    @property
    def linux(self) -> tuple[NodeObject, ...]:
        """The nodes that an upgrade may change, which excludes Windows nodes."""
        return tuple(node for node in self.nodes if not node.windows)

    def host_of(self, name: str) -> HostFacts:
        """What was read on this node. If it was not probed or has not responded, every part is NOT_ASKED."""
        host = self.hosts.get(name)
        return host if isinstance(host, HostFacts) else HostFacts()

    @property
    def known_hosts(self) -> dict[str, HostFacts]:
        """The nodes that were probed and have responded, by name."""
        return {name: host for name, host in self.hosts.items() if isinstance(host, HostFacts)}

    @property
    def control_plane_hosts(self) -> dict[str, HostFacts]:
        """The control planes that were probed and have responded, by name. nodes-reachable reports the others."""
        hosts = ((node.name, self.hosts.get(node.name)) for node in self.control_planes)
        return {name: host for name, host in hosts if isinstance(host, HostFacts)}

    @property
    def effective_version(self) -> Version:
        """The oldest version in kubeadm-config or of an API server, taking emulation into account. The next upgrade
        starts from this version, so that it completes an unfinished hop.
        """
        servers = ((image_version(pod.image), pod) for pod in self.static_pods if pod.component == "kube-apiserver")
        versions = (behaves_as(version, pod.emulated) for version, pod in servers if version is not None)
        return min((self.kubeadm_config.kubernetes_version, *versions))

    def kubelet_on_disk(self, node: NodeObject) -> Version | None:
        """The installed kubelet version that a restart would start, if it differs from the running one."""
        kubeadm = self.host_of(node.name).kubeadm
        version = kubeadm.kubelet if isinstance(kubeadm, Kubeadm) else None
        return None if version == node.kubelet else version

    def programs(self, node: NodeObject) -> frozenset[Version]:
        """See the property of the same name in HostFacts."""
        return self.host_of(node.name).programs

    @property
    def etcd_member_count(self) -> int:
        """The number of members of a stacked etcd, including learners and members that run on no control plane node."""
        answers = (host.etcd for host in self.known_hosts.values())
        return max((len(self.control_planes), *(len(etcd.members) for etcd in answers if isinstance(etcd, Etcd))))

    @property
    def upgraded_etcd(self) -> tuple[tuple[str, Etcd, Version | None], ...]:
        """Node, member and version of every etcd member that answers and that kubeadm will upgrade. kubeadm does not
        upgrade a member if etcd.local.imageTag names the minor that it already runs.
        """
        pinned = etcd_version(self.kubeadm_config.etcd_image_tag)
        answers = ((name, host.etcd) for name, host in self.known_hosts.items())
        members = ((name, etcd, etcd_version(etcd.version)) for name, etcd in answers if isinstance(etcd, Etcd))
        return tuple(
            (name, etcd, version)
            for name, etcd, version in members
            if version is None or pinned is None or pinned.line != version.line
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class HostFacts:
    """What was read on one node over ssh. A part that was not requested, or that failed, is Unknown."""

    host: Maybe[Host] = NOT_ASKED
    boot: Maybe[Boot] = NOT_ASKED
    packages: Maybe[Packages] = NOT_ASKED
    kubeadm: Maybe[Kubeadm] = NOT_ASKED
    manifests: Maybe[ManifestFiles] = NOT_ASKED
    etcd: Maybe[Etcd] = NOT_ASKED
    apiserver: Maybe[Apiserver] = NOT_ASKED
    deprecated_apis: Maybe[ApiUse] = NOT_ASKED
    """as this node's API server has counted them since it started"""
    kubelet_access: Maybe[tuple[KubeletAnswer, ...]] = NOT_ASKED
    gpu_access: Maybe[tuple[str, ...]] = NOT_ASKED
    """uids of the pods that would lose their GPU when systemd reloads its units"""
    components: Maybe[Components] = NOT_ASKED
    kubelet: Maybe[Kubelet] = NOT_ASKED
    endpoint: Maybe[EndpointSeen] = NOT_ASKED
    run: Maybe[RunRecord] = NOT_ASKED
    external_etcd: Maybe[tuple[EtcdEndpoint, ...]] = NOT_ASKED
    etcd_services: Maybe[tuple[EtcdService, ...]] = NOT_ASKED
    connection_hold: Maybe[ConnectionHold] = NOT_ASKED
    last_output: Maybe[tuple[str, ...]] = NOT_ASKED
    """the last lines that the newest action printed"""
    certificates: Maybe[Certificates] = NOT_ASKED
    identity: Maybe[Identity] = NOT_ASKED
    health: Maybe[Health] = NOT_ASKED
    container_log: Maybe[tuple[LogLine, ...]] = NOT_ASKED
    """asked only if the Node is not Ready"""
    evidence: Maybe[str] = NOT_ASKED
    """logs, containers and disk usage, as human-readable text"""
    flags: Maybe[tuple[ComponentFlags, ...]] = NOT_ASKED
    """flags of the kubelet and of kubeadm's static pods, and kubeadm patches that set some"""
    kubelet_config: Maybe[KubeletConfig] = NOT_ASKED
    kubelet_config_access: Maybe[bool] = NOT_ASKED
    """RBAC lets this kubelet read the ConfigMap kube-system/kubelet-config"""
    system: Maybe[System] = NOT_ASKED
    asked: Maybe[tuple[float, float]] = NOT_ASKED
    """when the request was sent and when it was answered: seconds since 1970, by the clock of this machine"""
    offers: Maybe[Offers] = NOT_ASKED
    changed_files: Maybe[tuple[str, ...]] = NOT_ASKED
    """locally modified files of the Kubernetes packages, which new packages overwrite"""
    rendered: Maybe[Rendered] = NOT_ASKED
    kubeadm_objects: Maybe[tuple[Difference, ...]] = NOT_ASKED
    """what kubeadm would change in its objects in the API: `deployments/coredns/spec.template.spec.volumes`"""
    kubelet_settings: Maybe[KubeletSettings] = NOT_ASKED
    configured_paths: Maybe[ConfiguredPaths] = NOT_ASKED
    images: Maybe[Mapping[str, ImageSeen]] = NOT_ASKED
    """the requested images by name: `registry.k8s.io/pause:3.10.1`"""
    backups: Maybe[tuple[Backup, ...]] = NOT_ASKED
    """oldest first"""
    repair_copies: Maybe[tuple[RepairCopy, ...]] = NOT_ASKED
    saved_config_maps: Maybe[SavedConfigMaps] = NOT_ASKED
    """those in the requested backup"""
    updates: Maybe[Updates] = NOT_ASKED
    reboot: Maybe[Reboot] = NOT_ASKED
    containerd: Maybe[Containerd] = NOT_ASKED
    static_pods: Maybe[tuple[dict[str, Any], ...]] = NOT_ASKED
    pod_test: Maybe[PodTest] = NOT_ASKED
    prepared_images: Maybe[tuple[str, ...]] = NOT_ASKED
    """those that are missing"""

    @property
    def programs(self) -> frozenset[Version]:
        """The versions of kubeadm, kubelet and kubectl on the node's disk and in its package database. A stopped run
        may have left them at different versions. Empty if the node did not report them.
        """
        versions = {self.kubeadm.kubeadm, self.kubeadm.kubelet} if isinstance(self.kubeadm, Kubeadm) else set()
        installed = self.packages.installed if isinstance(self.packages, Packages) else {}
        versions |= {package_version(installed[name]) for name in KUBERNETES_PACKAGES if name in installed}
        return frozenset(version for version in versions if version is not None)


@dataclass(frozen=True, slots=True, kw_only=True)
class Kubeadm:
    """kubeadm's files and the Kubernetes binaries on a node (kubeadm.sh)."""

    initialised: bool
    """/etc/kubernetes/kubelet.conf exists"""
    control_plane: bool
    """/etc/kubernetes/manifests/kube-apiserver.yaml exists"""
    kubeadm: Version | None
    """version of the installed binary"""
    kubelet: Version | None
    """version of the installed binary; the Node object has the running version"""
    patches: Literal["none", "standard"]
    admin_conf: bool
    """/etc/kubernetes/admin.conf exists, which `kubeadm upgrade apply` needs"""
    instance_config: bool = False
    """/var/lib/kubelet/instance-config.yaml exists, to which kubeadm 1.34 moves the container runtime's socket"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Kubelet:
    """The systemd unit of the kubelet (kubelet.sh)."""

    active: bool
    restarts: int
    """systemd's NRestarts"""
    healthy: bool
    """its healthz endpoint answered ok, or is turned off"""
    last_lines: tuple[str, ...]
    """end of its journal when it is not active or not healthy"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ManifestFiles:
    """Static pod manifests on a node (manifests.sh)."""

    hashes: Mapping[str, str]
    """component → sha256:… of its manifest; `patches` → sha256:… of kubeadm's patches directory"""
    images: Mapping[str, str]
    """component → image in the manifest"""
    others: Mapping[str, str] = field(default_factory=dict)
    """other files that the kubelet reads there → name of the pod in each, empty when it has none"""
    refers: Mapping[str, str] = field(default_factory=dict)
    """file → field of its pod that refers to an API object, such as serviceAccountName"""
    always_pull: tuple[str, ...] = ()
    """those of `others` with a container that has imagePullPolicy: Always"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Components:
    """Health of the control-plane components on this node (components.sh)."""

    health: Mapping[str, str]
    """kube-controller-manager and kube-scheduler → `ok`, or the error"""
    pods: Maybe[tuple[StaticPod, ...]]
    """static pods as the kubelet reports them; mirror pods in the API may be older"""


@dataclass(frozen=True, slots=True, kw_only=True)
class StaticPod:
    """The static pod of a control-plane component, as the API (mirror pod) or the kubelet itself shows it."""

    component: str
    """label `component`: etcd, kube-apiserver, kube-controller-manager, kube-scheduler"""
    node: str
    image: str
    """image of the running container, from the status; from the spec if the status has none"""
    ready: bool
    running: bool = True
    """all its containers run"""
    advertised: str = ""
    """host:port that this API server advertises, by kubeadm's annotation"""
    emulated: str = ""
    """the minor version that it emulates: `v1.36`; empty if it emulates none"""
    has_admission_configuration: bool = False
