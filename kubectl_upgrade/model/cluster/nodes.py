"""Nodes of the cluster: which of them an upgrade drains, in which order, and the pods that it evicts there."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from kubectl_upgrade.model.cluster.local_volumes import LocalVolume
from kubectl_upgrade.model.cluster.placement import Placement, Taint
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import natural_sort_key

# https://kubernetes.io/docs/reference/labels-annotations-taints/#topologykubernetesiozone
ZONE_LABEL = "topology.kubernetes.io/zone"
type Key = tuple[tuple[tuple[int, int, str], ...], tuple[tuple[int, int, str], ...]]


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeObject:
    """A Node as the API returns it."""

    name: str
    uid: str
    internal_ip: str
    """first InternalIP, empty when there is none"""
    labels: Mapping[str, str]
    annotations: Mapping[str, str] = field(default_factory=dict)
    control_plane: bool
    """has the label node-role.kubernetes.io/control-plane"""
    ready: bool
    cordoned: bool
    kubelet: Version
    boot_id: str = ""
    runtime: str = ""
    """container runtime: `containerd://2.1.5`"""
    kernel: str = ""
    """`6.1.0-28-amd64`"""
    architecture: str = ""
    """`amd64`"""
    provider_id: str = ""
    """spec.providerID, which the cloud provider sets"""
    taints: tuple[Taint, ...] = ()
    """those that keep pods away: with the effect NoSchedule or NoExecute"""
    pressures: tuple[str, ...] = ()
    """those of the conditions DiskPressure, MemoryPressure and PIDPressure that are true"""

    @property
    def has_containerd(self) -> bool:
        return self.runtime.startswith("containerd://")

    @property
    def windows(self) -> bool:
        return self.labels.get("kubernetes.io/os") == "windows"

    def is_cordoned_by(self, short_run_id: str) -> bool:
        return self.cordoned and self.annotations.get(CORDON_ANNOTATION) == short_run_id


def by_zone(node: NodeObject) -> Key:
    """Sort key: nodes without a zone first, then zone by zone. Within a zone, nodes are sorted by name."""
    return natural_sort_key(node.labels.get(ZONE_LABEL, "")), natural_sort_key(node.name)


def needs_drain(kubelet: Version, to: Version) -> bool:
    """A kubelet needs a drained node to change its minor version, but not its patch version (kubeadm-upgrade)."""
    return kubelet.line != to.line


def nodes_to_drain(nodes: Iterable[NodeObject], to: Version | None) -> tuple[NodeObject, ...]:
    """The nodes that an upgrade to this version drains, in order; every node if `to` is None. A run may delay workers
    that share a restrictive PodDisruptionBudget.

    The kubelets of control planes are upgraded in one stage. If one of them changes its minor, this stage drains every
    control plane whose kubelet is not at `to` yet.
    """
    ordered = sorted(nodes, key=by_zone)
    control_planes = [node for node in ordered if node.control_plane and node.kubelet != to]
    control_planes.sort(key=lambda node: natural_sort_key(node.name))
    if to is not None and not any(needs_drain(node.kubelet, to) for node in control_planes):
        control_planes = []
    linux = [node for node in ordered if not node.control_plane and not node.windows]
    workers = [node for node in linux if to is None or needs_drain(node.kubelet, to)]
    return (*control_planes, *sorted(workers, key=lambda node: node.kubelet))


class TaggedImage(NamedTuple):
    """The image of a running container whose spec names it by a tag."""

    container: str
    tag: str
    """with its repository"""
    digest: str
    always_pulled: bool


type TagDigests = Mapping[str, Mapping[str, frozenset[str]]]
"""Tag → node → the digests of the image that it lists under this tag."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MovingPod:
    """A pod that a drain has to evict. A cluster may have 50,000, so this keeps only what checks need."""

    namespace: str
    name: str
    node: str
    managed: bool
    """a controller starts it again on another node"""
    owner: str = ""
    """the name of that controller"""
    kind: str = ""
    """its kind; for a custom resource with the API group, as in `InstanceManager.longhorn.io`"""
    revision: str = ""
    """the hash of the template that the pod was made from"""
    finishes: bool = False
    """its restartPolicy lets it run to completion"""
    index_failures: int = 0
    """how often its index of an Indexed Job has failed"""
    do_not_evict: str = ""
    """the annotation that tells autoscalers not to evict it"""
    grace_seconds: int = 0
    start_seconds: int = 0
    """how much of the time that its probes allow it is expected to need"""
    local_volumes: tuple[LocalVolume, ...] = ()
    images: tuple[TaggedImage, ...] = ()
    """only if it has a claim, or state in a hostPath"""
    pending: bool = False
    """it has not started yet, so the Eviction API ignores PodDisruptionBudgets for it"""
    ready: bool = True
    budgets: tuple[str, ...] = ()
    """names of the PodDisruptionBudgets in its namespace that select it"""
    placement: Placement = field(default_factory=Placement)
    claims: tuple[str, ...] = ()
    """`namespace/name` of its PersistentVolumeClaims"""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def has_host_path_state(self) -> bool:
        return any(volume.host_path and volume.holds_state for volume in self.local_volumes)

    @property
    def is_one_off(self) -> bool:
        """It has no controller, and runs to completion."""
        return self.finishes and not self.managed

    @property
    def workload(self) -> str:
        """The kind and name of its Deployment, of any other controller, or of the pod itself."""
        if not self.managed:
            return f"Pod {self}"
        if self.kind == "ReplicaSet" and self.revision and self.owner.endswith(f"-{self.revision}"):
            return f"Deployment {self.deployment}"
        return f"{self.kind} {self.namespace}/{self.owner}"

    @property
    def workload_name(self) -> str:
        """`namespace/name` of its workload."""
        return self.workload.partition(" ")[2]

    @property
    def deployment(self) -> str:
        """`namespace/name` of its Deployment, if it has one: a ReplicaSet is named after that and a hash."""
        return f"{self.namespace}/{self.owner.rpartition('-')[0]}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Pdb:
    """A PodDisruptionBudget, with the status that the disruption controller wrote last."""

    namespace: str
    name: str
    rule: str
    """such as `maxUnavailable: 0`"""
    owner: str = ""
    """the controller that manages it, as `Cluster db`. It would undo an edit, and may react to a cordon"""
    pod_kind: str = ""
    """the custom resource of its pods, if `owner` was inferred from that"""
    allowed: int = 0
    """disruptionsAllowed"""
    current: int = 0
    """currentHealthy"""
    desired: int = 0
    """desiredHealthy"""
    expected: int = 0
    """expectedPods"""
    trouble: str = ""
    """why the controller or this tool cannot determine how many evictions it allows"""
    observed: bool = True
    """the status is about the current spec"""
    unready_may_go: bool = False
    """unhealthyPodEvictionPolicy: AlwaysAllow"""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    def over(self, pod: MovingPod) -> Pdb:
        """The PDB as it applies to one of its pods. If it requires every pod of a custom resource, it is the signal of
        that resource's operator even without an ownerReference, as Longhorn's are.
        """
        is_signal = not self.owner and self.needs_all and "." in pod.kind
        return (
            replace(self, owner=f"{pod.kind.partition('.')[0]} {pod.owner}", pod_kind=pod.kind) if is_signal else self
        )

    def shares_operator(self, other: Pdb) -> bool:
        """Whether one operator manages both, as Longhorn and Rook do with a PDB for each node."""
        mine, theirs = ((pdb.namespace, pdb.pod_kind or pdb.owner) for pdb in (self, other))
        return bool(self.owner) and mine == theirs

    @property
    def never(self) -> bool:
        """It never allows an eviction: it requires every pod, and no controller manages it or would change that."""
        return self.needs_all and not self.owner

    @property
    def forbids_disruption(self) -> bool:
        """Its rule allows no eviction, however many replicas there are."""
        return self.rule in {"maxUnavailable: 0", "maxUnavailable: 0%", "minAvailable: 100%"}

    @property
    def needs_all(self) -> bool:
        """It requires every pod that it selects to be healthy."""
        return self.forbids_disruption or (self.observed and 0 < self.expected <= self.desired)

    @property
    def lack(self) -> str:
        """Why it allows no eviction now."""
        if self.trouble:
            return self.trouble
        if not self.observed:
            return "the disruption controller has not observed its last change yet"
        if self.needs_all and self.owner:
            return f"{self.owner} manages it and decides when its pods may be evicted"
        return f"it needs {self.desired} healthy pods and has {self.current} of {self.expected}"

    def holds(self, pod: MovingPod) -> bool:
        """Whether this PDB would make the API server refuse to evict the pod now. Follows Kubernetes' eviction.go."""
        if pod.pending:
            return False
        if not pod.ready and (self.unready_may_go or 0 < self.desired <= self.current):
            return False
        return self.allowed < 1 or not self.observed
