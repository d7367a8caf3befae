"""MachineDeployments, Clusters and Machines, as the API returns them."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.text.formatting import some_of

MACHINE_CONTROLLER = "cluster.k8s.io/v1alpha1"
# versions of Cluster API, newest first
ClusterApi = Literal["cluster.x-k8s.io/v1beta2", "cluster.x-k8s.io/v1beta1"]
MachineApi = Literal["cluster.x-k8s.io/v1beta2", "cluster.x-k8s.io/v1beta1", "cluster.k8s.io/v1alpha1"]


def image_field(api: str) -> str:
    """Where a MachineDeployment's machine image is chosen."""
    return "its providerSpec" if api == MACHINE_CONTROLLER else "a new template for its infrastructureRef"


@dataclass(frozen=True, slots=True, kw_only=True)
class Rollout:
    """Progress of a MachineDeployment's rollout, from its status."""

    observed: bool
    """the status is about the current spec"""
    wanted: int
    replicas: int
    """all Machines, old ones included"""
    updated: int
    ready: int
    available: int

    @property
    def done(self) -> bool:
        """Is the rollout complete? Same rule as `kubectl rollout status`."""
        return self.observed and self.updated == self.replicas == self.wanted and self.available >= self.wanted

    def __str__(self) -> str:
        counts = f"{self.updated} updated, {self.ready} ready, {self.available} available of {self.wanted}"
        old = f", {self.replicas} in total" if self.replicas != self.wanted else ""
        return f"{counts}{old}" if self.observed else "its controller has not observed the new spec yet"


@dataclass(frozen=True, slots=True, kw_only=True)
class DeploymentObject:
    """A MachineDeployment, or a topology's MachinePool, as the API returns it."""

    kind: str = "MachineDeployment"
    api: MachineApi
    namespace: str
    name: str
    uid: str
    version: Version | None
    """None when it has none, or an invalid one"""
    strategy: str
    max_surge: str = "1"
    max_unavailable: str = "0"
    paused: str = ""
    """what pauses it: its own spec or annotation, or its Cluster; empty when it is not paused"""
    cluster: str = ""
    """spec.clusterName; empty with machine-controller"""
    owner: str = "none"
    topology: bool = False
    topology_name: str = ""
    """its name in the topology"""
    skew_checks: tuple[str, ...] = ()
    """Cluster API's preflight checks that compare its version with the control plane object's, unless it skips them"""
    skipped_checks: tuple[str, ...] = ()
    node_uids: frozenset[str] = frozenset()
    """status.nodeRefs of a MachinePool"""
    kubelets: Mapping[str, Version] = field(default_factory=dict)
    """name of each of its Nodes → its kubelet"""
    wrong_kubelets: tuple[str, ...] = ()
    """Nodes that were created from its current template, but run another version than that specifies"""
    rolled_out_by: str = ""
    """first 8 digits of the run that set its version, until that run has seen the rollout end"""
    rollout: Rollout

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"

    def is_behind(self, to: Version) -> bool:
        """Whether its spec or one of its kubelets is older than this version, and its spec is not newer."""
        return self.version is not None and self.version <= to and min((self.version, *self.kubelets.values())) < to

    @property
    def replaces_machines(self) -> bool:
        """Its controllers replace its Machines when its version changes."""
        return self.version is not None and not self.paused and self.strategy == "RollingUpdate"

    def describe_kubelets(self, names: Collection[str]) -> str:
        """These Nodes with their versions, for messages."""
        return some_of([f"{name} ({self.kubelets[name]})" for name in sorted(names)])


@dataclass(frozen=True, slots=True, kw_only=True)
class ControlPlaneObject:
    """The object that a Cluster's controlPlaneRef names."""

    group: str
    kind: str
    name: str
    unread: str = ""
    """why it could not be read; the fields below are then meaningless"""
    exists: bool = True
    external: bool = False
    """status.externalManagedControlPlane"""
    version: Version | None = None
    """spec.version"""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


