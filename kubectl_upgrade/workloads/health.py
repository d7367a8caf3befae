"""The health of a cluster's workloads at one moment, and the baseline that later states are compared with.

A *revision* is the hash of a pod template. The run *answers for* a failure if that failure counts against it.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.run.excuse import Excuse

# kinds of workloads that are not the owner of a pod
STATIC_POD = "static pod"
API_SERVICE = "APIService"
CSI_DRIVER = "CSI driver"
DRA_DRIVER = "DRA driver"
DEVICE = "device"
CONDITION = "condition"
NODE = "Node"
POD = "Pod"
DAEMON_SET = "DaemonSet"
DEPLOYMENT = "Deployment"
STATEFUL_SET = "StatefulSet"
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

    @property
    def runs_pods(self) -> bool:
        """Whether it is a workload in the usual sense, unlike static pods, Nodes, drivers and APIServices."""
        return "/" in self.name and (self.kind == DAEMON_SET or not self.is_per_node)


ENDPOINT = Workload("control plane", "endpoint")
# from the API servers to the kubelets; `--ignore-workload` takes its name
KUBELET_CONNECTION = Workload("connection", "apiserver-to-kubelet")
# kubeadm updates their templates during the run, so the run answers for them on every node
ADD_ONS = frozenset({Workload(DEPLOYMENT, "kube-system/coredns"), Workload(DAEMON_SET, "kube-system/kube-proxy")})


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
    proof_seconds: int = 0
    """how long a container in a crash loop has to run before it counts as Ready"""
    terminates_at: float = 0
    """when its grace period ends, in seconds since 1970, if it is being deleted"""
    deleted_at: float = 0
    """when that period began"""
    created: float = 0
    """by the API server's clock, in seconds since 1970"""
    failed_at: float = 0
    """since when it has been failing, in seconds since 1970; 0 if it is Ready or does not say"""
    of_rollout: bool = False
    """it belongs to an Argo Rollout, which may send all traffic to one of its revisions"""
    serving: bool = False
    """its Ready condition is true, even if only between two crashes"""
    changed_at: float = 0
    """when that condition last changed, in seconds since 1970; 0 if it does not say"""
    was_ready: bool = False
    """it has lost that condition, as opposed to never having had it"""
    finishes: bool = False
    """it may run to completion"""
    restarts: int = 0
    """of all its containers"""
    exited_at: float = 0
    """when the last of those that have restarted exited, in seconds since 1970"""

    @property
    def ready_at(self) -> float:
        """Since when it has been Ready, in seconds since 1970; 0 if it is not, or does not say."""
        return self.changed_at if self.ready else 0

    @property
    def awaited(self) -> AwaitedPod:
        """The pod, for the error of a wait. It has a name only while it is not Ready."""
        return AwaitedPod(self.workload.namespace, self.pod, self.uid, self.node)


