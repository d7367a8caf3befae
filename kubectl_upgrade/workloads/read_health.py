"""Reads what a cluster serves, and returns it as a `Health` that the gates compare with the *baseline* before the run.

A `Workload` is anything that serves: the pods of one controller, but also a Node, a driver or an APIService. Each of
its instances is a `Replica`. Its `Owner` is its controller's desired state, and a *revision* is a pod template.
A list that RBAC forbids is None, and its kind is reported as `unread` instead of as unhealthy.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Collection, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import batched, chain
from math import inf
from operator import itemgetter
from typing import Any

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.pods.declared_times import probe_seconds, start_seconds
from kubectl_upgrade.facts.pods.read import UNFINISHED, PdbMatcher, read_pdbs
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.facts.shapes import NodeHealthShape, OwnerShape, ReplicaShape
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CONDITION,
    CSI_DRIVER,
    DAEMON_SET,
    DEPLOYMENT,
    DEVICE,
    DRA_DRIVER,
    ENDPOINT,
    NODE,
    POD,
    STATIC_POD,
    Baseline,
    BaselineEntry,
    Health,
    Owner,
    Replica,
    Workload,
)
from kubectl_upgrade.workloads.infrastructure import api_service, csi_drivers, dra_driver, node_health
from kubectl_upgrade.workloads.pod_selectors import PodSelectors
from kubectl_upgrade.workloads.readiness import Readiness
from kubectl_upgrade.workloads.regressions.node_record import NodeState, has_finished, replaces
from kubectl_upgrade.workloads.replicas import (
    OWNER_RESOURCES,
    combine_owners,
    instance,
    owner_of,
    reason_and_message,
    replica,
    server,
    with_deployment,
)
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.workloads.static_pods import StaticPodJudge
from kubectl_upgrade.world import Json, Machine, World

API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
# v1 is served from Kubernetes v1.34. Before that, a cluster may have enabled a beta version
_RESOURCE_SLICES = [f"/apis/resource.k8s.io/{version}/resourceslices" for version in ("v1", "v1beta2", "v1beta1")]
_PODS = "/api/v1/pods"
# Above this many namespaces, one list for the whole cluster is cheaper than a list for each. The workloads of a single
# node stay below it, because a node runs at most 110 pods by default.
_MOST_NAMESPACES = 120
_LISTS_AT_ONCE = 8
# the kinds of workload that do not consist of pods
_WITHOUT_PODS = frozenset({NODE, CONDITION, DEVICE, CSI_DRIVER, DRA_DRIVER, API_SERVICE, ENDPOINT.kind})
# resource → what the health gate has to skip if RBAC forbids listing that resource
_NEEDED_FOR = {
    "pods": "pods",
    "apiservices": "APIServices",
    "csinodes": "CSI drivers",
    "resourceslices": "DRA drivers",
    "deployments": "the rollouts of Deployments",
    **{resource: f"pods that {resource} fail to create" for resource in OWNER_RESOURCES.values()},
}


@dataclass(slots=True, kw_only=True)
class HealthReader:
    """Reads the health of one cluster. Skips resources that RBAC does not let us list, and raises other errors."""

    world: World
    short_run_id: str
    control_planes: Sequence[Machine]
    notify: Callable[[str], None]
    """prints a line, unless it was printed before"""
    machines: Mapping[str, Machine] = field(default_factory=dict)
    """by name, the nodes that may be asked over ssh why a static pod has no mirror pod"""
    static_pods: StaticPodJudge = field(init=False)
    pdbs: SharedList[Maybe[tuple[PdbMatcher, ...]]] = field(init=False)
    """all PodDisruptionBudgets"""
    readiness: Readiness | None = None
    """receives every list of pods, to measure the downtime of workloads"""
    _selectors: PodSelectors = field(default_factory=PodSelectors)

    def __post_init__(self) -> None:
        self.pdbs = SharedList(self.world.clock, lambda: read_pdbs(self.world.cluster), every_seconds=0)
        self.static_pods = StaticPodJudge(self.world, self.control_planes, self.machines, self.notify)

    async def cluster(self, baseline: Baseline | None = None) -> Health:
        """Read the whole cluster, and the owners of those workloads that have fewer pods than in the baseline."""
        has_dra = baseline is None or any(workload.kind == DRA_DRIVER for workload in baseline.entries)
        requested_at = self.world.clock.now().timestamp()
        nodes, pods, csi, dra, services, endpoint = await _all(
            self.world.cluster.list_mapped("/api/v1/nodes", node_health, shape=NodeHealthShape),
            self._pods(_PODS),
            self._list(CSI_NODES, csi_drivers),
            self.dra_drivers() if has_dra else _nothing(),
            self._list(API_SERVICES, api_service),
            self._endpoint(),
        )
        lists = {POD: pods, CSI_DRIVER: csi, DRA_DRIVER: dra, API_SERVICE: services}
        unread = {kind for kind, items in lists.items() if items is None}
        if pods is None and baseline is not None:
            unread |= {workload.kind for workload in baseline.entries} - _WITHOUT_PODS
        of_nodes = chain.from_iterable(node.instances for node in nodes)
        instances = chain(of_nodes, *(csi or ()), pods or (), dra or (), services or (), endpoint)
        run_id = self.short_run_id
        health = Health(
            instances=_grouped(instances if pods is None else await self.static_pods.corrected(instances)),
            node_uids=frozenset(node.uid for node in nodes),
            unread=frozenset(unread),
            cordoned=frozenset(node.name for node in nodes if node.cordoned_by == run_id),
            cordoned_by_others=frozenset(node.name for node in nodes if node.cordoned and node.cordoned_by != run_id),
            in_process=frozenset(node.name for node in nodes if node.labelled_by == run_id),
        )
        self._selectors.note_namespaces(health)
        if baseline:
            health = await self.with_owners(health, baseline.entries, {node.name for node in nodes})
        if self.readiness and pods is not None:
            await self.readiness.see_workloads(health, requested_at, is_cluster=True)
        return health

    async def node(self, name: str, drivers_of: Container[str] = (CSI_DRIVER, DRA_DRIVER)) -> NodeState | None:
        """What runs on one node, and what it offers to pods. None if the Node was deleted.

        `drivers_of`: the kinds of drivers to read.
        """
        requested_at = self.world.clock.now().timestamp()
        wants_csi, wants_dra = CSI_DRIVER in drivers_of, DRA_DRIVER in drivers_of
        try:
            node, pods, csi, dra = await _all(
                self.world.cluster.get(f"/api/v1/nodes/{name}"),
                self._list(_PODS, lambda pod: pod, fields=f"spec.nodeName={name}"),
                self._list(CSI_NODES, csi_drivers, fields=f"metadata.name={name}") if wants_csi else _nothing(),
                self.dra_drivers(f"spec.nodeName={name}") if wants_dra else _nothing(),
            )
        except NotFoundError:
            return None
        now = self.world.clock.now().timestamp()
        running = (replica(pod, now) for pod in pods or () if not has_finished(pod))
        lists = {CSI_DRIVER: csi, DRA_DRIVER: dra, DAEMON_SET: pods, STATIC_POD: pods}
        instances = chain(node_health(node).instances, *(csi or ()), dra or (), filter(None, running))
        health = Health(
            instances=_grouped(instances if pods is None else await self.static_pods.corrected(instances)),
            unread=frozenset(kind for kind, items in lists.items() if items is None),
        )
        if self.readiness:
            await self.readiness.see_pods(chain.from_iterable(health.instances.values()), requested_at)
        return NodeState(name=name, node=node, pods=pods or (), health=health)

    async def note_drain(self, pods: Iterable[Json]) -> None:
        """Pass on the pods that a drain has just listed, so that their downtime is measured."""
        if self.readiness:
            await self.readiness.see_drain([*filter(None, map(server, pods))])

    async def note_eviction(self, pod: Json) -> None:
        """The same for a pod that it has just evicted, which may be gone before its next list."""
        if self.readiness and (evicted := server(pod)):
            await self.readiness.see_drain([evicted._replace(terminating=True, deleted_at=inf)])

    async def look_for_outages(self, baseline: Baseline) -> bool:
        """List all pods, only to measure downtime. False if RBAC forbids it."""
        requested_at = self.world.clock.now().timestamp()
        pods = await self._pods(_PODS)
        if self.readiness and pods is not None:
            health = await self.with_owners(Health(instances=_grouped(pods)), baseline.entries)
            await self.readiness.see_workloads(health, requested_at, is_cluster=True)
        return pods is not None

    async def pods_of(self, workloads: Collection[Workload]) -> Health | None:
        """List the pods of these workloads, possibly with those of others. None if RBAC forbids it."""
        requested_at = self.world.clock.now().timestamp()
        by_namespace: defaultdict[str, list[Workload]] = defaultdict(list)
        for workload in sorted(workloads):
            by_namespace[workload.namespace].append(workload)
        if len(by_namespace) > _MOST_NAMESPACES:
            lists = [await self._pods(_PODS)]
        else:
            # Reading an owner also stores its label selector. Mark the unreadable ones, so they are not read again.
            unknown = self._selectors.unknown(workloads)
            unreadable = set(unknown) - (await self.owners(unknown)).keys()
            self._selectors.note_owners(dict.fromkeys(unreadable, Owner(replicas=0)))
            lists = await _in_batches([partial(self._pods_in, *group) for group in by_namespace.items()])
        if None in lists:
            return None
        pods = _grouped(chain.from_iterable(filter(None, lists)))
        health = Health(instances={**dict.fromkeys(workloads, ()), **pods})
        if self.readiness:
            await self.readiness.see_workloads(health, requested_at)
        return health

    async def _pods_in(self, namespace: str, workloads: Collection[Workload]) -> Sequence[Replica] | None:
        """List the workloads' pods by their label selectors, or else all pods of the namespace."""
        path = f"/api/v1/namespaces/{namespace}/pods"
        selected: list[Replica] = []
        for labels, covered in self._selectors.covering(namespace, workloads).items():
            selected += [pod for pod in await self._pods(path, labels) or () if pod.workload in covered]
        # a selector is immutable, but a workload without pods may have been recreated with another one
        if {pod.workload for pod in selected if not pod.terminating} == set(workloads):
            return selected
        return await self._pods(path)

    async def pod(self, unready: Replica) -> Replica | None:
        """The current state of a pod that was not Ready; None if it is gone. The API server reads a single key."""
        path, now = f"/api/v1/namespaces/{unready.workload.namespace}/pods", self.world.clock.now().timestamp()
        fields = f"metadata.name={unready.pod},{UNFINISHED}"
        same_name = await self._list(path, partial(replica, now=now), shape=ReplicaShape, fields=fields)
        return next((pod for pod in same_name or () if pod.uid == unready.uid), None)

    async def with_owners(
        self,
        health: Health,
        served: Mapping[Workload, BaselineEntry],
        nodes: Iterable[str] = (),
        read_owners: Callable[[Collection[Workload]], Awaitable[dict[Workload, Owner]]] | None = None,
    ) -> Health:
        """Add the owners of the workloads that have fewer pods than in `served`, their entries in the baseline.

        Only the owner tells a scale-down or a rollout from pods that were lost. `nodes` are the nodes that exist.
        """
        existing = frozenset(nodes)
        readable_kinds = OWNER_RESOURCES.keys() - health.unread
        readable = (workload for workload in served if workload.kind in readable_kinds)
        lacking = [workload for workload in readable if _lacks_pods(health, workload, served[workload], existing)]
        owners = await (read_owners or self.owners)(lacking)
        for workload in lacking:
            tally = health.tally(workload)
            # An Argo Rollout may take its template from a Deployment of the same name, which has no replicas.
            if workload.kind != DEPLOYMENT or any(pod.of_rollout for pod in tally.live):
                continue
            # Without the permission to list ReplicaSets, infer them from the pods.
            counts = Counter(pod.revision for pod in tally.live)
            inferred = Owner(replicas=counts.total(), revisions=tally.revisions, by_revision=counts)
            owner = owners.get(workload) or inferred
            # During a rollout, only the Deployment itself says how many replicas it wants.
            if _is_rolling_out(owner.revisions, served[workload]):
                path = f"/apis/apps/v1/namespaces/{workload.namespace}/deployments"
                fields = f"metadata.name={workload.name.partition('/')[2]}"
                if matches := await self._list(path, partial(with_deployment, owner), shape=OwnerShape, fields=fields):
                    owners[workload] = matches[0]
        # A namespace that is being deleted loses its pods first, and their controllers later.
        empty = [workload for workload, owner in owners.items() if owner.replicas and not health.live(workload)]
        deleted = await self.deleted_namespaces(empty)
        owners |= {workload: Owner(replicas=0) for workload in empty if workload.namespace in deleted}
        return replace(health, owners=owners)

    async def is_replaced(self, pod: Json) -> bool:
        """Whether the pod's owner has a newer pod that is Ready or has succeeded."""
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods"
        return bool(await self._list(path, lambda other: replaces(other, pod) or None, shape=ReplicaShape))

    async def unfinished_pods(self, namespace: str) -> Health | None:
        """The pods of one namespace, whatever their restart policy; None if RBAC does not let us list them.

        A running pod counts as Ready, because a CI pod loses that condition as soon as its first container is done.
        """
        now = self.world.clock.now().timestamp()

        def keep(pod: Json) -> Replica | None:
            parsed = instance(pod, now)
            is_running = pod.get("status", {}).get("phase") == "Running"
            return parsed._replace(ready=is_running and not parsed.crash_looping) if parsed else None

        pods = await self._list(f"/api/v1/namespaces/{namespace}/pods", keep, shape=ReplicaShape, fields=UNFINISHED)
        if pods is None:
            return None
        if self.readiness:
            await self.readiness.see_pods((pod for pod in pods if pod.finishes), now)
        return Health(instances=_grouped(pods))

    async def start_seconds(self, workload: Workload, pod: str) -> int:
        """How long the pod may take to start, according to its probes and its controller."""
        namespace, _, name = workload.name.partition("/")
        pods = await self._list(f"/api/v1/namespaces/{namespace}/pods", probe_seconds, fields=f"metadata.name={pod}")
        resource = {**OWNER_RESOURCES, DEPLOYMENT: "deployments"}.get(workload.kind)
        path = f"/apis/apps/v1/namespaces/{namespace}/{resource}"
        specs = await self._list(path, itemgetter("spec"), fields=f"metadata.name={name}") if resource else None
        return start_seconds(max(pods or (0,)), specs[0] if specs else {})

    async def owners(self, workloads: Collection[Workload]) -> dict[Workload, Owner]:
        """Read the desired state of these workloads. Custom kinds, and those that RBAC forbids, are omitted."""
        owners: dict[Workload, Owner] = {}
        for resource in dict.fromkeys(OWNER_RESOURCES.values()):
            of_resource = [workload for workload in workloads if OWNER_RESOURCES.get(workload.kind) == resource]
            namespaces = sorted({workload.namespace for workload in of_resource})
            paths = [f"/apis/apps/v1/namespaces/{namespace}/{resource}" for namespace in namespaces]
            if len(paths) > _MOST_NAMESPACES:
                paths = [f"/apis/apps/v1/{resource}"]
            read = partial(self._list, keep=partial(owner_of, resource), shape=OwnerShape)
            lists = await _in_batches([partial(read, path) for path in paths])
            if None in lists:
                continue
            # A Deployment has one part for each of its ReplicaSets, and a deleted workload has none.
            parts: dict[Workload, list[Owner]] = {workload: [] for workload in of_resource}
            for workload, part in chain.from_iterable(lists):
                parts.setdefault(workload, []).append(part)
            owners |= {workload: combine_owners(its_parts) for workload, its_parts in parts.items()}
        self._selectors.note_owners(owners)
        return {workload: owners[workload] for workload in workloads if workload in owners}

    async def _pods(self, path: str, labels: str = "") -> tuple[Replica, ...] | None:
        """List pods as replicas; None if RBAC forbids it. Those that may run to completion only go to `readiness`."""
        now = self.world.clock.now().timestamp()
        pods = await self._list(path, partial(server, now=now), shape=ReplicaShape, labels=labels, fields=UNFINISHED)
        if pods is None:
            return None
        if self.readiness:
            await self.readiness.see_pods((pod for pod in pods if pod.finishes), now)
        return tuple(pod for pod in pods if not pod.finishes)

    async def deleted_namespaces(self, workloads: Iterable[Workload]) -> set[str]:
        """Those namespaces of these workloads that are being deleted."""
        deleted = set()
        for name in sorted({workload.namespace for workload in workloads if workload.has_valid_namespace}):
            namespace = await if_there(self.world.cluster.get(f"/api/v1/namespaces/{name}"), "get namespaces")
            if isinstance(namespace, dict) and namespace["metadata"].get("deletionTimestamp"):
                deleted.add(name)
        return deleted

    async def dra_drivers(self, fields: str = "") -> tuple[Replica, ...] | None:
        """The drivers that publish devices of a node; None if RBAC does not let us list them."""
        for path in _RESOURCE_SLICES:
            with suppress(NotFoundError):
                return await self._list(path, dra_driver, fields=fields)
        return ()

    async def _list[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...] | None:
        """List objects and convert each with `keep`, which drops one by returning None. None if RBAC forbids it."""
        try:
            return await self.world.cluster.list_mapped(path, keep, shape=shape, labels=labels, fields=fields)
        except ApiError as error:
            if not error.is_forbidden:
                raise
            resource = path.rpartition("/")[2]
            self.notify(
                f"the health gate skips {_NEEDED_FOR[resource]}: you lack the permission to list {resource}; `kubectl "
                "upgrade-cp rbac` prints the required role"
            )
            return None

    async def _endpoint(self) -> list[Replica]:
        """Probe the control plane endpoint from the nodes, because our kubeconfig may name another address."""
        hosts = await probe_hosts(self.world.nodes, self.control_planes, ("endpoint",))
        replicas = []
        for name, host in hosts.items():
            if isinstance(host, HostFacts) and isinstance(host.endpoint, EndpointSeen):
                reason = reason_and_message({"reason": host.endpoint.endpoint, "message": host.endpoint.said})
                replicas.append(Replica(ENDPOINT, name, host.endpoint.ready, reason))
        return replicas


