"""Reads MachineDeployments, Clusters and Machines of Cluster API and machine-controller, and finds this cluster's."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TypeVar, cast

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.model.machines import (
    MACHINE_CONTROLLER,
    ClusterApi,
    ClusterObject,
    DeploymentObject,
    MachineApi,
    MachineObject,
    Machines,
    NodeOwner,
    Rollout,
)
from kubectl_upgrade.model.names import ROLLOUT_ANNOTATION
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Cluster, Json

T = TypeVar("T")

# group → its versions that this tool knows, newest first
_KNOWN = {"cluster.x-k8s.io": ("v1beta2", "v1beta1"), "cluster.k8s.io": ("v1alpha1",)}
# Cluster API pauses every object with this annotation (api/core/v1beta2/common_types.go, PausedAnnotation)
_PAUSED = "cluster.x-k8s.io/paused"
_BY_TOPOLOGY = "topology.cluster.x-k8s.io/owned"


@dataclass(frozen=True, slots=True, kw_only=True)
class MachineObjects:
    """All objects in the cluster's API, including those of other clusters."""

    deployments: tuple[DeploymentObject, ...] = ()
    clusters: tuple[ClusterObject, ...] = ()
    machines: tuple[MachineObject, ...] = ()
    unread: tuple[str, ...] = ()


@dataclass(slots=True)
class _Reading:
    """Reads the objects of one API, and records which resources could not be read."""

    cluster: Cluster
    api: str
    unread: list[str] = field(default_factory=list)

    async def all(self, resource: str, read: Callable[[Json], T]) -> tuple[T, ...]:
        group = self.api.partition("/")[0]
        asked = self.cluster.list_mapped(f"/apis/{self.api}/{resource}", read)
        found = await if_there(asked, f"list {resource}.{group} in all namespaces")
        if isinstance(found, Unknown):
            self.unread.append(f"{resource}.{group}: {found.reason}")
            return ()
        return found or ()


async def read_machines(cluster: Cluster) -> MachineObjects:
    """Reads only the list of API groups if the cluster has neither Cluster API nor machine-controller."""
    answer = await if_there(cluster.get("/apis"), "get /apis")
    if answer is None or isinstance(answer, Unknown):
        reason = answer.reason if answer else "the API server has no /apis"
        return MachineObjects(unread=(f"the API groups: {reason}",))
    apis, unread = _served(answer)
    parts = await asyncio.gather(*(_read(cluster, api) for api in apis))
    return MachineObjects(
        deployments=tuple(one for part in parts for one in part.deployments),
        clusters=tuple(one for part in parts for one in part.clusters),
        machines=tuple(one for part in parts for one in part.machines),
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
    deployments, sets, machines, clusters = await asyncio.gather(
        reading.all("machinedeployments", lambda raw: deployment_object(api, raw)),
        reading.all("machinesets", lambda raw: (str(raw["metadata"]["uid"]), controller(raw))),
        reading.all("machines", lambda raw: machine_object(api, raw)),
        _clusters(reading),
    )
    paused = {(one.namespace, one.name): f"its Cluster {one}" for one in clusters if one.paused}
    # if a Cluster names no control plane, Cluster API neither drains nor deletes the nodes of its Machines
    # (isDeleteNodeAllowed in its core/reconcilers/machine)
    undrained = {(one.namespace, one.name) for one in clusters if not one.control_plane}
    set_owners = {uid: owner for uid, owner in sets if owner}
    return MachineObjects(
        deployments=tuple(
            replace(
                one,
                paused=one.paused or paused.get((one.namespace, one.cluster), ""),
                drained=(one.namespace, one.cluster) not in undrained,
            )
            for one in deployments
        ),
        clusters=clusters,
        machines=tuple(_owned(machine, owner, set_owners) for machine, owner in machines),
        unread=tuple(reading.unread),
    )


async def _clusters(reading: _Reading) -> tuple[ClusterObject, ...]:
    if not reading.api.startswith("cluster.x-k8s.io/"):
        return ()
    api = cast("ClusterApi", reading.api)
    return await reading.all("clusters", lambda raw: cluster_object(api, raw))


def deployment_object(api: MachineApi, raw: Json) -> DeploymentObject:
    """Parse a MachineDeployment. Never raises, whatever the object contains."""
    metadata, spec = raw["metadata"], raw.get("spec") or {}
    strategy = strategy_of(spec)
    rolling = strategy.get("rollingUpdate") or {}
    owner = controller(raw) or next(iter(_owners(raw)), None)
    return DeploymentObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        version=_version(written_version(api, raw)),
        strategy=strategy.get("type") or "RollingUpdate",
        max_surge=str(rolling.get("maxSurge", 1)),
        max_unavailable=str(rolling.get("maxUnavailable", 0)),
        paused="its own spec or annotation" if is_paused(raw) else "",
        cluster=spec.get("clusterName", ""),
        owner=_text(owner),
        topology=_BY_TOPOLOGY in (metadata.get("labels") or {}),
        rolled_out_by=rolled_out_by(raw),
        rollout=rollout(raw),
    )


