"""Takes a snapshot of a cluster. What RBAC does not let us list is noted in the snapshot, and is no error."""

import re
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from math import inf
from typing import Any, NamedTuple

from kubectl_upgrade.facts.raw_objects import condition_of
from kubectl_upgrade.facts.shapes import JobShape, NodeHealthShape, OwnerShape, SnapshotPodShape
from kubectl_upgrade.model.cluster.workloads import JOB
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CONDITION,
    CSI_DRIVER,
    DAEMON_SET,
    DEPLOYMENT,
    DEVICE,
    DRA_DRIVER,
    NODE,
    POD,
    STATEFUL_SET,
    STATIC_POD,
    Replica,
    Workload,
)
from kubectl_upgrade.workloads.infrastructure import api_service, csi_drivers, node_health
from kubectl_upgrade.workloads.read_health import API_SERVICES, CSI_NODES, HealthReader
from kubectl_upgrade.workloads.regressions.node_record import allocatable_of, blocking_taints
from kubectl_upgrade.workloads.regressions.other_owners import OtherOwners, stated_replicas
from kubectl_upgrade.workloads.replicas import (
    OWNER_RESOURCES,
    created_at,
    owner_of,
    transition_time,
)
from kubectl_upgrade.workloads.snapshots.jobs import CRON_JOB, Job, cron_job_states, failures, not_started, read_job
from kubectl_upgrade.workloads.snapshots.pods import Pod, checksum, count_starting, read_pod
from kubectl_upgrade.workloads.snapshots.snapshot import (
    PODS,
    REPEATED,
    STABLE_SECONDS,
    Placement,
    Restarted,
    Snapshot,
    State,
    Subject,
)
from kubectl_upgrade.world import Json

# how long a new Node and its DaemonSet pods may take to become Ready
_JOIN_SECONDS = 300
# after a boot, containers may crash until the node's network works
_BOOT_SECONDS = 120
# a client may exit this long before or after an API server or etcd is started again
_OUTAGE_SECONDS = 120
_API_PODS = frozenset(Workload(STATIC_POD, f"kube-system/{name}") for name in ("kube-apiserver", "etcd"))
# schedulers that overcommit nodes publish the unused capacity as extended resources
_FOLLOWS_LOAD = re.compile(r"/.*(cpu|memory|storage|bandwidth)")
# these taints repeat a Node's conditions, which are compared themselves
_CONDITION_TAINTS = "node.kubernetes.io/"


class _Node(NamedTuple):
    name: str
    boot: str
    created: float
    ready_since: float
    instances: tuple[Replica, ...]
    taints: tuple[str, ...]
    devices: dict[str, float]


async def read_snapshot(health: HealthReader, before: Snapshot | None = None) -> Snapshot:
    """The cluster's state now. Operators that have fewer pods than `before` are asked how many they want."""
    return await _Reader(health, health.world.clock.now().timestamp()).read(before or Snapshot())


