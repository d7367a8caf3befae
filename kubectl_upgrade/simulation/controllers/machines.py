"""Simulates the controllers of Cluster API and machine-controller, as far as MachineDeployments show their work."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from ipaddress import ip_address
from math import inf

from kubectl_upgrade.facts.pods.read import must_move
from kubectl_upgrade.model.cluster.machines import MACHINE_CONTROLLER
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import join, leave
from kubectl_upgrade.simulation.node import Node, new_node
from kubectl_upgrade.simulation.resources import machine_objects, objects
from kubectl_upgrade.simulation.resources.api_paths import (
    CONTROL_PLANE_API,
    CONTROL_PLANES,
    NAMESPACES,
    NODES,
    PODS,
    Location,
)
from kubectl_upgrade.world import Json

# seconds
OBSERVED_AFTER = 1.0
# Cluster API 1.14.2 observes a new specification some time before it counts old Machines as outdated,
# as tests/machine_deployments shows.
COUNTED_AFTER = 20.0
BOOTS_AFTER = 60.0
GOES_AFTER = 20.0
SKIP_EVICTION_AFTER = 7200.0
_LOOKS_AGAIN = 5.0
# reserved for benchmarks (RFC 2544): no real node has such an address
_ADDRESSES = ip_address("198.18.0.1")


class Machines:
    """Replaces Machines one by one: adds a new one, then drains and deletes an old one (maxSurge 1, maxUnavailable 0).

    Cluster API waits until the old Machine is gone. machine-controller does not, so its drains can overlap.
    """

    def __init__(self, cluster: ModelCluster) -> None:
        self._cluster = cluster
        self._apis: dict[str, None] = {}
        self._made = 0
        self._joined = 0
        self._counted: dict[str, float] = {}
        """uid of a MachineDeployment → until when its status shows the old count"""
        self._rolled_out: dict[str, int] = {}
        """uid of a MachineDeployment → the generation that was rolled out last"""

    def api_groups(self) -> Json:
        """The answer to /apis."""
        groups = []
        for api in self._apis:
            group, _, version = api.partition("/")
            groups.append({"name": group, "versions": [{"groupVersion": api, "version": version}]})
        return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}

    # objects

    def add_topology(self, entry: ClusterTopology) -> None:
        """Add a Cluster with a topology."""
        self._serve(entry.api, entry.namespace)
        self._serve(CONTROL_PLANE_API, entry.namespace)
        self._cluster.store.add(CONTROL_PLANES, machine_objects.control_plane_object(entry))
        self._cluster.store.add(f"/apis/{entry.api}/clusters", machine_objects.cluster_object(entry))

    def _add_to_topology(self, entry: MachineDeployment, key: str) -> None:
        owner = self._cluster.store.find(
            self._path(entry.api, "clusters"), entry.owner.partition("/")[2], entry.namespace
        )
        if owner is not None and entry.topology:
            owner["spec"]["topology"]["workers"].setdefault(key, []).append({"class": "small", "name": entry.name})

    def add_deployment(self, entry: MachineDeployment, *, nodes: bool = True) -> Json:
        """Add a MachineDeployment that is up to date. Without `nodes`, its Nodes are in another cluster."""
        self._serve(entry.api, entry.namespace)
        obj = self._cluster.store.add(
            self._path(entry.api, "machinedeployments"), machine_objects.deployment_object(entry)
        )
        self._add_to_topology(entry, "machineDeployments")
        for _ in range(entry.replicas):
            machine = self._new_machine(obj)
            machine["status"]["nodeRef"] = {"name": f"other-{self._made}", "uid": "of another cluster"}
            if nodes:
                self._join(obj, machine)
        return obj

    def of(self, deployment: Json) -> list[Json]:
        """The Machines of a MachineDeployment."""
        machines = self._cluster.store.within(
            self._path(deployment["apiVersion"], "machines"), deployment["metadata"]["namespace"]
        )
        name = deployment["metadata"]["name"]
        return [machine for machine in machines if machine["metadata"]["labels"]["set"] == name]

    def status(self, deployment: Json) -> Json:
        """The status of a MachineDeployment, counted from its Machines."""
        staying = self._staying(deployment)
        updated = [machine for machine in staying if machine_objects.is_up_to_date(machine, deployment)]
        if self._cluster.now < self._counted.get(deployment["metadata"]["uid"], 0):
            updated = staying
        ready = sum(self._is_available(machine) for machine in staying)
        count = "updatedReplicas" if deployment["apiVersion"] == MACHINE_CONTROLLER else "upToDateReplicas"
        return {
            "observedGeneration": deployment["status"]["observedGeneration"],
            "replicas": len(staying),
            count: len(updated),
            "readyReplicas": ready,
            "availableReplicas": ready,
        }

    # controllers

    def patched(self, collection: str, obj: Json) -> None:
        """React to a client's patch, as the object's controller does."""
        if collection.endswith("/machinedeployments"):
            self._cluster.spawn(self._roll_out(obj))
        elif collection.endswith("/clusters") and "topology" in obj["spec"]:
            self._cluster.spawn(self._update_topology(obj))

    async def _update_topology(self, cluster: Json) -> None:
        await self._propagate_version(cluster, "machineDeployments", self._roll_out)

    async def _propagate_version(self, cluster: Json, key: str, roll_out: Callable[[Json], Awaitable[None]]) -> None:
        """Give a topology's version to the workers under this key, one at a time."""
        api, metadata, topology = cluster["apiVersion"], cluster["metadata"], cluster["spec"]["topology"]
        version = topology["version"]
        for name in machine_objects.not_deferred(topology["workers"].get(key, [])):
            obj = self._cluster.store.find(self._path(api, key.lower()), name, metadata["namespace"])
            if obj is None or obj["spec"]["template"]["spec"]["version"] == version:
                continue
            await asyncio.sleep(OBSERVED_AFTER)
            obj["spec"]["template"]["spec"]["version"] = version
            obj["metadata"]["generation"] += 1
            self._cluster.store.touch(obj)
            await roll_out(obj)

    async def _roll_out(self, obj: Json) -> None:
        await asyncio.sleep(OBSERVED_AFTER)
        mine = obj["status"]["observedGeneration"] = obj["metadata"]["generation"]
        if self._rolled_out.get(obj["metadata"]["uid"]) == mine:
            return  # only its metadata has changed
        self._rolled_out[obj["metadata"]["uid"]] = mine
        self._counted[obj["metadata"]["uid"]] = self._cluster.now + COUNTED_AFTER
        self._cluster.store.touch(obj)
        if obj["spec"].get("paused") or machine_objects.strategy_of(obj) == "OnDelete":
            return
        while obj["metadata"]["generation"] == mine:  # otherwise, the rollout of a newer spec has taken over
            staying = self._staying(obj)
            new = [machine for machine in staying if machine_objects.is_up_to_date(machine, obj)]
            old = sorted((machine for machine in staying if machine not in new), key=self._is_available)
            if not all(map(self._is_available, new)):
                await asyncio.sleep(OBSERVED_AFTER)
            elif old and len(staying) > obj["spec"]["replicas"]:
                if obj["apiVersion"] == MACHINE_CONTROLLER:
                    self._cluster.spawn(self._delete(old[0]))
                    await asyncio.sleep(OBSERVED_AFTER)
                else:
                    await self._delete(old[0])
            elif len(new) < obj["spec"]["replicas"]:
                await self._boot(obj, self._new_machine(obj))
            else:
                return

    async def _boot(self, deployment: Json, machine: Json) -> None:
        if machine["apiVersion"] != MACHINE_CONTROLLER:
            machine_objects.set_condition(machine, "NodeReady", "Unknown", "InspectionFailed", "Waiting for providerID")
        await self._provision(machine)
        if "deletionTimestamp" not in machine["metadata"]:
            self._join(deployment, machine)

    async def _provision(self, _machine: Json, /) -> None:
        """Wait until the provider has created the server."""
        await asyncio.sleep(BOOTS_AFTER)

    async def _drain(self, machine: Json, node: Node) -> None:
        """Evict the node's pods until none is left, or until the controller's time limit."""
        cluster = self._cluster
        limit = machine["spec"].get("deletion", {}).get("nodeDrainTimeoutSeconds") or inf
        end = cluster.now + (SKIP_EVICTION_AFTER if machine["apiVersion"] == MACHINE_CONTROLLER else limit)
        cluster.node_object(node)["spec"]["unschedulable"] = True
        cluster.workloads.cordon_changed(node.name)
        while cluster.now < end and (pods := list(filter(must_move, cluster.store.pods_on(node.name)))):
            for pod in pods:
                at = Location(PODS, pod["metadata"]["namespace"], pod["metadata"]["name"])
                with suppress(ApiError):
                    cluster.workloads.evict(at, {"apiVersion": "policy/v1", "kind": "Eviction"})
            await asyncio.sleep(_LOOKS_AGAIN)

    async def _delete(self, machine: Json) -> None:
        metadata, node = machine["metadata"], self._node(machine)
        metadata["deletionTimestamp"] = self._cluster.timestamp(self._cluster.now)
        self._cluster.store.touch(machine)
        if node is not None:
            await self._drain(machine, node)
        await asyncio.sleep(GOES_AFTER)
        if node is not None:
            leave(self._cluster, node)
        at = Location(self._path(machine["apiVersion"], "machines"), metadata["namespace"], metadata["name"])
        self._cluster.store.delete(at, metadata["uid"])

    # helpers

    def _staying(self, deployment: Json) -> list[Json]:
        return [machine for machine in self.of(deployment) if "deletionTimestamp" not in machine["metadata"]]

    def _node(self, machine: Json) -> Node | None:
        return self._cluster.nodes.get(machine["status"].get("nodeRef", {}).get("name", ""))

    def _is_available(self, machine: Json) -> bool:
        node = self._node(machine)
        return node is not None and self._cluster.ready(node)

    def _new_node(self, name: str, version: str) -> Json:
        kubelet = Version.parse(version)
        self._joined += 1
        node = new_node(self._cluster.seed, name, str(_ADDRESSES + self._joined), kubelet, kubelet)
        join(self._cluster, node)
        obj = self._cluster.node_object(node)
        obj["spec"]["providerID"] = f"modelled://{name}"
        self._cluster.workloads.schedule_pending()
        return obj

    def _new_machine(self, deployment: Json) -> Json:
        self._made += 1
        machine_set = self._machine_set(deployment)
        name = f"{machine_set['metadata']['name']}-{identity.digest('machine', self._made)[:5]}"
        obj = machine_objects.machine_object(deployment, machine_set, name)
        return self._cluster.store.add(self._path(deployment["apiVersion"], "machines"), obj)

    def _machine_set(self, deployment: Json) -> Json:
        obj = machine_objects.machine_set_object(deployment)
        collection = self._path(deployment["apiVersion"], "machinesets")
        existing = self._cluster.store.find(collection, obj["metadata"]["name"], obj["metadata"]["namespace"])
        return existing or self._cluster.store.add(collection, obj)

    def _join(self, deployment: Json, machine: Json) -> None:
        """Let a Machine's node join the cluster."""
        cluster, name = self._cluster, machine["metadata"]["name"]
        obj = self._new_node(name, machine_objects.version_of(machine["apiVersion"], machine["spec"]))
        machine_objects.mark_node(obj, machine)
        machine_objects.set_node(machine, obj)
        cluster.store.touch(cluster.store.get(Location(NODES, "", name)))
        cluster.store.touch(deployment)

    def _serve(self, api: str, namespace: str) -> None:
        self._apis[api] = None
        if self._cluster.store.find(NAMESPACES, namespace) is None:
            self._cluster.store.add(NAMESPACES, objects.namespace(namespace))

    @staticmethod
    def _path(api: str, resource: str) -> str:
        return f"/apis/{api}/{resource}"