def cluster_object(api: ClusterApi, raw: Json) -> ClusterObject:
    """A Cluster."""
    metadata, spec = raw["metadata"], raw.get("spec") or {}
    return ClusterObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        paused=is_paused(raw),
        topology=_version((spec.get("topology") or {}).get("version", "")),
        control_plane=bool(spec.get("controlPlaneRef") or spec.get("topology")),
        rolled_out_by=rolled_out_by(raw),
    )


def machine_object(api: MachineApi, raw: Json) -> tuple[MachineObject, Json | None]:
    """A Machine, and the reference to what controls it."""
    metadata, spec, status = raw["metadata"], raw.get("spec") or {}, raw.get("status") or {}
    node = status.get("nodeRef") or {}
    machine = MachineObject(
        api=api,
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        cluster=spec.get("clusterName", ""),
        node=node.get("name", ""),
        node_uid=node.get("uid", ""),
        provider_id=spec.get("providerID") or "",
    )
    return machine, controller(raw)


def written_version(api: str, raw: Json) -> str:
    """The version as its owner wrote it: Cluster API demands a `v`, machine-controller's users leave it out."""
    return version_in(api, raw["spec"]["template"].get("spec") or {})


def version_in(api: str, spec: Json) -> str:
    """The version in the specification of a Machine or of its template; empty if there is none."""
    if api.startswith("cluster.x-k8s.io/"):
        return str(spec.get("version") or "")
    return str((spec.get("versions") or {}).get("kubelet") or "")


def strategy_of(spec: Json) -> Json:
    """The strategy, which v1beta2 has in `rollout`; empty means the default, RollingUpdate."""
    found: Json = (spec.get("rollout") or spec).get("strategy") or {}
    return found


def is_paused(raw: Json) -> bool:
    """Whether its field or Cluster API's annotation pauses it."""
    return bool((raw.get("spec") or {}).get("paused")) or _PAUSED in (raw["metadata"].get("annotations") or {})


def rolled_out_by(raw: Json) -> str:
    """First 8 digits of the run that changed its version and still waits for its rollout."""
    said = str((raw["metadata"].get("annotations") or {}).get(ROLLOUT_ANNOTATION, ""))
    return said.partition(" ")[0]


def controller(raw: Json) -> Json | None:
    """The reference to the owner that manages it."""
    return next((owner for owner in _owners(raw) if owner.get("controller")), None)


def _owners(raw: Json) -> Sequence[Json]:
    return raw["metadata"].get("ownerReferences") or ()


def _owned(machine: MachineObject, owner: Json | None, set_owners: Mapping[str, Json]) -> MachineObject:
    """Adds the Machine's owner: the MachineDeployment of its MachineSet, if it has one."""
    if owner and owner["kind"] == "MachineSet":
        owner = set_owners.get(owner["uid"], owner)
    by_deployment = owner is not None and owner["kind"] == "MachineDeployment"
    return replace(machine, owner=_text(owner), deployment=str(owner["uid"]) if owner and by_deployment else "")


def _text(owner: Json | None) -> str:
    return f"{owner['kind']}/{owner['name']}" if owner else "none"


def _version(text: str) -> Version | None:
    try:
        return Version.parse(text)
    except ValueError:
        return None


def rollout(raw: Json) -> Rollout:
    """Reads `upToDateReplicas` in v1beta2 and `updatedReplicas` in the others; missing counts are 0."""
    status = raw.get("status") or {}
    wanted = (raw.get("spec") or {}).get("replicas")
    updated = status.get("upToDateReplicas", status.get("updatedReplicas"))
    return Rollout(
        observed=int(status.get("observedGeneration") or 0) >= int(raw["metadata"].get("generation", 0)),
        wanted=1 if wanted is None else int(wanted),
        replicas=int(status.get("replicas") or 0),
        updated=int(updated or 0),
        ready=int(status.get("readyReplicas") or 0),
        available=int(status.get("availableReplicas") or 0),
    )


