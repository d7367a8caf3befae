"""Judges the rollout of a MachineDeployment or MachinePool by the Machines that it owns, and by their Nodes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.facts.forbidden import FORBIDDEN
from kubectl_upgrade.facts.machines.objects import (
    current_set,
    is_current,
    owns,
    pool_object,
    rollout,
    spec_version,
    strategy_of,
    version_in,
)
from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.model.cluster.machines import ClusterObject, MachineApi
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.versions import Version, parse_version
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import Cluster, Json


@dataclass(frozen=True, slots=True, kw_only=True)
class Group:
    """A MachineDeployment or MachinePool, with everything that belongs to it."""

    api: MachineApi
    kind: str
    raw: Json
    sets: tuple[Json, ...] = ()
    machines: tuple[Json, ...] = ()
    """oldest first"""
    nodes: tuple[NodeObject, ...] = ()

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"

    @property
    def namespace(self) -> str:
        return str(self.raw["metadata"]["namespace"])

    @property
    def name(self) -> str:
        return str(self.raw["metadata"]["name"])

    @property
    def version(self) -> Version | None:
        return spec_version(self.api, self.raw)

    @property
    def on_delete(self) -> bool:
        """Its Machines are only replaced when somebody deletes them."""
        return strategy_of(self.raw["spec"]).get("type") == "OnDelete"

    @property
    def old_nodes(self) -> list[NodeObject]:
        """The Nodes whose kubelet differs from its spec."""
        version = self.version
        return [node for node in self.nodes if node.kubelet != version]

    @property
    def wrong_nodes(self) -> list[NodeObject]:
        """Those of them that were created from its current template. A Node that is not Ready does not count, because
        it may be left over from an earlier Machine on the same host.
        """
        current = {current_set(self.raw, self.sets)}
        names = {node_name(machine) for machine in self.machines if is_current(machine, current)}
        return [node for node in self.old_nodes if node.name in names and node.ready]

    @property
    def remaining(self) -> str:
        """What its rollout still lacks; empty if it is complete.

        The counts in the status are not enough. Cluster API counts an old Machine as updated until it has reconciled
        it, and machine-controller omits Machines that are being deleted, whose drain may hang.
        """
        counts = rollout(self.raw)
        if self.kind == "MachinePool":
            ready = sum(node.ready and node.kubelet == self.version for node in self.nodes)
            progress = f"{ready} of {counts.wanted} Nodes are Ready at {self.version}, {len(self.old_nodes)} old left"
            return progress if self.old_nodes or ready < counts.wanted else ""
        if self.on_delete and counts.observed:
            return ""
        if not counts.done:
            return str(counts)
        if deleting := sum(bool(machine["metadata"].get("deletionTimestamp")) for machine in self.machines):
            return f"{several(deleting, 'old Machine')} still being deleted"
        names, version = {node.name for node in self.old_nodes}, self.version
        old = sum(
            node_name(machine) in names or parse_version(version_in(self.api, machine["spec"])) != version
            for machine in self.machines
        )
        return f"{several(old, 'old Machine')} left" if old else ""


def node_name(machine: Json) -> str:
    """The name of a Machine's Node; empty if none has joined."""
    return str(((machine.get("status") or {}).get("nodeRef") or {}).get("name", ""))


async def read_deployments(
    cluster: Cluster, api: MachineApi, deployments: Sequence[Json], nodes: Sequence[NodeObject]
) -> list[Group]:
    """Find what these MachineDeployments of one namespace own. Their selectors prove nothing: they may be equal."""
    if not deployments:
        return []
    namespace = deployments[0]["metadata"]["namespace"]
    # Machines first, so that the MachineSet of a new Machine is never missing
    machines = await _list(cluster, api, namespace, "machines")
    machines.sort(key=lambda raw: str(raw["metadata"].get("creationTimestamp", "")))
    sets = {raw["metadata"]["uid"]: raw for raw in await _list(cluster, api, namespace, "machinesets")}
    groups = []
    for raw in deployments:
        own = tuple(machine for machine in machines if _owns_machine(raw, machine, sets))
        names = set(map(node_name, own))
        own_sets = tuple(machine_set for machine_set in sets.values() if owns(raw, machine_set))
        own_nodes = tuple(node for node in nodes if node.name in names)
        groups.append(Group(api=api, kind="MachineDeployment", raw=raw, sets=own_sets, machines=own, nodes=own_nodes))
    return groups


async def read_pools(cluster: Cluster, owner: ClusterObject, nodes: Sequence[NodeObject]) -> list[Group]:
    """The MachinePools to which a topology passes its version, unless they are paused."""
    if all(kind != "MachinePool" for kind, _ in owner.workers):
        return []
    groups = []
    machines = await _list(cluster, owner.api, owner.namespace, "machines")
    for raw in await _list(cluster, owner.api, owner.namespace, "machinepools"):
        pool = pool_object(owner.api, raw)
        held = pool.paused or (pool.kind, pool.topology_name) in owner.deferred
        if pool.topology and pool.cluster == owner.name and not held:
            own = tuple(machine for machine in machines if owns(raw, machine))
            own_nodes = tuple(node for node in nodes if node.uid in pool.node_uids)
            groups.append(Group(api=owner.api, kind=pool.kind, raw=raw, machines=own, nodes=own_nodes))
    return groups


def _owns_machine(deployment: Json, machine: Json, sets: Mapping[str, Json]) -> bool:
    owner = controller(machine)
    if owner is None or owner["kind"] != "MachineSet":
        return False
    if owner["uid"] in sets:
        return owns(deployment, sets[owner["uid"]])
    # machine-controller may delete an old MachineSet while its last Machines are still being drained
    return bool(owner["name"].rpartition("-")[0] == deployment["metadata"]["name"])


async def _list(cluster: Cluster, api: str, namespace: str, resource: str) -> list[Json]:
    """List a resource. The result is empty without the permission, which the checks report; other errors are raised."""
    try:
        return await cluster.list(f"/apis/{api}/namespaces/{namespace}/{resource}")
    except ApiError as error:
        if error.status != FORBIDDEN or error.starting:
            raise
        return []