@dataclass(slots=True)
class _Reader:
    """Reads one snapshot. Its methods fill in `states`, `placements` and `unread` for the result."""

    health: HealthReader
    now: float
    states: dict[Subject, State] = field(default_factory=dict)
    placements: dict[Subject, Placement] = field(default_factory=dict)
    unread: dict[str, str] = field(default_factory=dict)

    async def read(self, before: Snapshot) -> Snapshot:
        nodes = await self.health.world.cluster.list_mapped("/api/v1/nodes", _node, shape=NodeHealthShape)
        pods = await self._list("/api/v1/pods", partial(read_pod, self.now), SnapshotPodShape, PODS)
        jobs = await self._list("/apis/batch/v1/jobs", read_job, JobShape, JOB, CRON_JOB)
        serving = [pod for pod in pods if not (pod.completes or pod.has_finished)]
        joining = {node.name for node in nodes if self.now - node.created < _JOIN_SECONDS} - before.boots.keys()
        if not before.boots:
            joining = set()

        await self._count_pods([pod for pod in serving if not pod.replica.workload.is_per_node], before)
        await self._count_daemon_sets(serving, joining)
        await self._forget_deleted_namespaces()
        ready = {subject: state.ready for subject, state in self.states.items() if state.ready}
        services = await self._list(API_SERVICES, api_service, dict, API_SERVICE)
        own = [instance for node in nodes if node.name not in joining for instance in node.instances]
        for instance in (*services, *(instance for instance in own if instance.workload.kind == NODE)):
            self.states[instance.workload] = State(wanted=1, ready=int(instance.ready), reason=instance.reason)
        self.states |= cron_job_states(jobs)
        failed = list(failures(pods, jobs, before.taken or inf, self.now))
        stuck, slow = not_started(pods, jobs, self.now)
        once = {checksum(pod.replica.uid): pod for pod in pods if pod.runs_once and not pod.replica.terminating}
        machines = (pod.replica for pod in once.values() if pod.replica.workload.kind not in {JOB, POD})
        ready |= Counter(replica.workload for replica in machines if replica.ready)

        static = [pod.replica for pod in serving if pod.replica.workload.kind == STATIC_POD]
        if PODS not in self.unread:
            for subject, names in before.present.items():
                self.health.static_pods.expect(Workload(*subject), names)
            own = await self.health.static_pods.corrected([*own, *static])
        on_nodes = [instance for instance in (*own, *await self._drivers()) if instance.workload.kind != NODE]
        return Snapshot(
            taken=self.now,
            states=self.states,
            ready=ready,
            boots={node.name: node.boot for node in nodes if node.name not in joining},
            present=_nodes_of(
                instance for instance in on_nodes if instance.ready and instance.workload.kind != CONDITION
            ),
            faulty=_nodes_of(instance for instance in on_nodes if not instance.ready),
            restarts={container.key: container.restarts for pod in pods for container in pod.exits},
            restarted=_restarted(pods, jobs, nodes, before),
            failures=_grouped((failure.workload, failure.checksum) for failure in failed),
            outcomes={failure.checksum: failure.outcome for failure in failed},
            evictions=_evictions(pods, self.now),
            stuck=stuck,
            slow=slow,
            ready_once=frozenset(key for key, pod in once.items() if pod.replica.ready),
            unready_once={key: (pod.replica.workload, pod.name) for key, pod in once.items() if not pod.replica.ready},
            placements=self.placements,
            devices=_devices(nodes),
            untainted=frozenset(node.name for node in nodes if not node.taints),
            taints=_grouped((key, node.name) for node in nodes for key in node.taints),
            unread=self.unread,
        )

    async def _count_pods(self, pods: Sequence[Pod], before: Snapshot) -> None:
        """Record the state of all workloads whose replicas may run on any node."""
        live = _by_workload(pods)
        versions = {pod.replica.workload: pod.api_version for pod in pods}
        wanted = await self._wanted_replicas()
        for workload in wanted.keys() | live.keys():
            if workload.kind in OWNER_RESOURCES:
                self.states[workload] = self._state(wanted[workload], live[workload])
            else:
                state = self._state(len(live[workload]), live[workload])
                self.states[workload] = state._replace(api_version=versions[workload])
            if workload.kind == POD:
                self.placements[workload] = Placement(0, frozenset(pod.replica.node for pod in live[workload]))
        owners = OtherOwners(self.health.world.cluster)
        for subject, earlier in before.states.items():
            if earlier.api_version and self.states.get(subject, State()).wanted < earlier.wanted:
                await self._ask_operator(owners, Workload(*subject), earlier.api_version)

    async def _wanted_replicas(self) -> Counter[Workload]:
        """How many replicas each Deployment, ReplicaSet and StatefulSet wants.

        An Argo Rollout wants what its ReplicaSets do. A Deployment of the same name only holds its template.
        """
        wanted: Counter[Workload] = Counter()
        rollouts = set()
        for resource, *kinds in (("replicasets", "ReplicaSet", DEPLOYMENT), ("statefulsets", STATEFUL_SET)):
            path = f"/apis/apps/v1/{resource}"
            for workload, replicas, of_rollout in await self._list(path, partial(_owner, resource), OwnerShape, *kinds):
                wanted[workload] += replicas
                if of_rollout:
                    rollouts.add(workload)
        for workload, replicas in await self._list("/apis/apps/v1/deployments", _deployment, OwnerShape, DEPLOYMENT):
            if workload not in rollouts:
                wanted[workload] = replicas
        return wanted

    async def _ask_operator(self, owners: OtherOwners, workload: Workload, api_version: str) -> None:
        """Record how many pods the workload's custom resource wants, or note in `unread` that this is not known."""
        owner = await owners.get(workload, api_version)
        if owner is None:
            return
        if isinstance(owner, Unknown) or (replicas := stated_replicas(owner)) is None:
            self.unread[str(workload)] = "it has fewer pods, and only its operator knows how many it needs"
        else:
            self.states[workload] = self.states.get(workload, State())._replace(wanted=replicas)

    async def _count_daemon_sets(self, pods: Iterable[Pod], joining: set[str]) -> None:
        """Record the state of each DaemonSet, without the pods that are still starting on `joining` nodes."""
        live = _by_workload(pod for pod in pods if pod.replica.workload.kind == DAEMON_SET)
        daemon_sets = await self._list("/apis/apps/v1/daemonsets", _daemon_set, OwnerShape, DAEMON_SET)
        for workload, desired, revision in daemon_sets:
            own = live[workload]
            due = [
                pod for pod in own if pod.replica.node not in joining or pod.replica.ready or pod.replica.crash_looping
            ]
            self.states[workload] = self._state(desired - (len(own) - len(due)), due)
            self.placements[workload] = Placement(revision, frozenset(pod.replica.node for pod in own))

    async def _forget_deleted_namespaces(self) -> None:
        """Drop the workloads that have no Ready pod because their namespace is being deleted.

        A namespace that is being deleted loses its pods first, and their controllers later.
        """
        empty = [Workload(*subject) for subject, state in self.states.items() if state.wanted and not state.ready]
        deleted = await self.health.deleted_namespaces(empty)
        for workload in empty:
            if workload.namespace in deleted:
                del self.states[workload]

    def _state(self, wanted: int, live: Sequence[Pod]) -> State:
        unready = [pod.replica for pod in live if not pod.replica.ready]
        return State(
            wanted=wanted,
            ready=len(live) - len(unready),
            restarting=sum(map(self._keeps_restarting, live)),
            reason=min((pod.reason for pod in unready), default=""),
            starting=count_starting(live, self.now) if unready else 0,
            unready_on=tuple(pod.node for pod in unready),
        )

    def _keeps_restarting(self, pod: Pod) -> bool:
        is_recent = self.now - pod.replica.crashed_at < STABLE_SECONDS
        return (
            pod.is_crashing
            or is_recent
            or any(container.last_at and container.may_recur(container.restarts) for container in pod.exits)
        )

    async def _drivers(self) -> list[Replica]:
        csi = await self._list(CSI_NODES, csi_drivers, dict, CSI_DRIVER)
        dra = await self.health.dra_drivers()
        if dra is None:
            self.unread[DRA_DRIVER] = "you may not list resourceslices"
        return [*chain.from_iterable(csi), *(dra or ())]

    async def _list[T](
        self, path: str, keep: Callable[[Json], T | None], shape: type[Any], *parts: str
    ) -> tuple[T, ...]:
        """List objects. If RBAC forbids it, return none, and note in `unread` that the snapshot lacks these `parts`."""
        try:
            return await self.health.world.cluster.list_mapped(path, keep, shape=shape)
        except ApiError as error:
            if not error.is_forbidden:
                raise
            self.unread |= dict.fromkeys(parts, f"you may not list {path.rpartition('/')[2]}")
            return ()