# annotations that Cluster API sets on the Nodes that it creates (api/core/v1beta2/common_types.go)
_MACHINE = "cluster.x-k8s.io/machine"
_NAMESPACE = "cluster.x-k8s.io/cluster-namespace"
_OWNER_KIND = "cluster.x-k8s.io/owner-kind"
_OWNER_NAME = "cluster.x-k8s.io/owner-name"
# and machine-controller: the Machine's uid (pkg/controller/machine, NodeOwnerLabelName)
_OWNED_BY = "machine-controller/owned-by"


def objects_of_cluster(found: MachineObjects, nodes: Sequence[NodeObject]) -> Machines:
    """Select the objects that verifiably belong to this cluster. A matching name alone is never enough.

    A management cluster also holds those of other clusters, which must not be touched.
    """
    by_name = {node.name: node for node in nodes}
    by_mark = {node.labels[_OWNED_BY]: node for node in nodes if _OWNED_BY in node.labels}
    owners = {node.name: owner for node in nodes if (owner := _owner_from_node(node))}
    proved: set[tuple[str, str]] = set()
    refuted: dict[tuple[str, str], str] = {}
    for machine in found.machines:
        node = by_mark.get(machine.uid) or by_name.get(machine.node)
        key = machine.namespace, machine.cluster
        if node is not None and _is_of(machine, node):
            proved.add(key)
            owners[node.name] = NodeOwner(machine=str(machine), owner=machine.owner, deployment=machine.deployment)
        elif node is not None:
            refuted[key] = f"its Machine {machine.name} refers to a different node named {node.name}"

    def why_not(api: str, namespace: str, cluster: str) -> str:
        """Why the object does not belong to this cluster; empty if it does. machine-controller always stores its
        objects in the cluster that they belong to.
        """
        if api == MACHINE_CONTROLLER:
            return ""
        key = namespace, cluster
        return refuted.get(key) or (
            "" if key in proved else f"no Machine of the Cluster {cluster} is a node of this cluster"
        )

    reasons = {f"MachineDeployment {one}": why_not(one.api, one.namespace, one.cluster) for one in found.deployments}
    return Machines(
        deployments=tuple(d for d in found.deployments if not why_not(d.api, d.namespace, d.cluster)),
        topologies=tuple(
            c for c in found.clusters if c.topology is not None and not why_not(c.api, c.namespace, c.name)
        ),
        owners=owners,
        elsewhere={name: why for name, why in reasons.items() if why},
        rolled_out_by={
            **{one.uid: one.rolled_out_by for one in found.deployments if one.rolled_out_by},
            **{one.uid: one.rolled_out_by for one in found.clusters if one.rolled_out_by},
        },
        unread=found.unread,
    )


def _is_of(machine: MachineObject, node: NodeObject) -> bool:
    """A name alone proves nothing: each cluster may have a `worker-1`."""
    return any(_proofs(machine, node))


def _proofs(machine: MachineObject, node: NodeObject) -> Iterator[bool]:
    yield node.labels.get(_OWNED_BY) == machine.uid
    if machine.node == node.name:
        yield machine.node_uid == node.uid
        # a different uid means a different Node, even if everything else matches
        if machine.node_uid in {"", node.uid}:
            yield machine.provider_id == node.provider_id != ""
            marks = node.annotations
            yield (marks.get(_NAMESPACE), marks.get(_MACHINE)) == (machine.namespace, machine.name)


def _owner_from_node(node: NodeObject) -> NodeOwner | None:
    """The owner that the Node itself names: its Machine may be in another cluster's API, or not readable here."""
    marks = node.annotations
    machine = marks.get(_MACHINE) or marks.get(_OWNER_NAME)
    if machine:
        owner = f"{marks.get(_OWNER_KIND, 'Machine')}/{marks.get(_OWNER_NAME, machine)}"
        return NodeOwner(machine=f"{marks.get(_NAMESPACE, '?')}/{machine}", owner=owner, here=False)
    if node.labels.get(_OWNED_BY):
        return NodeOwner(machine=f"uid {node.labels[_OWNED_BY]}", owner="Machine", here=False)
    return None
