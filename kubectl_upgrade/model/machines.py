"""MachineDeployments, Clusters and Machines, as the API returns them and as a plan records them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Annotated, Literal, TypeAlias

from kubectl_upgrade.model.types import NodeName, Pattern, Range, Slug, Uid
from kubectl_upgrade.model.versions import Version

MACHINE_CONTROLLER = "cluster.k8s.io/v1alpha1"
# versions of Cluster API, newest first
ClusterApi: TypeAlias = Literal["cluster.x-k8s.io/v1beta2", "cluster.x-k8s.io/v1beta1"]
MachineApi: TypeAlias = Literal["cluster.x-k8s.io/v1beta2", "cluster.x-k8s.io/v1beta1", "cluster.k8s.io/v1alpha1"]
Owner: TypeAlias = Annotated[
    str,
    Pattern(r"none|[A-Z][A-Za-z]{0,62}/[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?", "none, or kind and name: Cluster/prod"),
]
# maxSurge and maxUnavailable of a rollout
RolloutShare = Annotated[
    str, Pattern(r"[0-9]{1,5}%?", "a number or a percentage of Machines, such as 1 or 10%", Range(0, 99999))
]


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineDeployment:
    """A MachineDeployment of this cluster as it was when the plan was made."""

    namespace: Slug
    name: NodeName
    uid: Uid
    api: MachineApi
    replicas: Annotated[int, Range(0, 100_000)]
    version: Version
    """kubelet version of its Machines"""
    strategy: Literal["RollingUpdate", "OnDelete"]
    """`OnDelete`: a Machine is replaced only when you delete it"""
    max_surge: RolloutShare = "1"
    max_unavailable: RolloutShare = "0"
    owner: Owner = "none"
    topology: bool = False
    """its version follows spec.topology.version of the Cluster that owns it"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterTopology:
    """A Cluster with a topology whose Machines are nodes of this cluster."""

    namespace: Slug
    name: NodeName
    uid: Uid
    api: ClusterApi
    version: Version
    """spec.topology.version"""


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
    """A MachineDeployment as the API returns it."""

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
    drained: bool = True
    """its controller drains a node before it deletes the Machine"""
    rolled_out_by: str = ""
    """first 8 digits of the run that set its version, until that run has seen the rollout end"""
    rollout: Rollout

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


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
    control_plane: bool = True
    """it has a controlPlaneRef or a topology"""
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
    """uid of the MachineDeployment that replaces this Machine; empty when none does"""
    here: bool = True
    """the Machine is an object in this cluster's API; nodes of a MachinePool have none"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Machines:
    """Objects that manage this cluster's machines. All fields are empty when there are none."""

    deployments: tuple[DeploymentObject, ...] = ()
    """those whose Machines are nodes of this cluster"""
    topologies: tuple[ClusterObject, ...] = ()
    """Clusters with a topology whose Machines are nodes of this cluster"""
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
