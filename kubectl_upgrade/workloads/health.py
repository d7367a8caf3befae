"""The health of a cluster's workloads at one moment, and the baseline that later states are compared with."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from kubectl_upgrade.model.awaited import AwaitedPod

# kinds of workloads that are not the owner of a pod
STATIC_POD = "static pod"
API_SERVICE = "APIService"
CSI_DRIVER = "CSI driver"
DRA_DRIVER = "DRA driver"
DEVICE = "device"
CONDITION = "condition"
NODE = "Node"
DAEMON_SET = "DaemonSet"
DEPLOYMENT = "Deployment"
STATEFUL_SET = "StatefulSet"
# a container that crashed this recently before the baseline is Ready only between two crashes; the kubelet forgets a
# container's back-off after the same time
UNSTABLE_SECONDS = 600
_NAMESPACE = re.compile(r"[a-z0-9-]{1,63}")


class Workload(NamedTuple):
    """Something that the cluster serves: the pods of one owner, or an APIService, driver, device, Node or endpoint.

    The absence of a pressure condition also counts as one.
    """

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
    def has_valid_namespace(self) -> bool:
        """Whether the namespace is safe in the path of a request."""
        return bool(_NAMESPACE.fullmatch(self.namespace))

    @property
    def is_per_node(self) -> bool:
        """Whether it is checked on each node. Otherwise its replicas are counted, regardless of where they run."""
        return self.kind in {DAEMON_SET, STATIC_POD, CSI_DRIVER, DRA_DRIVER, DEVICE, CONDITION, NODE, ENDPOINT.kind}


ENDPOINT = Workload("control plane", "endpoint")
# kubeadm updates their templates during the run, so the run answers for them on every node
ADD_ONS = frozenset({Workload(DEPLOYMENT, "kube-system/coredns"), Workload(DAEMON_SET, "kube-system/kube-proxy")})


def is_ignored(name: str, ignored: Container[str]) -> bool:
    """Whether --ignore-workload names this workload or its namespace."""
    return name in ignored or name.partition("/")[0] in ignored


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
    crash_looping: bool = False
    created: float = 0
    """by the API server's clock, in seconds since 1970"""
    of_rollout: bool = False
    """it belongs to an Argo Rollout, which may send all traffic to one of its revisions"""

    @property
    def awaited(self) -> AwaitedPod:
        """The pod, for the error of a wait. It has a name only while it is not Ready."""
        return AwaitedPod(self.workload.namespace, self.pod, self.uid, self.node)

    def is_stable(self, now: float) -> bool:
        """Whether it is Ready, and not just between two crashes."""
        return self.ready and now - self.crashed_at > UNSTABLE_SECONDS


class Tally(NamedTuple):
    """A summary of a workload's pods that are not being deleted. Hundreds of nodes may ask for the same one."""

    live: Sequence[Replica]
    unready: Sequence[Replica]
    crashed: Sequence[Replica]
    """those that are Ready, but have crashed repeatedly"""
    uids: frozenset[str]
    revisions: frozenset[str]
    newest: float
    """when the newest one was created"""

    @property
    def ready(self) -> int:
        return len(self.live) - len(self.unready)


@dataclass(frozen=True, slots=True, kw_only=True)
class Owner:
    """The desired state of a workload, which distinguishes a scale-down from pods that cannot be created."""

    replicas: int
    """for a DaemonSet: on how many nodes it lacks a pod"""
    revisions: frozenset[str] = frozenset()
    failure: str = ""
    """why it cannot create pods"""
    update_revision: str = ""
    """the template from which a StatefulSet may recreate a pod, even if it has not rolled it out"""
    by_revision: Mapping[str, int] = field(default_factory=dict, compare=False)
    """the replicas of each of its ReplicaSets"""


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
    tallies: dict[Workload, Tally] = field(default_factory=dict, compare=False, repr=False)
    """the cache of `tally`"""

    def tally(self, workload: Workload) -> Tally:
        """Summarize the workload's instances that are not being deleted."""
        if workload not in self.tallies:
            live = [instance for instance in self.instances.get(workload, ()) if not instance.terminating]
            self.tallies[workload] = Tally(
                live=live,
                unready=[one for one in live if not one.ready],
                crashed=[one for one in live if one.ready and one.crashed_at],
                uids=frozenset(one.uid for one in live),
                revisions=_revisions(live),
                newest=max((one.created for one in live), default=0),
            )
        return self.tallies[workload]

    def live(self, workload: Workload) -> Sequence[Replica]:
        """The workload's instances that are not being deleted."""
        return self.tally(workload).live

    def replicas_wanted(self, workload: Workload) -> int:
        """How many replicas the workload should have now. Without its owner, that is the number of its pods."""
        owner = self.owners.get(workload)
        return owner.replicas if owner else len(self.live(workload))

    def revisions(self, workload: Workload) -> frozenset[str]:
        """The templates that the workload's pods are made from."""
        owner = self.owners.get(workload)
        return self.tally(workload).revisions | (owner.revisions if owner else frozenset())


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineEntry:
    """A workload's health before the run."""

    replicas: int = 0
    """its number of Ready replicas, unless it is checked on each node"""
    nodes: frozenset[str] = frozenset()
    """otherwise, the nodes on which it was Ready"""
    revisions: frozenset[str] = frozenset()
    """the templates that the run answers for. Any other one is somebody else's release"""
    moved_after: float | None = None
    """pods created after this time may replace those that the run has evicted. None if it has evicted none"""
    unrelated: int = 0
    """how many of the replicas have failed where the run had touched nothing"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Baseline:
    """The workloads that were healthy before the run's first change."""

    served: Mapping[Workload, BaselineEntry]
    ignored: frozenset[str] = frozenset()
    """names of workloads and namespaces whose failure the operator has chosen to ignore"""

    @classmethod
    def of(cls, health: Health, now: float) -> Baseline:
        """The baseline of a cluster in this state. `now`: seconds since 1970."""
        served = {}
        for workload in health.instances:
            ready = [one for one in health.live(workload) if one.is_stable(now)]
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
            and health.revisions(workload) == health.tally(workload).revisions
        }
        return self.updated(finished)

    def updated(self, entries: Mapping[Workload, BaselineEntry]) -> Baseline:
        """The baseline with these entries. It is the same object if they change nothing."""
        changed = {workload: entry for workload, entry in entries.items() if self.served.get(workload) != entry}
        return replace(self, served={**self.served, **changed}) if changed else self


def _revisions(instances: Iterable[Replica]) -> frozenset[str]:
    return frozenset(instance.revision for instance in instances if instance.revision)