def _lacks_pods(health: Health, workload: Workload, before: BaselineEntry, existing_nodes: frozenset[str]) -> bool:
    """Whether pods are missing since the baseline, or are unready during a rollout."""
    tally = health.tally(workload)
    if before.nodes:  # a DaemonSet
        nodes_without_pod = (before.nodes & existing_nodes) - {pod.node for pod in tally.live}
        unready_revisions = {pod.revision for pod in tally.unready if pod.revision}
        return bool(nodes_without_pod or unready_revisions - before.revisions)
    if _is_rolling_out(tally.revisions, before):
        return tally.ready < before.replicas
    return len(tally.live) < before.replicas


def _is_rolling_out(revisions: frozenset[str], before: BaselineEntry) -> bool:
    """Whether a workload has several revisions at once, or one that the baseline does not know."""
    return len(revisions) > 1 or not revisions <= before.revisions


async def _all(*requests: Awaitable[Any]) -> list[Any]:
    """The answers to all requests. After a failure the others are finished first, so that none outlives the caller."""
    answers = await asyncio.gather(*requests, return_exceptions=True)
    for answer in answers:
        if isinstance(answer, BaseException):
            raise answer
    return answers


async def _in_batches(requests: Sequence[Callable[[], Awaitable[Any]]]) -> list[Any]:
    answers = []
    for batch in batched(requests, _LISTS_AT_ONCE, strict=False):
        answers += await _all(*(send() for send in batch))
    return answers


async def _nothing() -> tuple[()]:
    """Takes the place of a request that is not needed."""
    return ()


def _grouped(instances: Iterable[Replica]) -> Mapping[Workload, Sequence[Replica]]:
    by_workload: defaultdict[Workload, list[Replica]] = defaultdict(list)
    for member in instances:
        by_workload[member.workload].append(member)
    return dict(by_workload)