@dataclass(frozen=True, slots=True)
class DrainLimit:
    """The time after which a controller abandons a drain, and deletes the Machine with its remaining pods."""

    seconds: float
    setting: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedPatch:
    """A dry run of the patch that sets a new version, which did not pass."""

    uid: str
    subject: str
    """`MachineDeployment kube-system/pool1`"""
    version: Version
    outcome: Literal["refused", "too-early", "untested"]
    """`too-early`: the response says that the control plane must be upgraded first"""
    response: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterObject:
    """A Cluster object of Cluster API."""

    api: ClusterApi
    namespace: str
    name: str
    uid: str
    paused: bool = False
    topology: Version | None = None
    """spec.topology.version"""
    control_plane: ControlPlaneObject | None = None
    has_control_plane_machines: bool = False
    workers: tuple[tuple[str, str], ...] = ()
    """kind and name of each MachineDeployment and MachinePool in its topology, in upgrade order"""
    deferred: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """those that do not get a new version → the annotation that prevents it"""
    concurrency: int = 1
    """how many MachineDeployments its topology upgrades at a time"""
    rolled_out_by: str = ""
    """as in DeploymentObject"""

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineObject:
    """A Machine, with the fields that link it to its Node and its owner."""

    api: MachineApi
    namespace: str
    name: str
    uid: str
    cluster: str = ""
    owner: str = "none"
    """its controller: `KubeadmControlPlane/prod`; for a MachineSet, the MachineDeployment that owns it"""
    deployment: str = ""
    """uid of that MachineDeployment"""
    node: str = ""
    """status.nodeRef.name"""
    node_uid: str = ""
    """empty in v1beta2"""
    provider_id: str = ""
    current: bool = False
    """it was created from the current template of its MachineDeployment, so no rollout will replace it"""
    control_plane: bool = False
    skips_drain: bool = False
    drain_limit: DrainLimit | None = None

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeOwner:
    """The Machine behind a Node, and what controls it."""

    machine: str
    """namespace/name, or as much as the Node's annotations and labels reveal"""
    owner: str
    """`MachineDeployment/pool1`"""
    deployment: str = ""
    """uid of the MachineDeployment or MachinePool that replaces this Machine; empty when none does"""
    here: bool = True
    """the Machine is an object in this cluster's API; nodes of a MachinePool have none"""
    skips_drain: str = ""
    """the annotation that makes its controller delete it without a drain"""
    drain_limit: DrainLimit | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Machines:
    """Objects that manage this cluster's machines. All fields are empty when there are none."""

    deployments: tuple[DeploymentObject, ...] = ()
    """those whose Machines are nodes of this cluster"""
    pools: tuple[DeploymentObject, ...] = ()
    """the MachinePools of their topologies"""
    clusters: tuple[ClusterObject, ...] = ()
    """Clusters whose Machines are nodes of this cluster"""
    owners: Mapping[str, NodeOwner] = field(default_factory=dict)
    """name of a Node → its Machine"""
    elsewhere: Mapping[str, str] = field(default_factory=dict)
    """object that is not upgraded → why it may belong to another cluster"""
    rolled_out_by: Mapping[str, str] = field(default_factory=dict)
    """uid → first 8 digits of the run whose rollout has not ended. This includes objects in `elsewhere`: during a
    rollout there may be no Machine that is a node
    """
    unread: tuple[str, ...] = ()
    """what could not be read, and why"""
    refused: tuple[RefusedPatch, ...] = ()

    @property
    def topologies(self) -> tuple[ClusterObject, ...]:
        return tuple(cluster for cluster in self.clusters if cluster.topology is not None)

    @property
    def groups(self) -> tuple[DeploymentObject, ...]:
        """MachineDeployments and MachinePools."""
        return (*self.deployments, *self.pools)

    def cluster_of(self, group: DeploymentObject) -> ClusterObject | None:
        return next((c for c in self.clusters if (c.namespace, c.name) == (group.namespace, group.cluster)), None)

    def members(self, cluster: ClusterObject) -> tuple[DeploymentObject, ...]:
        """The groups that get their version from this Cluster's topology."""
        return tuple(group for group in self.groups if group.topology and self.cluster_of(group) == cluster)

    def rolling(self, to: Version, skipped: Collection[str] = ()) -> tuple[DeploymentObject, ...]:
        """The groups whose Machines an upgrade to this version replaces, except those with the `skipped` uids."""
        return tuple(g for g in self.groups if g.replaces_machines and g.is_behind(to) and g.uid not in skipped)

    def replaced(self, to: Version, skipped: Collection[str] = ()) -> frozenset[str]:
        """Names of the Nodes that their rollouts replace."""
        return frozenset(
            name
            for group in self.rolling(to, skipped)
            for name, kubelet in group.kubelets.items()
            if group.version != to or kubelet != to
        )
