"""A simulated cluster for repairs: what is on each node's disk, which etcd members run, and which have quorum."""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import count

from kubectl_upgrade.simulation.helper import NodeWithHelper

CA = f"sha256:{'c' * 64}"
START = datetime(2026, 12, 1, tzinfo=UTC)
NOW = int(START.timestamp())
YEAR = 365 * 86400
BACKUP = "1a2b3c4d-v1.37.3"


@dataclass(frozen=True)
class Data:
    cluster: int
    member: str
    members: tuple[tuple[str, str, bool], ...]
    """ID, node, and whether it is a learner"""
    revision: int
    objects: frozenset[str]
    alarms: frozenset[tuple[int, str]] = frozenset()
    damage: str = ""
    """`header`: visible in the first pages; `pages`: only when all are read; `log`: the database is usable"""
    full: bool = False
    hash: int = 1
    """differs if a value was changed on disk"""


@dataclass
class Node(NodeWithHelper):
    address: str
    control_plane: bool
    data: Data | None = None
    old_data: list[Data] = field(default_factory=list)
    staged: Data | None = None
    backup: Data | None = None
    recorded_revision: int = 0
    up: bool = True
    ssh: bool = True
    held: bool = False
    stopped: bool = False
    """an operator has stopped the kubelet"""
    isolated: bool = False
    crash: str = ""
    """the error with which etcd exits, although its data may be intact"""
    expired: bool = False
    ca: str = CA
    edits: dict[str, str] = field(default_factory=dict)
    """replacements in the output of its facts"""
    health: tuple[str, ...] = ()
    """further lines of that fact"""
    limits: tuple[str, ...] = ()
    """lines of the fact repair-limits"""
    blocked: tuple[str, ...] = ()
    """each HOST:PORT that a firewall keeps it from connecting to"""
    keep: dict = field(default_factory=dict)

    @property
    def kubelet(self):
        return "inactive" if self.held or self.stopped else "activating" if self.expired else "active"

    @property
    def runs_etcd(self):
        return bool(self.up and self.kubelet == "active" and self.data and not self.data.damage and not self.crash)


class Cluster:
    def __init__(self, control_planes=3, workers=1):
        nodes = [Node(f"cp{n}", f"192.0.2.{10 + n}", control_plane=True) for n in range(1, control_planes + 1)]
        members = tuple((f"a{n}", node.name, False) for n, node in enumerate(nodes))
        for (member, _, _), node in zip(members, nodes, strict=True):
            node.data = Data(1, member, members, 50_000, frozenset({"first", "last"}))
            node.backup = replace(node.data, revision=20_000, objects=frozenset({"first"}))
        nodes += [Node(f"w{n}", f"192.0.2.{100 + n}", control_plane=False) for n in range(1, workers + 1)]
        self.nodes = {node.name: node for node in nodes}
        self.listed = set(self.nodes)
        self.ids = count(0xB0)
        self.served_revision = 50_000
        self.undecryptable = False
        self.rejects_writes = set()
        """the nodes whose API servers do"""
        self.violations = []

    def change(self, names, **fields):
        """Change nodes, or their data."""
        for node in map(self.nodes.get, names.split()):
            for name, value in fields.items():
                if hasattr(node, name):
                    setattr(node, name, value)
                else:
                    node.data = replace(node.data, **{name: value})
        return self

    def connected(self, node):
        """The running members of this node's etcd cluster."""
        ids = {member for member, _, _ in node.data.members}
        running = (one for one in self.nodes.values() if one.runs_etcd and not one.isolated)
        return [one for one in running if one.data.cluster == node.data.cluster and one.data.member in ids]

    def has_quorum(self, node):
        if not node.runs_etcd or node.isolated:
            return False
        newest = max((one.data for one in (node, *self.connected(node))), key=lambda data: data.revision)
        voters = {member for member, _, learner in newest.members if not learner}
        present = {one.data.member for one in self.connected(node)}
        return node.data.member in voters and len(voters & present) > len(voters) // 2

    def commit(self, node, **changes):
        self.settle()
        node.data = replace(node.data, revision=node.data.revision + 1, **changes)
        self.settle()

    def settle(self):
        """Let the members catch up, and check the invariants of a repair."""
        serving = [node for node in self.nodes.values() if self.has_quorum(node) and node.data.objects]
        if len({node.data.cluster for node in serving}) > 1:
            self.violations.append("two etcd clusters")
        elif serving:
            leader = max(serving, key=lambda node: node.data.revision)
            for node in self.connected(leader):
                node.data = replace(leader.data, member=node.data.member, full=node.data.full, hash=node.data.hash)
            if leader.data.revision < self.served_revision:
                self.violations.append("the revision went backwards")
            if sum(learner for _, _, learner in leader.data.members) > 1:
                self.violations.append("two learners")
            self.served_revision = leader.data.revision
        for node in self.nodes.values():
            if node.control_plane and node.up and node.kubelet == "active" and node.data is None:
                self.violations.append(f"{node.name} started without data")
