"""The health of a cluster's workloads at one moment, and the baseline that later states are compared with."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

# kinds of workloads that are not the owner of a pod
STATIC_POD = "static pod"
API_SERVICE = "APIService"
CSI_DRIVER = "CSI driver"
DEVICE = "device"
NODE = "Node"
DAEMON_SET = "DaemonSet"
DEPLOYMENT = "Deployment"
# a container that crashed this recently before the baseline is Ready only between two crashes; the kubelet forgets a
# container's back-off after the same time
UNSTABLE_SECONDS = 600


class Workload(NamedTuple):
    """Something that the cluster serves: the pods of one owner, or an APIService, driver, device, Node or endpoint."""

    kind: str
    name: str
    """`namespace/name` if it has a namespace. `apply --ignore-workload` takes this"""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

    @property
    def namespace(self) -> str:
        """The namespace of a workload that has pods."""
        return self.name.partition("/")[0]

    @property
    def is_per_node(self) -> bool:
        """Whether it is checked on each node. Otherwise its replicas are counted, regardless of where they run."""
        return self.kind in {DAEMON_SET, STATIC_POD, CSI_DRIVER, DEVICE, NODE, ENDPOINT.kind}


ENDPOINT = Workload("control plane", "endpoint")


class Replica(NamedTuple):
    """One pod of a workload, or its equivalent, such as a driver on a node or an APIService. There may be 150,000."""

    workload: Workload
    node: str
    ready: bool
    reason: str = ""
    """why it is not Ready, in Kubernetes' own words"""
    pod: str = ""
    uid: str = ""
    revision: str = ""
    """the hash of the template that the pod was made from"""
    terminating: bool = False
    unschedulable: bool = False
    starting: bool = False
    """a control plane component that is running but has not passed its startup probe yet"""
    crashed_at: float = 0
    """when a container that keeps restarting exited last, in seconds since 1970"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Owner:
    """The desired state of a workload, which distinguishes a scale-down from pods that cannot be created."""

    replicas: int
    """for a DaemonSet: on how many nodes it lacks a pod"""
    revisions: frozenset[str] = frozenset()
    failure: str = ""
    """why it cannot create pods"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Health:
    """The state of all workloads at one moment."""

    instances: Mapping[Workload, Sequence[Replica]]
    owners: Mapping[Workload, Owner] = field(default_factory=dict)
    """only of workloads that have fewer pods than expected, and only if their owner could be read"""
    unread: frozenset[str] = frozenset()
    """kinds of workloads that RBAC does not let us list"""
    cordoned: frozenset[str] = frozenset()
    """nodes that this run has cordoned"""
    in_process: frozenset[str] = frozenset()
    """nodes that have this run's label"""

    def live(self, workload: Workload) -> list[Replica]:
        """The workload's instances that are not being deleted."""
        return [instance for instance in self.instances.get(workload, ()) if not instance.terminating]

    def replicas_wanted(self, workload: Workload) -> int:
        """How many replicas the workload should have now. Without its owner, that is the number of its pods."""
        owner = self.owners.get(workload)
        return owner.replicas if owner else len(self.live(workload))

    def revisions(self, workload: Workload) -> frozenset[str]:
        """The templates that the workload's pods are made from."""
        owner = self.owners.get(workload)
        return _revisions(self.live(workload)) | (owner.revisions if owner else frozenset())


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineEntry:
    """A workload's health before the run."""

    replicas: int = 0
    """its number of Ready replicas, unless it is checked on each node"""
    nodes: frozenset[str] = frozenset()
    """otherwise, the nodes on which it was Ready"""
    revisions: frozenset[str] = frozenset()
    """the templates that are known to work"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Baseline:
    """The workloads that were healthy before the run's first change."""

    served: Mapping[Workload, BaselineEntry]
    ignored: frozenset[str] = frozenset()
    """names of workloads whose failure the operator has chosen to ignore"""

    @classmethod
    def of(cls, health: Health, now: float) -> Baseline:
        """The baseline of a cluster in this state. `now`: seconds since 1970."""
        served = {}
        for workload in health.instances:
            ready = [one for one in health.live(workload) if one.ready and now - one.crashed_at > UNSTABLE_SECONDS]
            if ready and workload.is_per_node:
                served[workload] = BaselineEntry(
                    nodes=frozenset(one.node for one in ready), revisions=_revisions(ready)
                )
            elif ready:
                served[workload] = BaselineEntry(replicas=len(ready), revisions=_revisions(ready))
        return cls(served=served)

    def is_redeployed(self, workload: Workload, health: Health) -> bool:
        """Whether the workload has been updated to a template that is not known to work."""
        served = self.served.get(workload)
        return served is not None and not health.revisions(workload) <= served.revisions

    def with_finished_rollouts(self, health: Health) -> Baseline:
        """Add the new templates whose pods are all Ready, so that their workloads are guarded again."""
        finished = {
            workload: replace(served, revisions=served.revisions | health.revisions(workload))
            for workload, served in self.served.items()
            if self.is_redeployed(workload, health)
            and all(one.ready for one in health.live(workload))
            and health.revisions(workload) == _revisions(health.live(workload))
        }
        return replace(self, served={**self.served, **finished}) if finished else self


def _revisions(instances: Iterable[Replica]) -> frozenset[str]:
    return frozenset(instance.revision for instance in instances if instance.revision)
