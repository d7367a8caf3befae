"""Reads what a cluster serves: pods, Nodes and their devices, CSI drivers, APIServices and the endpoint."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from typing import Any, NamedTuple, TypeVar

from kubectl_upgrade.facts.forbidden import FORBIDDEN
from kubectl_upgrade.facts.pods import UNFINISHED
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.facts.shapes import NodeHealthShape, OwnerShape, ReplicaShape
from kubectl_upgrade.model.endpoint import EndpointSeen
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RUN_LABEL
from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CSI_DRIVER,
    DEVICE,
    ENDPOINT,
    NODE,
    Baseline,
    Health,
    Owner,
    Replica,
    Workload,
)
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES, combined, owner_of, reason_and_message, replica
from kubectl_upgrade.world import Json, Machine, World

T = TypeVar("T")
_API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
_CSI_NODES = "/apis/storage.k8s.io/v1/csinodes"
_WITHOUT_PODS = frozenset({NODE, DEVICE, CSI_DRIVER, API_SERVICE, ENDPOINT.kind})
# what cannot be compared without the permission to list each resource
_NEEDED_FOR = {
    "pods": "pods",
    "apiservices": "APIServices",
    "csinodes": "CSI drivers",
    **{resource: f"pods that {resource} fail to create" for resource in OWNER_RESOURCES.values()},
}


class _Node(NamedTuple):
    name: str
    instances: tuple[Replica, ...]
    cordoned_by: str
    labelled_by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class HealthReader:
    """Reads the health of one cluster. Skips resources that RBAC does not let us list, and raises other errors."""

    world: World
    short_run_id: str
    control_planes: Sequence[Machine]
    notify: Callable[[str], None]
    """prints a line, unless it was printed before"""

    async def cluster(self, baseline: Baseline | None = None, node: str = "") -> Health:
        """The whole cluster, or what belongs to one node. Owners are read where pods of the baseline are missing."""
        named, on_node = (f"metadata.name={node}", f",spec.nodeName={node}") if node else ("", "")
        nodes, pods, drivers, services, endpoint = await _all(
            self.world.cluster.list_mapped("/api/v1/nodes", _node, shape=NodeHealthShape, fields=named),
            self._pods("/api/v1/pods", UNFINISHED + on_node),
            self._list(_CSI_NODES, _drivers, fields=named),
            _nothing() if node else self._list(_API_SERVICES, _api_service),
            _nothing() if node else self._endpoint(),
        )
        unread = {kind for kind, found in ((CSI_DRIVER, drivers), (API_SERVICE, services)) if found is None}
        if pods is None and baseline is not None:
            unread |= {workload.kind for workload in baseline.served} - _WITHOUT_PODS
        of_nodes = chain.from_iterable(chain((one.instances for one in nodes), drivers or ()))
        health = Health(
            instances=_grouped(chain(of_nodes, pods or (), services or (), endpoint)),
            unread=frozenset(unread),
            cordoned=frozenset(one.name for one in nodes if one.cordoned_by == self.short_run_id),
            in_process=frozenset(one.name for one in nodes if one.labelled_by == self.short_run_id),
        )
        if baseline is None:
            return health
        return replace(health, owners=await self.owners(_lacking_pods(baseline, health, {one.name for one in nodes})))

    async def namespace(self, name: str) -> Health | None:
        """The pods of one namespace; None if RBAC does not let us list them."""
        pods = await self._pods(f"/api/v1/namespaces/{name}/pods", UNFINISHED)
        return None if pods is None else Health(instances=_grouped(pods))

    async def owners(self, workloads: Collection[Workload]) -> dict[Workload, Owner]:
        """The desired state of these workloads, for built-in kinds that we are allowed to list."""
        found: dict[Workload, Owner] = {}
        for resource in dict.fromkeys(OWNER_RESOURCES.values()):
            parts: dict[Workload, list[Owner]] = {w: [] for w in workloads if OWNER_RESOURCES.get(w.kind) == resource}
            namespaces = {workload.namespace for workload in parts}
            if not namespaces:
                continue
            scope = f"namespaces/{namespaces.pop()}/" if len(namespaces) == 1 else ""
            listed = await self._list(f"/apis/apps/v1/{scope}{resource}", partial(owner_of, resource), shape=OwnerShape)
            if listed is not None:
                for workload, owner in listed:
                    parts.get(workload, []).append(owner)
                found |= {workload: combined(owners) for workload, owners in parts.items()}
        return found

    async def last_warning(self, pod: Replica) -> str:
        """The pod's latest Warning event, or nothing. Only events say why a sandbox or a volume is missing."""
        path = f"/api/v1/namespaces/{pod.workload.namespace}/events"
        with suppress(ApiError):
            events = await self.world.cluster.list(path, fields=f"involvedObject.uid={pod.uid},type=Warning")
            return reason_and_message(
                max(events, key=lambda one: one.get("lastTimestamp") or one.get("eventTime") or "", default={})
            )
        return ""

    async def _pods(self, path: str, fields: str) -> tuple[Replica, ...] | None:
        keep = partial(replica, now=self.world.clock.now().timestamp())
        return await self._list(path, keep, shape=ReplicaShape, fields=fields)

    async def _list(
        self, path: str, keep: Callable[[Json], T | None], *, shape: type[Any] = dict, fields: str = ""
    ) -> tuple[T, ...] | None:
        try:
            return await self.world.cluster.list_mapped(path, keep, shape=shape, fields=fields)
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