class Tally(NamedTuple):
    """A summary of a workload's pods that are not being deleted. Hundreds of nodes may ask for the same one."""

    live: Sequence[Replica]
    unready: Sequence[Replica]
    uids: frozenset[str]
    revisions: frozenset[str]
    ready_revisions: frozenset[str]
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
    rolled_out: bool = False
    """its controller has replaced all old pods, which it only does if the new ones become Ready"""
    generation: int = 0
    """of a StatefulSet or DaemonSet"""
    match_labels: frozenset[tuple[str, str]] = field(default=frozenset(), compare=False)
    """the labels that its selector requires of the pods of every revision"""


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
    cordoned_by_others: frozenset[str] = frozenset()
    in_process: frozenset[str] = frozenset()
    """nodes that have this run's label"""
    node_uids: frozenset[str] = frozenset()
    tallies: dict[Workload, Tally] = field(default_factory=dict, compare=False, repr=False)
    """the cache of `tally`"""

    def tally(self, workload: Workload) -> Tally:
        """Summarize the workload's instances that are not being deleted."""
        if workload not in self.tallies:
            live = [instance for instance in self.instances.get(workload, ()) if not instance.terminating]
            self.tallies[workload] = Tally(
                live=live,
                unready=[pod for pod in live if not pod.ready],
                uids=frozenset(pod.uid for pod in live),
                revisions=_revisions(live),
                ready_revisions=_revisions(pod for pod in live if pod.ready),
                newest=max((pod.created for pod in live), default=0),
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

    def revisions_to_protect(self, workload: Workload) -> frozenset[str]:
        """The templates that a run answers for if it finds the workload in this state.

        A ReplicaSet recreates a pod from the same template, so only those that work count. Other controllers may use
        their newest template, and a drain would then spread one that is broken.
        """
        if workload.kind == DEPLOYMENT:
            return self.tally(workload).ready_revisions
        owner = self.owners.get(workload)
        return self.tally(workload).revisions | ({owner.update_revision} if owner and owner.update_revision else set())


@dataclass(frozen=True, slots=True, kw_only=True)
class BaselineEntry:
    """A workload's best health since the run began. It has neither replicas nor nodes if it has not served."""

    replicas: int = 0
    """its number of Ready replicas, unless it is checked on each node"""
    nodes: frozenset[str] = frozenset()
    """otherwise, the nodes on which it was Ready"""
    everywhere: bool = False
    """those were all nodes on which it ran"""
    revisions: frozenset[str] = frozenset()
    """the templates that the run answers for. Any other one may be somebody else's release"""
    moved_after: float | None = None
    """pods created after this time may replace those that the run has evicted. None if it has evicted none"""
    unrelated: int = 0
    """how many of the replicas have failed for reasons that are unrelated to the run"""
    unrelated_pods: frozenset[str] = frozenset()
    """their uids. Such a pod passes its excuse on to its replacement, but loses it when it becomes Ready"""
    generation: int = 0
    """of a StatefulSet or DaemonSet before the run; 0 if it is unknown"""

    @classmethod
    def of(cls, workload: Workload, health: Health) -> BaselineEntry:
        """The entry of a workload in this state."""
        ready = [pod for pod in health.live(workload) if pod.ready]
        if workload.is_per_node:
            nodes, everywhere = frozenset(pod.node for pod in ready), len(ready) == len(health.live(workload))
            return cls(nodes=nodes, everywhere=everywhere, revisions=health.revisions_to_protect(workload))
        return cls(replicas=len(ready), revisions=health.revisions_to_protect(workload))

    @property
    def was_healthy(self) -> bool:
        return bool(self.replicas or self.nodes)

    def is_replacement(self, pod: Replica) -> bool:
        """Whether the pod may replace one that the run has evicted."""
        return self.moved_after is not None and pod.created > self.moved_after


@dataclass(frozen=True, slots=True, kw_only=True)
class Baseline:
    """The workloads before the run's first change, and what the run has learned about them since."""

    entries: Mapping[Workload, BaselineEntry]
    ignored: frozenset[str] = frozenset()
    """names of workloads and namespaces whose failure the operator has chosen to ignore"""
    taken_at: float = 0
    """in seconds since 1970"""
    settled_after: str = ""
    """`hop/stage` of the last change of the control plane that workers have followed"""
    settled_at: float = 0
    """that change may have caused any failure that began before this time"""
    failing: Mapping[Workload, frozenset[str]] = field(default_factory=dict)
    """workloads that the run has seen broken while it answered for them, and that have not recovered. Each has the
    templates that somebody else was already rolling out by then
    """
    excuses: frozenset[Excuse] = frozenset()
    """those that were used, and that a later comparison cannot find again"""
    cordoned: frozenset[str] = frozenset()
    """nodes that were cordoned before the run"""
    crash_looping: Mapping[Workload, int] = field(default_factory=dict)
    """how many replicas were in a crash loop before the run"""
    before: str = ""
    """the encoded snapshot for the run's result, which the health gate never reads. Empty if there is none"""

    @classmethod
    def of(cls, health: Health, now: float) -> Baseline:
        """The baseline of a cluster in this state. `now`: seconds since 1970."""
        served = {workload: BaselineEntry.of(workload, health) for workload in health.instances}
        loops = {
            workload: count
            for workload in served
            if not workload.is_per_node and (count := _crash_loops(health.tally(workload)))
        }
        return cls(entries=served, taken_at=now, crash_looping=loops)

    @property
    def healthy(self) -> list[Workload]:
        """The workloads that are compared."""
        return [workload for workload, served in self.entries.items() if served.was_healthy]

    def with_generations(self, owners: Mapping[Workload, Owner]) -> Baseline:
        """Remember the generations, which later tell an edit from a revision that only a new controller computes."""
        return self.updated(
            {workload: replace(self.entries[workload], generation=owners[workload].generation) for workload in owners}
        )

    def with_improvements(self, health: Health) -> Baseline:
        """Also guard what has begun to serve since: new workloads, more replicas, and new templates that work."""
        new = (workload for workload in health.instances if workload not in self.entries and _may_be_added(workload))
        entries = {**self.entries, **{workload: BaselineEntry() for workload in new if health.tally(workload).ready}}
        return self.updated({workload: self._improved(workload, entry, health) for workload, entry in entries.items()})

    def _improved(self, workload: Workload, served: BaselineEntry, health: Health) -> BaselineEntry:
        """The entry, extended by the revisions, nodes and replicas that work now. It never shrinks."""
        tally, entry = health.tally(workload), served
        if working := tally.revisions - served.revisions - _revisions(tally.unready):
            entry = replace(entry, revisions=served.revisions | working)
        if workload.is_per_node:
            new = {pod.node for pod in tally.live if pod.ready and pod.node not in served.nodes}
            new = {name for name in new if Workload(NODE, name) in self.entries}
            return replace(entry, nodes=served.nodes | new) if new else entry
        # the new revision of an Argo Rollout may get no traffic, so its pods do not make up for those of the old one
        added = sum(pod.of_rollout and pod.revision in working for pod in tally.live)
        replicas = max(
            served.replicas,
            tally.ready - self.possible_crash_loops(workload, tally),
            min(served.replicas + added, len(tally.live)),
        )
        return entry if replicas == served.replicas else replace(entry, replicas=replicas)

    def possible_crash_loops(self, workload: Workload, tally: Tally) -> int:
        """Count the Ready pods that may replace crash-looping ones: such a pod looks healthy until it has crashed."""
        if workload not in self.crash_looping:
            return 0
        new = sum(pod.ready and pod.created > self.taken_at for pod in tally.live)
        return min(new, self.crash_looping[workload])

    def with_new_nodes(self, health: Health) -> Baseline:
        """Expect each DaemonSet that worked on all its nodes to work on those that have joined since, too."""
        nodes = (node for node in health.instances if node.kind == NODE and node not in self.entries)
        new = {node.name for node in nodes if health.tally(node).ready}
        entries = {
            workload: replace(served, nodes=served.nodes | (new & {pod.node for pod in health.live(workload)}))
            for workload, served in self.entries.items()
            if new and workload.kind == DAEMON_SET and served.everywhere
        }
        return self.updated(entries)

    def updated(self, entries: Mapping[Workload, BaselineEntry]) -> Baseline:
        """The baseline with these entries. It is the same object if they change nothing."""
        changed = {workload: entry for workload, entry in entries.items() if self.entries.get(workload) != entry}
        return replace(self, entries={**self.entries, **changed}) if changed else self


def _crash_loops(tally: Tally) -> int:
    """Count the crash-looping pods, except those of a stuck rollout, which say nothing about the serving template."""
    working = {pod.revision for pod in tally.live if pod.ready}
    return sum(pod.crash_looping and (pod.revision in working or not working) for pod in tally.unready)


def _may_be_added(workload: Workload) -> bool:
    """Whether a workload that appears during the run is added to the baseline.

    Nodes that join, and what belongs to them, may also leave again. A pod without a controller may end.
    """
    return workload.kind == DAEMON_SET or not (workload.is_per_node or workload.kind == POD)


def _revisions(instances: Iterable[Replica]) -> frozenset[str]:
    return frozenset(instance.revision for instance in instances if instance.revision)
