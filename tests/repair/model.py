"""A simulated cluster for repairs: what is on each node's disk, which etcd members run, and which have quorum."""

from __future__ import annotations

import json
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import count

from kubectl_upgrade.simulation.identity import certificate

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
    """`header`: visible in the first pages; `pages`: only when all are read"""
    full: bool = False


@dataclass
class Node:
    name: str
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
    expired: bool = False
    ca: str = CA
    edits: dict[str, str] = field(default_factory=dict)
    """replacements in the output of its facts"""
    fence: object = None
    suspended: object = None
    units: dict = field(default_factory=dict)
    keep: dict = field(default_factory=dict)

    @property
    def kubelet(self):
        return "inactive" if self.held or self.stopped else "activating" if self.expired else "active"

    @property
    def runs_etcd(self):
        return bool(self.up and self.kubelet == "active" and self.data and not self.data.damage)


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
                node.data = replace(leader.data, member=node.data.member, full=node.data.full)
            if leader.data.revision < self.served_revision:
                self.violations.append("the revision went backwards")
            if sum(learner for _, _, learner in leader.data.members) > 1:
                self.violations.append("two learners")
            self.served_revision = leader.data.revision
        for node in self.nodes.values():
            if node.control_plane and node.up and node.kubelet == "active" and node.data is None:
                self.violations.append(f"{node.name} started without data")

    def fact(self, node, name, now):
        """What the script prints."""
        scripts = {
            "identity": lambda: [f"kubelet {certificate(0, 1, f'system:node:{node.name}')}", f"authority {node.ca}"],
            "certificates": lambda: self._certificates(node, now),
            "repair-node": lambda: self._services(node),
            "repair-etcd": lambda: self._etcd(node) if node.control_plane else [],
            "repair-snapshot": lambda: [*self._data(node.backup, 86400), f"fingerprint {CA}"] if node.backup else [],
            "backups": lambda: [f"backup {BACKUP} {NOW - 86400} 9 yes api:v1.36.1 -"] if node.backup else [],
            "repair-peers": lambda: [f"listening {one.address}" for one in self.nodes.values() if one.runs_etcd],
            "last-output": list,
        }
        text = "\n".join(scripts[name]())
        for old, new in node.edits.items():
            text = text.replace(old, new)
        return text

    def _certificates(self, node, now):
        leaf = certificate(NOW - YEAR, NOW - 86400 if node.expired else NOW + YEAR)
        yield from (f"now {now}", f"certificate kubelet - {leaf}")
        if node.control_plane:
            yield from (f"authority ca yes {certificate(0, NOW + 9 * YEAR)}", f"certificate admin.conf ca {leaf}")

    def _services(self, node):
        yield f"kubelet {node.kubelet}"
        yield from ["held yes"] if node.held else []
        if node.control_plane:
            yield from ("service-account-key 5a", f"manifests sha256:{'d' * 64}", f"address {node.address}")
            yield from ("image kube-apiserver:v1.36.3", "free work 9000000 /var/lib", "free data 8000000 /var/lib/etcd")
            yield f"readyz {'ok' if self.has_quorum(node) else '[-]etcd failed'}"
            for one in map(self.nodes.get, sorted(self.listed) if self.has_quorum(node) else ()):
                yield f"node {one.name} {'control-plane' if one.control_plane else 'worker'} {one.address}"

    def _data(self, data, age):
        yield from (f"revision {data.revision}", "bytes 4194304", f"written {NOW - age}")
        for member, name, learner in data.members:
            yield f"member {member} {str(learner).lower()} https://{self.nodes[name].address}:2380 {name}"

    def _etcd(self, node):
        yield from (f"peer-url https://{node.address}:2380", f"client-url https://{node.address}:2379", "tag 3.6.5-0")
        data = node.data or (node.old_data[-1] if node.held and node.old_data else None)
        if data and data.damage != "header":
            yield from self._data(data, 600)
        if not node.runs_etcd:
            yield "error panic: freepages: failed to get all reachable pages"
            return
        status = {"header": {"cluster_id": data.cluster, "member_id": int(data.member, 16), "revision": data.revision}}
        if self.has_quorum(node):
            status["leader"] = int(self.connected(node)[0].data.member, 16)
            alarms = [{"memberID": int(member, 16), "alarm": alarm} for alarm, member in data.alarms]
            yield f"alarms {json.dumps({'alarms': alarms})}"
        yield from ("running yes", f"status {json.dumps([{'Status': status}])}")
        yield from [] if data.objects else ["empty yes"]
