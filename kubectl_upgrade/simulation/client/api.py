"""Simulates the API server: its answers, and the changes that requests make."""

import asyncio
import builtins
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from kubectl_upgrade.model.errors import ApiError, ConnectTimeoutError
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.controllers.pinned_pods import schedule_pinned
from kubectl_upgrade.simulation.controllers.rollouts import deployment_changed
from kubectl_upgrade.simulation.controllers.status import copy_with_status, with_status
from kubectl_upgrade.simulation.faults import Point, UnplannedError
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.api_paths import (
    ACCESS_REVIEWS,
    CONFIG_MAPS,
    DEPLOYMENTS,
    LEASES,
    NODES,
    PODS,
    Location,
    discovery,
    locate,
)
from kubectl_upgrade.simulation.resources.store import json_round_trip
from kubectl_upgrade.world import Json
from kubectl_upgrade.world.api.list_page import reduce_to_shape

# seconds for a request through the load balancer (the lab's median)
_REQUEST = 0.02
# in /apis/GROUP/VERSION
_DISCOVERY_SLASHES = 3
# the shortest timeout of a real client, which is the availability probe's
_TIMEOUT_SECONDS = 5


class SimulatedApi:
    """The API server behind the control-plane endpoint, for one client."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._cluster = client.cluster

    async def get(self, path: str) -> Json:
        async with self._request("get", path) as server:
            if path == "/version":
                version = server.static_pods["kube-apiserver"].image.rpartition(":")[2]
                return {"gitVersion": version, "platform": "linux/amd64"}
            if path == "/apis":
                return self._cluster.machines.api_groups()
            if path.startswith("/apis/") and path.count("/") == _DISCOVERY_SLASHES:
                return discovery(path)
            at = _object(path)
            return self._show(at, self._cluster.store.get(at))

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> builtins.list[Json]:
        async with self._request("list", path):
            at = _collection(path)
            selected = self._cluster.store.select(at, labels, fields)
            return [self._show(at, obj) for obj in selected]

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        async with self._request("list", path):
            at = _collection(path)
            selected = self._cluster.store.select(at, labels, fields)
            show = copy_with_status if shape is dict else with_status  # any other shape makes its own copy
            made = (keep(reduce_to_shape(show(self._cluster, at.collection, obj), shape)) for obj in selected)
            return tuple(mapped for mapped in made if mapped is not None)

    async def dry_run_create(self, path: str, body: Json) -> Json:
        async with self._request("rehearse", path):
            if path == ACCESS_REVIEWS:
                return {**body, "status": {"allowed": _requested_permission(body) not in self._cluster.denied}}
            at = locate(path) if path.endswith("/eviction") else _collection(path)
            if at.subresource:
                return self._cluster.workloads.evict(at, json_round_trip(body), dry_run=True)
            return self._cluster.store.dry_run_create(at, body)

    async def dry_run_patch(self, path: str, body: Json) -> Json:
        async with self._request("rehearse", path):
            at = _object(path)
            return self._show(at, self._cluster.store.dry_run_patch(at, body))

    async def create(self, path: str, body: Json) -> Json:
        async with self._request("create", path):
            at = locate(path)
            if at.subresource == "eviction":
                evicted = self._cluster.workloads.evict(at, json_round_trip(body))
                self._client.landed(f"create {path}")
                return evicted
            if at.name:
                raise UnplannedError(f"create in {path}, which is an object, not a collection")
            created = self._cluster.store.create(at, body)
            if at.collection == LEASES:
                created["metadata"]["creationTimestamp"] = self._cluster.timestamp(self._cluster.now)
            self._client.landed(f"create {path}/{created['metadata']['name']}")
            self._cluster.store.collect_leases()
            if at.collection == PODS:
                schedule_pinned(self._cluster, created)
            return self._show(at, created)

    async def patch(self, path: str, body: Json) -> Json:
        async with self._request("patch", path):
            at = _object(path)
            obj = self._cluster.store.patch(at, body)
            self._client.landed(f"patch {path}")
            if at.collection == NODES and "unschedulable" in body.get("spec", {}):
                self._cluster.workloads.cordon_changed(at.name)
            if at.collection == DEPLOYMENTS:
                deployment_changed(self._cluster, obj)
            if at.collection == CONFIG_MAPS:
                self._cluster.read_configuration()
                self._cluster.configuration.take_gates(obj)
            self._cluster.machines.patched(at.collection, obj)
            return self._show(at, obj)

    async def delete(self, path: str, *, uid: str, version: str = "") -> None:
        async with self._request("delete", path):
            at = _object(path)
            owned = self._cluster.store.own(at, uid, version)
            self._client.landed(f"delete {path}")
            if at.collection == PODS and owned["spec"].get("terminationGracePeriodSeconds") != 0:
                self._cluster.workloads.end(owned)
            else:
                self._cluster.store.delete(at, uid)
                self._cluster.store.collect_leases()

    async def close(self) -> None:
        self._client.check()

    def _show(self, at: Location, obj: Json) -> Json:
        """The object as a client gets it: a copy, with its status."""
        return copy_with_status(self._cluster, at.collection, obj)

    async def _connect(self) -> Node | None:
        """The API server that answers. A held connection is tried every second, until the request times out."""
        cluster = self._cluster
        for _ in range(_TIMEOUT_SECONDS):
            server = cluster.api_server()
            if server is not None or not any(node.holds_connections for node in cluster.control_planes):
                return server
            await asyncio.sleep(1)
            self._client.check()
        message = f"no response from {cluster.configuration.endpoint} within {_TIMEOUT_SECONDS} s"
        raise ConnectTimeoutError(message, timed_out=True)

    @asynccontextmanager
    async def _request(self, call: str, path: str) -> AsyncIterator[Node]:
        """Wrap one request: pass its time, fire faults and check permissions. Yields the node whose API server
        answers.
        """
        async with self._client.call(Point(call=f"cluster.{call}", path=path), _REQUEST):
            server = await self._connect()
            if server is None or self._cluster.now < self._cluster.api_cut_until:
                endpoint = self._cluster.configuration.endpoint
                raise ApiError(
                    f"{call} {path}: no answer from {endpoint}: connection refused",
                    fix="check that the API server is running, then run apply again",
                    status=0,
                )
            if self._cluster.denied and (permission := _permission_for(call, path)) in self._cluster.denied:
                verb, resource = permission.split()
                message = f'{call} {path}: forbidden: User "ops" cannot {verb} resource "{resource}"'
                raise ApiError(message, status=403, reason="Forbidden")
            self._cluster.intercept(call, path)
            yield server


def _requested_permission(review: Json) -> str:
    """The permission that an access review asks about, such as `create pods/eviction`."""
    asked = review["spec"]["resourceAttributes"]
    return f"{asked['verb']} {'/'.join(asked[key] for key in ('resource', 'subresource') if key in asked)}"


def _permission_for(call: str, path: str) -> str:
    """The permission that a read, a patch or a new pod needs, such as `list csinodes` or `get upgrade-cp-baseline`."""
    last = path.rpartition("/")[2]
    if call in {"create", "rehearse"} and last == "pods":
        return "create pods"
    return f"{call} {last}" if call in {"get", "list", "patch"} else ""


def _object(path: str) -> Location:
    at = locate(path)
    if not at.name or at.subresource:
        raise UnplannedError(f"{path} is no object")
    return at


def _collection(path: str) -> Location:
    at = locate(path)
    if at.name:
        raise UnplannedError(f"{path} is no collection")
    return at