def _restarted(pods: Sequence[Pod], jobs: Iterable[Job], nodes: Iterable[_Node], before: Snapshot) -> list[Restarted]:
    """The pods with restarted containers, except static pods that only exited along with etcd or an API server."""
    cron_jobs = {job.job: job.workload for job in jobs}
    booted = {node.name: node.ready_since + _BOOT_SECONDS for node in nodes}
    outages = list(_api_starts(pods, before))
    restarted_pods = []
    for pod in pods:
        replica = pod.replica
        if not pod.exits or replica.terminating or pod.has_finished:
            continue
        last_exit = max(container.last_at for container in pod.exits)
        # Static pods exit each time that etcd or an API server restarts. They count once they have exited twice since.
        previous_exit = max(container.last_at - (container.ran_seconds or 0) for container in pod.exits)
        is_expected = previous_exit < max([replica.created, *outages]) + _OUTAGE_SECONDS
        if replica.workload.kind == STATIC_POD and is_expected and not replica.crash_looping:
            continue
        restarted = Restarted(
            subject=cron_jobs.get(replica.workload, replica.workload),
            node=replica.node,
            containers=pod.exits,
            only_at_boot=replica.ready and 0 < replica.crashed_at < booted.get(replica.node, 0),
            with_control_plane=any(abs(last_exit - at) < _OUTAGE_SECONDS for at in outages),
            crash_looping=pod.is_crashing,
        )
        restarted_pods.append(restarted)
    return restarted_pods


