"""Lists the objects of Cluster API and machine-controller, including those of other clusters."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import cast

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.machines.objects import (
    cluster_object,
    current_set,
    deployment_object,
    machine_object,
    owner_text,
    pool_object,
)
from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.model.cluster.machines import (
    ClusterApi,
    ClusterObject,
    DeploymentObject,
    MachineApi,
    MachineObject,
)
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Cluster, Json

# group → its versions that this tool knows, newest first
_KNOWN = {"cluster.x-k8s.io": ("v1beta2", "v1beta1"), "cluster.k8s.io": ("v1alpha1",)}


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineObjects:
    """All objects in the cluster's API, including those of other clusters."""

    deployments: tuple[DeploymentObject, ...] = ()
    pools: tuple[DeploymentObject, ...] = ()
    clusters: tuple[ClusterObject, ...] = ()
    machines: tuple[MachineObject, ...] = ()
    unread: tuple[str, ...] = ()


@dataclass(slots=True)
class _Reading:
    """Reads the objects of one API, and records which resources could not be read."""

    cluster: Cluster
    api: str
    unread: list[str] = field(default_factory=list)

    async def all[T](self, resource: str, read: Callable[[Json], T]) -> tuple[T, ...]:
        group = self.api.partition("/")[0]
        asked = self.cluster.list_mapped(f"/apis/{self.api}/{resource}", read)
        objects = await if_there(asked, f"list {resource}.{group} in all namespaces")
        if isinstance(objects, Unknown):
            self.unread.append(f"{resource}.{group}: {objects.reason}")
            return ()
        return objects or ()


async def read_machines(cluster: Cluster) -> MachineObjects:
    """Reads only the list of API groups if the cluster has neither Cluster API nor machine-controller."""
    answer = await if_there(cluster.get("/apis"), "get /apis")
    if answer is None or isinstance(answer, Unknown):
        reason = answer.reason if answer else "the API server has no /apis"
        return MachineObjects(unread=(f"the API groups: {reason}",))
    apis, unread = _served(answer)
    parts = await asyncio.gather(*(_read(cluster, api) for api in apis))
    return MachineObjects(
        deployments=tuple(deployment for part in parts for deployment in part.deployments),
        pools=tuple(pool for part in parts for pool in part.pools),
        clusters=tuple(capi_cluster for part in parts for capi_cluster in part.clusters),
        machines=tuple(machine for part in parts for machine in part.machines),
        unread=(*unread, *(line for part in parts for line in part.unread)),
    )


def _served(groups: Json) -> tuple[list[MachineApi], list[str]]:
    """The newest version of each group that this tool knows, and an error for each group without one."""
    apis: list[MachineApi] = []
    unread: list[str] = []
    for group in groups.get("groups") or ():
        known = _KNOWN.get(group["name"])
        if known is None:
            continue
        served = [version["version"] for version in group["versions"]]
        chosen = next((version for version in known if version in served), None)
        if chosen is None:
            unread.append(
                f"{group['name']} is served as {', '.join(served)}; this version of upgrade-cp knows {', '.join(known)}"
            )
        else:
            apis.append(cast("MachineApi", f"{group['name']}/{chosen}"))
    return apis, unread


async def _read(cluster: Cluster, api: MachineApi) -> MachineObjects:
    reading = _Reading(cluster, api)
    deployments, sets, clusters = await asyncio.gather(
        reading.all("machinedeployments", lambda raw: raw),
        reading.all("machinesets", lambda raw: raw),
        _clusters(reading),
    )
    current = {current_set(raw, sets) for raw in deployments}
    machines = await reading.all("machines", lambda raw: machine_object(api, raw, current))
    set_owners = {raw["metadata"]["uid"]: owner for raw in sets if (owner := controller(raw))}
    with_machines = {(machine.namespace, machine.cluster) for machine, _ in machines if machine.control_plane}
    has_pools = any(kind == "MachinePool" for capi_cluster in clusters for kind, _ in capi_cluster.workers)
    pools = await reading.all("machinepools", lambda raw: pool_object(api, raw)) if has_pools else ()
    by_name = {(capi_cluster.namespace, capi_cluster.name): capi_cluster for capi_cluster in clusters}
    return MachineObjects(
        deployments=tuple(_with_pause(deployment_object(api, raw), by_name) for raw in deployments),
        pools=tuple(_with_pause(pool, by_name) for pool in pools if pool.topology),
        clusters=tuple(
            replace(capi_cluster, has_control_plane_machines=key in with_machines)
            for key, capi_cluster in by_name.items()
        ),
        machines=tuple(_owned(machine, owner, set_owners) for machine, owner in machines),
        unread=tuple(reading.unread),
    )


def _with_pause(group: DeploymentObject, clusters: Mapping[tuple[str, str], ClusterObject]) -> DeploymentObject:
    """Add whether its Cluster is paused, or defers its upgrade."""
    cluster = clusters.get((group.namespace, group.cluster))
    if cluster is None or group.paused:
        return group
    if cluster.paused:
        return replace(group, paused=f"its Cluster {cluster}")
    annotation = cluster.deferred.get((group.kind, group.topology_name))
    return replace(group, paused=f"the annotation {annotation} in the topology of {cluster}") if annotation else group


def _owned(machine: MachineObject, owner: Json | None, set_owners: Mapping[str, Json]) -> MachineObject:
    """Adds the Machine's owner: the MachineDeployment of its MachineSet, if it has one."""
    if owner and owner["kind"] == "MachineSet":
        owner = set_owners.get(owner["uid"], owner)
    by_deployment = owner is not None and owner["kind"] == "MachineDeployment"
    return replace(machine, owner=owner_text(owner), deployment=str(owner["uid"]) if owner and by_deployment else "")


async def _clusters(reading: _Reading) -> tuple[ClusterObject, ...]:
    if not reading.api.startswith("cluster.x-k8s.io/"):
        return ()
    api = cast("ClusterApi", reading.api)
    return await reading.all("clusters", lambda raw: cluster_object(api, raw))
