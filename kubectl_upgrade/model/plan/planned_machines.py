"""MachineDeployments and Clusters as a plan records them."""

from dataclasses import dataclass
from typing import Annotated, Literal

from kubectl_upgrade.model.cluster.machines import ClusterApi, MachineApi
from kubectl_upgrade.model.plan.types import NodeName, Pattern, Range, Slug, Uid
from kubectl_upgrade.model.versions import Version

Owner = Annotated[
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
    """the kubelet version in its spec"""
    kubelet: Version | None = None
    """the oldest kubelet of its Nodes, if that is older than `version`"""
    strategy: Literal["RollingUpdate", "OnDelete"]
    """`OnDelete`: a Machine is replaced only when you delete it"""
    max_surge: RolloutShare = "1"
    max_unavailable: RolloutShare = "0"
    owner: Owner = "none"
    topology: bool = False
    """its version follows spec.topology.version of the Cluster that owns it"""

    @property
    def oldest(self) -> Version:
        """The version of its oldest kubelet."""
        return min(self.version, self.kubelet or self.version)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterTopology:
    """A Cluster with a topology whose Machines are nodes of this cluster."""

    namespace: Slug
    name: NodeName
    uid: Uid
    api: ClusterApi
    version: Version
    """spec.topology.version"""
    kubelet: Version | None = None
    """the oldest kubelet of its Nodes, if that is older than `version`"""

    @property
    def oldest(self) -> Version:
        """The version of its oldest kubelet."""
        return min(self.version, self.kubelet or self.version)


def needs_rollout(entry: MachineDeployment | ClusterTopology, to: Version) -> bool:
    """Whether its spec or one of its kubelets is older than this version. A newer spec is never reverted."""
    return entry.oldest < to and entry.version <= to