async def _nothing() -> tuple[()]:
    return ()


def _grouped(instances: Iterable[Replica]) -> Mapping[Workload, Sequence[Replica]]:
    found: defaultdict[Workload, list[Replica]] = defaultdict(list)
    for instance in instances:
        found[instance.workload].append(instance)
    return dict(found)


def _lacking_pods(baseline: Baseline, health: Health, nodes: set[str]) -> list[Workload]:
    """Workloads that have fewer pods than were Ready before: they were scaled down, or their pods cannot be created."""
    return [
        workload
        for workload, served in baseline.served.items()
        if workload.kind in OWNER_RESOURCES
        and workload.kind not in health.unread
        and (
            len(live := health.live(workload)) < served.replicas or (served.nodes & nodes) - {one.node for one in live}
        )
    ]


def _node(raw: Json) -> _Node:
    metadata, status = raw["metadata"], raw.get("status", {})
    name = metadata["name"]
    condition: Json = next((one for one in status.get("conditions") or [] if one["type"] == "Ready"), {})
    ready = condition.get("status") == "True"
    reason = "" if ready else reason_and_message(condition) or "its kubelet has not reported a status"
    # extended resources have a domain. Only their presence counts, because some amounts follow the node's load
    devices = (key for key, amount in (status.get("allocatable") or {}).items() if "/" in key and amount != "0")
    cordoned = raw.get("spec", {}).get("unschedulable")
    return _Node(
        name=name,
        instances=(
            Replica(Workload(NODE, name), name, ready, reason),
            *(Replica(Workload(DEVICE, device), name, ready=True) for device in devices),
        ),
        cordoned_by=(metadata.get("annotations") or {}).get(CORDON_ANNOTATION, "") if cordoned else "",
        labelled_by=(metadata.get("labels") or {}).get(RUN_LABEL, ""),
    )


def _drivers(csi_node: Json) -> tuple[Replica, ...]:
    name, drivers = csi_node["metadata"]["name"], csi_node.get("spec", {}).get("drivers") or []
    return tuple(Replica(Workload(CSI_DRIVER, driver["name"]), name, ready=True) for driver in drivers)


def _api_service(raw: Json) -> Replica | None:
    """None for an API that kube-apiserver serves itself, which is always Available."""
    if not raw.get("spec", {}).get("service"):
        return None
    conditions = raw.get("status", {}).get("conditions") or []
    available: Json = next((one for one in conditions if one["type"] == "Available"), {})
    return Replica(
        Workload(API_SERVICE, raw["metadata"]["name"]),
        "",
        available.get("status") == "True",
        reason_and_message(available),
    )
