"""Reads what a cluster serves: pods, Nodes and their devices, CSI drivers, APIServices and the endpoint."""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Collection, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import chain
from operator import itemgetter
from typing import Any, TypeVar

from kubectl_upgrade.facts.declared_times import probe_seconds, start_seconds
from kubectl_upgrade.facts.forbidden import FORBIDDEN, if_there
from kubectl_upgrade.facts.pods import UNFINISHED, PdbMatcher, read_pdbs
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.facts.shapes import NodeHealthShape, OwnerShape, ReplicaShape
from kubectl_upgrade.model.endpoint import EndpointSeen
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
from kubectl_upgrade.workloads.node_record import NodeState, has_finished, replaces
from kubectl_upgrade.workloads.pod_selectors import PodSelectors
from kubectl_upgrade.workloads.readiness import Readiness
from kubectl_upgrade.workloads.replicas import (
    OWNER_RESOURCES,
    combine_owners,
    instance,
    owner_of,
    reason_and_message,
    replica,
    with_deployment,
)
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.workloads.static_pods import StaticPodJudge
from kubectl_upgrade.world import Json, Machine, World

T = TypeVar("T")
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
# v1 is served from Kubernetes v1.34. Before that, a cluster may have enabled a beta version
_RESOURCE_SLICES = [f"/apis/resource.k8s.io/{version}/resourceslices" for version in ("v1", "v1beta2", "v1beta1")]
_PODS = "/api/v1/pods"
# More than one node has pods in: by default, it runs at most 110 pods. Above this, one list of all pods is cheaper.
_MOST_NAMESPACES = 120
_LISTS_AT_ONCE = 8
_WITHOUT_PODS = frozenset({NODE, CONDITION, DEVICE, CSI_DRIVER, DRA_DRIVER, API_SERVICE, ENDPOINT.kind})
# what cannot be compared without the permission to list each resource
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
    """the nodes that may be asked why they have no mirror pod, by name"""
    static_pods: StaticPodJudge = field(init=False)
    pdbs: SharedList[Maybe[tuple[PdbMatcher, ...]]] = field(init=False)
    """all PodDisruptionBudgets"""
    readiness: Readiness | None = None
    """sees the lists of pods"""
    _selectors: PodSelectors = field(default_factory=PodSelectors)

    def __post_init__(self) -> None:
        self.pdbs = SharedList(self.world.clock, lambda: read_pdbs(self.world.cluster), every_seconds=0)
        self.static_pods = StaticPodJudge(self.world, self.control_planes, self.machines, self.notify)

    async def cluster(self, baseline: Baseline | None = None) -> Health:
        """The whole cluster. Owners are read where pods of the baseline are missing."""
        has_dra = baseline is None or any(one.kind == DRA_DRIVER for one in baseline.served)
        requested_at = self.world.clock.now().timestamp()
        nodes, pods, drivers, slices, services, endpoint = await _all(
            self.world.cluster.list_mapped("/api/v1/nodes", node_health, shape=NodeHealthShape),
            self._pods(_PODS),
            self._list(CSI_NODES, csi_drivers),
            self.dra_drivers() if has_dra else _nothing(),
            self._list(API_SERVICES, api_service),
            self._endpoint(),
        )
        lists = {POD: pods, CSI_DRIVER: drivers, DRA_DRIVER: slices, API_SERVICE: services}
        unread = {kind for kind, found in lists.items() if found is None}
        if pods is None and baseline is not None:
            unread |= {workload.kind for workload in baseline.served} - _WITHOUT_PODS
        of_nodes = chain.from_iterable(chain((one.instances for one in nodes), drivers or ()))
        instances = chain(of_nodes, pods or (), slices or (), services or (), endpoint)
        health = Health(
            instances=_grouped(instances if pods is None else await self.static_pods.corrected(instances)),
            node_uids=frozenset(one.uid for one in nodes),
            unread=frozenset(unread),
            cordoned=frozenset(one.name for one in nodes if one.cordoned_by == self.short_run_id),
            cordoned_by_others=frozenset(
                one.name for one in nodes if one.cordoned and one.cordoned_by != self.short_run_id
            ),
            in_process=frozenset(one.name for one in nodes if one.labelled_by == self.short_run_id),
        )
        self._selectors.note_namespaces(health)
        if baseline:
            health = await self.with_owners(health, baseline.served, {one.name for one in nodes})
        if self.readiness and pods is not None:
            await self.readiness.see_workloads(health, requested_at, is_cluster=True)
        return health

    async def node(self, name: str, drivers_of: Container[str] = (CSI_DRIVER, DRA_DRIVER)) -> NodeState | None:
        """What runs on one node, and what it offers to pods. None if the Node was deleted.

        `drivers_of`: the kinds of drivers to read.
        """
        requested_at = self.world.clock.now().timestamp()
        try:
            node, pods, drivers, slices = await _all(
                self.world.cluster.get(f"/api/v1/nodes/{name}"),
                self._list(_PODS, lambda pod: pod, fields=f"spec.nodeName={name}"),
                self._list(CSI_NODES, csi_drivers, fields=f"metadata.name={name}")
                if CSI_DRIVER in drivers_of
                else _nothing(),
                self.dra_drivers(f"spec.nodeName={name}") if DRA_DRIVER in drivers_of else _nothing(),
            )
        except NotFoundError:
            return None
        now = self.world.clock.now().timestamp()
        running = (replica(pod, now) for pod in pods or () if not has_finished(pod))
        lists = {CSI_DRIVER: drivers, DRA_DRIVER: slices, DAEMON_SET: pods, STATIC_POD: pods}
        instances = chain(node_health(node).instances, *(drivers or ()), slices or (), filter(None, running))
        health = Health(
            instances=_grouped(instances if pods is None else await self.static_pods.corrected(instances)),
            unread=frozenset(kind for kind, found in lists.items() if found is None),
        )
        if self.readiness:
            await self.readiness.see_node(health, requested_at)
        return NodeState(name=name, node=node, pods=pods or (), health=health)

    async def note_drain(self, node: str, pods: Iterable[Json]) -> None:
        """A drain has just listed the pods that have to leave its node."""
        if self.readiness:
            replicas = (replica(pod) for pod in pods if not has_finished(pod))
            await self.readiness.see_drain(node, [*filter(None, replicas)])

    async def pods_of(self, workloads: Collection[Workload]) -> Health | None:
        """All pods of these workloads, and possibly all of some others; None if RBAC does not let us list them."""
        requested_at = self.world.clock.now().timestamp()
        by_namespace: defaultdict[str, list[Workload]] = defaultdict(list)
        for workload in sorted(workloads):
            by_namespace[workload.namespace].append(workload)
        if len(by_namespace) > _MOST_NAMESPACES:
            lists = [await self._pods(_PODS)]
        else:
            unknown = self._selectors.unknown(workloads)
            unreadable = set(unknown) - (await self.owners(unknown)).keys()
            self._selectors.note_owners(dict.fromkeys(unreadable, Owner(replicas=0)))
            lists = await _in_batches([partial(self._pods_in, *one) for one in by_namespace.items()])
        if None in lists:
            return None
        pods = _grouped(chain.from_iterable(filter(None, lists)))
        health = Health(instances={**dict.fromkeys(workloads, ()), **pods})
        if self.readiness:
            await self.readiness.see_workloads(health, requested_at)
        return health

    async def _pods_in(self, namespace: str, workloads: Collection[Workload]) -> Sequence[Replica] | None:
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
        found = await self._list(path, partial(replica, now=now), shape=ReplicaShape, fields=fields)
        return next((one for one in found or () if one.uid == unready.uid), None)

    async def with_owners(
        self,
        health: Health,
        served: Mapping[Workload, BaselineEntry],
        nodes: Iterable[str] = (),
        read_owners: Callable[[Collection[Workload]], Awaitable[dict[Workload, Owner]]] | None = None,
    ) -> Health:
        """Add the owners of workloads that may have been scaled down or redeployed, or that cannot create pods."""
        existing = frozenset(nodes)

        def needs_owner(workload: Workload, entry: BaselineEntry) -> bool:
            tally = health.tally(workload)
            if entry.nodes:
                lacks_pods = bool((entry.nodes & existing) - {one.node for one in tally.live})
                return lacks_pods or any(one.revision and one.revision not in entry.revisions for one in tally.unready)
            is_rolling_out = len(tally.revisions) > 1 or not tally.revisions <= entry.revisions
            return (tally.ready if is_rolling_out else len(tally.live)) < entry.replicas

        readable = (one for one in served if one.kind in OWNER_RESOURCES and one.kind not in health.unread)
        needed = [one for one in readable if needs_owner(one, served[one])]
        owners = await (read_owners or self.owners)(needed)
        for workload in needed:
            tally = health.tally(workload)
            # without the permission to list ReplicaSets, the pods stand for them
            pods = Counter(one.revision for one in tally.live)
            owner = owners.get(workload) or Owner(replicas=pods.total(), revisions=tally.revisions, by_revision=pods)
            is_rolling_out = len(owner.revisions) > 1 or not owner.revisions <= served[workload].revisions
            # an Argo Rollout may take its template from a Deployment of the same name, which has no replicas
            if workload.kind == DEPLOYMENT and is_rolling_out and not any(one.of_rollout for one in tally.live):
                path = f"/apis/apps/v1/namespaces/{workload.namespace}/deployments"
                fields = f"metadata.name={workload.name.partition('/')[2]}"
                found = await self._list(path, partial(with_deployment, owner), shape=OwnerShape, fields=fields)
                owners |= {workload: found[0]} if found else {}
        # a namespace that is being deleted loses its pods first, and their controllers later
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
            one, is_running = instance(pod, now), pod.get("status", {}).get("phase") == "Running"
            return one and one._replace(ready=is_running and not one.crash_looping)

        pods = await self._list(f"/api/v1/namespaces/{namespace}/pods", keep, shape=ReplicaShape, fields=UNFINISHED)
        return None if pods is None else Health(instances=_grouped(pods))

    async def start_seconds(self, workload: Workload, pod: str) -> int:
        """How long the pod may take to start, according to its probes and its controller."""
        namespace, _, name = workload.name.partition("/")
        pods = await self._list(f"/api/v1/namespaces/{namespace}/pods", probe_seconds, fields=f"metadata.name={pod}")
        resource = {**OWNER_RESOURCES, DEPLOYMENT: "deployments"}.get(workload.kind)
        path = f"/apis/apps/v1/namespaces/{namespace}/{resource}"
        specs = await self._list(path, itemgetter("spec"), fields=f"metadata.name={name}") if resource else None
        return start_seconds(max(pods or (0,)), specs[0] if specs else {})

    async def owners(self, workloads: Collection[Workload]) -> dict[Workload, Owner]:
        """The desired state of these workloads, for built-in kinds that we are allowed to list."""
        found: dict[Workload, Owner] = {}
        for resource in dict.fromkeys(OWNER_RESOURCES.values()):
            parts: dict[Workload, list[Owner]] = {w: [] for w in workloads if OWNER_RESOURCES.get(w.kind) == resource}
            namespaces = {workload.namespace for workload in parts}
            scopes = [f"namespaces/{name}/" for name in sorted(namespaces)]
            if len(scopes) > _MOST_NAMESPACES:
                scopes = [""]  # one list for all namespaces
            paths = [f"/apis/apps/v1/{scope}{resource}" for scope in scopes]
            read = partial(self._list, keep=partial(owner_of, resource), shape=OwnerShape)
            lists = await _in_batches([partial(read, path) for path in paths])
            if None not in lists:
                for workload, owner in chain.from_iterable(lists):
                    parts.setdefault(workload, []).append(owner)
                found |= {workload: combine_owners(owners) for workload, owners in parts.items()}
        self._selectors.note_owners(found)
        return {one: found[one] for one in workloads if one in found}

    async def _pods(self, path: str, labels: str = "") -> tuple[Replica, ...] | None:
        keep = partial(replica, now=self.world.clock.now().timestamp())
        return await self._list(path, keep, shape=ReplicaShape, labels=labels, fields=UNFINISHED)

    async def deleted_namespaces(self, workloads: Iterable[Workload]) -> set[str]:
        """Those namespaces of these workloads that are being deleted."""
        deleted = set()
        for name in sorted({one.namespace for one in workloads if one.has_valid_namespace}):
            found = await if_there(self.world.cluster.get(f"/api/v1/namespaces/{name}"), "get namespaces")
            if isinstance(found, dict) and found["metadata"].get("deletionTimestamp"):
                deleted.add(name)
        return deleted

    async def dra_drivers(self, fields: str = "") -> tuple[Replica, ...] | None:
        """The drivers that publish devices of a node; None if RBAC does not let us list them."""
        for path in _RESOURCE_SLICES:
            with suppress(NotFoundError):
                return await self._list(path, dra_driver, fields=fields)
        return ()

    async def _list(
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...] | None:
        try:
            return await self.world.cluster.list_mapped(path, keep, shape=shape, labels=labels, fields=fields)
        except ApiError as error:
            if error.status != FORBIDDEN or error.starting:
                raise
            resource = path.rpartition("/")[2]
            self.notify(
                f"the health gate skips {_NEEDED_FOR[resource]}: you lack the permission to list {resource}; `kubectl "
                "upgrade-cp rbac` prints the required role"
            )
            return None

    async def _endpoint(self) -> list[Replica]:
        """The endpoint as control planes see it: the operator's kubeconfig may name another address."""
        hosts = await probe_hosts(self.world.nodes, self.control_planes, ("endpoint",))
        seen = {name: host.endpoint for name, host in hosts.items() if isinstance(host, HostFacts)}
        return [
            Replica(ENDPOINT, name, one.ready, reason_and_message({"reason": one.endpoint, "message": one.said}))
            for name, one in seen.items()
            if isinstance(one, EndpointSeen)
        ]


async def _all(*requests: Awaitable[Any]) -> list[Any]:
    """The answers to all requests. After a failure the others are finished first, so that none outlives the caller."""
    answers = await asyncio.gather(*requests, return_exceptions=True)
    for answer in answers:
        if isinstance(answer, BaseException):
            raise answer
    return answers


async def _in_batches(requests: Sequence[Callable[[], Awaitable[Any]]]) -> list[Any]:
    answers = []
    for first in range(0, len(requests), _LISTS_AT_ONCE):
        answers += await _all(*(send() for send in requests[first : first + _LISTS_AT_ONCE]))
    return answers


async def _nothing() -> tuple[()]:
    """Takes the place of a request that is not needed."""
    return ()


def _grouped(instances: Iterable[Replica]) -> Mapping[Workload, Sequence[Replica]]:
    found: defaultdict[Workload, list[Replica]] = defaultdict(list)
    for one in instances:
        found[one.workload].append(one)
    return dict(found)