def _api_starts(pods: Iterable[Pod], before: Snapshot) -> Iterator[float]:
    """When API servers and etcd members were last replaced or restarted, unless they keep exiting themselves."""
    for pod in pods:
        if pod.replica.workload in _API_PODS:
            yield pod.replica.created
            for container in pod.exits:
                if container.last_at and container.restarts - before.restarts.get(container.key, 0) < REPEATED:
                    yield container.last_at


def _evictions(pods: Sequence[Pod], now: float) -> dict[Subject, list[float]]:
    """Workload → when kubelets evicted its pods, oldest first.

    If a pod does not say when it was evicted, the creation of the workload's next pod does.
    """
    affected = {pod.replica.workload for pod in pods if pod.was_evicted}
    times: dict[Subject, list[float]] = {}
    for workload, own in _by_workload(pod for pod in pods if pod.replica.workload in affected).items():
        created = sorted(pod.replica.created for pod in own)
        following = [*created, now]
        evicted = (pod for pod in own if pod.was_evicted and not pod.completes)
        times[workload] = sorted(pod.ended or following[bisect_right(created, pod.replica.created)] for pod in evicted)
    return times


def _devices(nodes: Iterable[_Node]) -> dict[str, dict[str, float]]:
    amounts: dict[str, dict[str, float]] = {}
    for node in nodes:
        for device, amount in node.devices.items():
            amounts.setdefault(device, {})[node.name] = amount
    return amounts


def _node(raw: Json) -> _Node:
    status = raw.get("status", {})
    instances = node_health(raw).instances
    devices = {instance.workload.name for instance in instances if instance.workload.kind == DEVICE}
    amounts = allocatable_of(raw).items()
    return _Node(
        name=raw["metadata"]["name"],
        boot=status.get("nodeInfo", {}).get("bootID", "")[:4],
        created=created_at(raw),
        ready_since=transition_time(condition_of(raw, "Ready")),
        instances=instances,
        taints=tuple(taint["key"] for taint in blocking_taints(raw) if not taint["key"].startswith(_CONDITION_TAINTS)),
        devices={name: amount for name, amount in amounts if name in devices and not _FOLLOWS_LOAD.search(name)},
    )


def _owner(resource: str, raw: Json) -> tuple[Workload, int, bool] | None:
    """The workload, its replicas, and whether it is an Argo Rollout. None for an old ReplicaSet."""
    workload, owner = owner_of(resource, raw)
    of_rollout = "rollouts-pod-template-hash" in (raw["metadata"].get("labels") or {})
    return (workload, owner.replicas, of_rollout) if owner.replicas else None


def _deployment(raw: Json) -> tuple[Workload, int]:
    metadata = raw["metadata"]
    replicas = 0 if metadata.get("deletionTimestamp") else raw["spec"].get("replicas", 1)
    return Workload(DEPLOYMENT, f"{metadata['namespace']}/{metadata['name']}"), replicas


def _daemon_set(raw: Json) -> tuple[Workload, int, int] | None:
    """The workload, how many pods it wants, and the `revision` of its placement."""
    metadata = raw["metadata"]
    if metadata.get("deletionTimestamp"):
        return None
    revision = checksum(f"{metadata['uid']}/{metadata.get('generation')}")
    return owner_of("daemonsets", raw)[0], raw.get("status", {}).get("desiredNumberScheduled", 0), revision


def _by_workload(pods: Iterable[Pod]) -> defaultdict[Workload, list[Pod]]:
    """Group the pods by workload, without those that are being deleted."""
    by_workload = defaultdict(list)
    for pod in pods:
        if not pod.replica.terminating:
            by_workload[pod.replica.workload].append(pod)
    return by_workload


def _nodes_of(instances: Iterable[Replica]) -> dict[Subject, frozenset[str]]:
    return _grouped((instance.workload, instance.node) for instance in instances if not instance.terminating)


def _grouped[K, T](pairs: Iterable[tuple[K, T]]) -> dict[K, frozenset[T]]:
    groups = defaultdict(set)
    for key, value in pairs:
        groups[key].add(value)
    return {key: frozenset(values) for key, values in groups.items()}
