"""The nodes that a repair has found, and the control planes that are missing according to any source."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from kubectl_upgrade.repair.discovery.etcd_state import Data, Member
from kubectl_upgrade.repair.discovery.node_state import NodeState, is_node_name
from kubectl_upgrade.repair.plans.plan import is_node_address
from kubectl_upgrade.text.formatting import natural_sort_key
from kubectl_upgrade.world import Machine

# the peer URL of a member that was restored with etcd's defaults
_LOOPBACK = frozenset({"localhost", "127.0.0.1", "::1"})


@dataclass(frozen=True, slots=True)
class _Source:
    """Something that lists control planes."""

    name: str
    current: bool
    """False if it may still list one that has been removed"""


@dataclass(slots=True)
class Absent:
    """A control plane that some source names, but that could not be inspected."""

    machines: list[Machine]
    """its name and address according to each source; those of its Node and its etcd member can differ"""
    source: str
    """the source that names it, for messages, such as `the API` or `etcd`"""
    current: bool
    """False if only a source that may be outdated knows it"""

    @property
    def aliases(self) -> set[str]:
        return {word for machine in self.machines for word in (machine.name, machine.address)}

    @property
    def addresses(self) -> set[str]:
        return {machine.address for machine in self.machines}


@dataclass(slots=True)
class Survey:
    """Everything that was observed on the cluster's nodes over ssh."""

    nodes: dict[str, NodeState] = field(default_factory=dict)
    """the nodes that could be inspected, by name"""
    failures: dict[Machine, str] = field(default_factory=dict)
    """why each of the other machines could not be inspected"""
    from_api: tuple[Machine, ...] = ()
    """the control planes according to the kubeconfig's API server"""
    remembered: tuple[Machine, ...] = ()
    """the control planes that an earlier command has seen"""
    damaged: set[Machine] = field(default_factory=set)
    """the machines in `failures` that responded and could start an etcd member"""
    connections: dict[tuple[str, str], str] = field(default_factory=dict)
    """a node and a peer's host → whether etcd's peer port there is `listening`, `refused` or `silent`"""
    hashes_agree: bool = False
    """whether a majority of the members has the same data. It matters only during etcd's alarm CORRUPT"""

    @property
    def knows_peers(self) -> bool:
        """Has any node been found that knows the other control planes?"""
        return bool(self.members or self.listed("control-plane"))

    @property
    def control_planes(self) -> list[NodeState]:
        return [
            self.nodes[name] for name in sorted(self.nodes, key=natural_sort_key) if self.nodes[name].is_control_plane
        ]

    @property
    def workers(self) -> list[NodeState]:
        return [
            self.nodes[name]
            for name in sorted(self.nodes, key=natural_sort_key)
            if not self.nodes[name].is_control_plane
        ]

    @property
    def has_quorum(self) -> bool:
        return any(node.etcd and node.etcd.quorum for node in self.control_planes)

    @property
    def listening(self) -> set[str]:
        """The hosts whose etcd peer port has accepted a connection from some control plane."""
        return {host for (_, host), result in self.connections.items() if result == "listening"}

    def not_ready(self) -> tuple[str, ...]:
        """The Nodes that are not Ready, if any API server works."""
        return next((node.services.not_ready for node in self.control_planes if node.serves), ())

    def listed(self, role: str) -> list[Machine]:
        """The Nodes with this role, according to all API servers that work."""
        roles = {name: has for node in self.control_planes if node.serves for name, has in node.services.nodes.items()}
        return [machine for machine, has in roles.items() if has == role and is_node_address(machine.address)]

    @property
    def members(self) -> tuple[Member, ...]:
        """etcd's member list, or an empty one if no data is readable.

        It comes from the most credible member: one with quorum, then one without damage, then the newest revision.
        """
        known = [
            ((node.etcd.quorum, not node.etcd.damage, node.data.revision), node.data.members)
            for node in self.control_planes
            if node.etcd and node.data
        ]
        return max(known, key=lambda ranked: ranked[0])[1] if known else ()

    @property
    def majority(self) -> int:
        """How many voting members etcd needs for quorum."""
        return sum(not member.learner for member in self.members) // 2 + 1

    def member_of(self, node: NodeState) -> Member | None:
        return next((member for member in self.members if node.etcd and node.etcd.is_member(member)), None)

    def absent(self) -> list[Absent]:
        """Return the control planes that some source names, but that could not be inspected.

        Entries of different sources that share a name or an address are merged into one.
        """
        present = {word for node in self.control_planes for word in (node.name, node.machine.address)}
        absent: list[Absent] = []
        for machine, source in self._expected():
            aliases = {machine.name, machine.address}
            if aliases & present or (machine.name in self.nodes and not source.current):
                continue
            if same := next((other for other in absent if other.aliases & aliases), None):
                same.machines.append(machine)
                if source.current and not same.current:
                    same.source, same.current = source.name, True
            else:
                absent.append(Absent([machine], source.name, source.current))
        return absent

    def _expected(self) -> Iterator[tuple[Machine, _Source]]:
        """Yield each control plane that a source names, with that source.

        Nodes come before etcd members, because the operator knows a machine by the name of its Node.
        """
        for machine in (*self.listed("control-plane"), *self.from_api):
            yield machine, _Source("the API", current=True)
        for machine in self.remembered:
            yield machine, _Source("an earlier command", current=not self.knows_peers)
        for members, source in self._member_lists():
            for member in members:
                if self._is_missing(member, source):
                    name = member.name if is_node_name(member.name) else member.host
                    yield Machine(name, member.host), source

    def _member_lists(self) -> Iterator[tuple[tuple[Member, ...], _Source]]:
        yield self.members, _Source("etcd", current=True)
        for node in self.control_planes:
            if node.data:
                yield node.data.members, _Source(f"the database on {node.name}", current=False)
            if isinstance(node.snapshot, Data):
                yield node.snapshot.members, _Source("the snapshot", current=False)
            if node.etcd and not self.knows_peers:
                yield node.etcd.initial_members, _Source(f"etcd's manifest on {node.name}", current=True)

    def _is_missing(self, member: Member, source: _Source) -> bool:
        """Whether the member should exist, but runs on none of the nodes that were found."""
        if member.host in _LOOPBACK:
            return False
        etcds = (node.etcd for node in self.control_planes if node.etcd)
        if any(etcd.is_member(member) or etcd.peer_url == member.peer_url for etcd in etcds):
            return False
        was_removed = any(member.id in node.data.removed for node in self.control_planes if node.data)
        return source.current or not was_removed
