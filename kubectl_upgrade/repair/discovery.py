"""Finds a cluster's nodes without its API: any control plane knows the others from etcd's member list."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.facts.hosts.lines import Lines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import AccessError, UpgradeError
from kubectl_upgrade.model.text import natural
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.repair.node_state import Damaged, Data, Member, NodeState, observe
from kubectl_upgrade.repair.plan import is_node_address
from kubectl_upgrade.world import Machine, World
from kubectl_upgrade.world.bundle import ARGUMENT

_API_SECONDS = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Leads:
    """What this machine knows about the cluster."""

    name: str
    ca_hashes: frozenset[str]
    """of the CAs in the kubeconfig"""
    server: str = ""
    """the host in the kubeconfig"""
    server_name: str = ""
    """the name that the API server's certificate must have"""
    hosts: tuple[str, ...] = ()
    """from --host"""
    control_planes: tuple[Machine, ...] = ()
    """from an earlier plan"""
    workers: tuple[Machine, ...] = ()


@dataclass(slots=True)
class Survey:
    """The nodes that were found."""

    nodes: dict[str, NodeState] = field(default_factory=dict)
    failures: dict[Machine, str] = field(default_factory=dict)
    """why each of the other machines could not be inspected"""
    remembered: tuple[Machine, ...] = ()
    """the control planes of an earlier plan"""
    damaged: set[Machine] = field(default_factory=set)
    """the failures that did answer"""
    listening: set[str] = field(default_factory=set)
    """the addresses of absent control planes at which etcd is running"""

    @property
    def knows_peers(self) -> bool:
        """Has any node been found that knows the other control planes?"""
        return bool(self.members or self.listed("control-plane"))

    @property
    def control_planes(self) -> list[NodeState]:
        return [self.nodes[name] for name in sorted(self.nodes, key=natural) if self.nodes[name].is_control_plane]

    @property
    def workers(self) -> list[NodeState]:
        return [self.nodes[name] for name in sorted(self.nodes, key=natural) if not self.nodes[name].is_control_plane]

    def not_ready(self) -> tuple[str, ...]:
        """The Nodes that are not Ready, if any API server works."""
        return next((node.services.not_ready for node in self.control_planes if node.serves), ())

    def listed(self, role: str) -> list[Machine]:
        """The Nodes with this role, if any API server works."""
        lists = (node.services.nodes for node in self.control_planes if node.serves and node.services.nodes)
        return [machine for machine, has in next(lists, {}).items() if has == role and is_node_address(machine.address)]

    @property
    def members(self) -> tuple[Member, ...]:
        """etcd's members according to a member with quorum, or else the newest data. Empty if no data is readable."""
        known = [(n.etcd.quorum, n.data.revision, n.data.members) for n in self.control_planes if n.etcd and n.data]
        return max(known, key=lambda one: one[:2])[2] if known else ()

    def absent(self) -> list[Machine]:
        """The control planes that the cluster has, or may have, and that were not found."""
        urls = {node.etcd.peer_url for node in self.control_planes if node.etcd}
        expected = self.listed("control-plane")
        certain = bool(expected or self.members)
        members = self.members if certain else self._possible_members()
        expected += [member.machine for member in members if member.peer_url not in urls]
        expected += [] if certain else self.remembered
        seen = {word for node in self.control_planes for word in (node.name, node.machine.address)}
        absent = []
        for machine in expected:
            if seen.isdisjoint((machine.name, machine.address)):
                absent.append(machine)
                seen |= {machine.name, machine.address}
        return absent

    def hosts_of(self, machine: Machine) -> set[str]:
        """etcd may use another network than ssh."""
        return {machine.address, *(one.machine.address for one in self.members if one.name == machine.name)}

    def _possible_members(self) -> Iterator[Member]:
        for node in self.control_planes:
            yield from node.snapshot.members if isinstance(node.snapshot, Data) else ()
            yield from node.etcd.initial_members if node.etcd else ()


async def discover(world: World, leads: Leads, snapshot: str = "", *, workers: bool = True) -> Survey:
    """Inspect every node that can be found. Raises AccessError if none of them is a control plane of this cluster."""
    search = _Search(world, leads, snapshot)
    survey = search.survey
    await search.from_hosts(leads.hosts)
    # several clusters can have the same CA, so the hosts that the operator names take precedence
    if not survey.control_planes or any(node.machine in leads.control_planes for node in survey.control_planes):
        survey.remembered = leads.control_planes
        await search.follow(leads.control_planes)
    if not survey.knows_peers:
        await search.follow(await _from_api(world))
    if not survey.knows_peers and leads.server:
        await search.from_hosts([leads.server])
    if not survey.control_planes:
        raise AccessError(
            "\n  ".join((f"found no control plane node of {leads.name} over ssh", *survey.failures.values())),
            fix="name one, or several: kubectl upgrade-cp plan --repair --host ADDRESS -o FILE",
        )
    await run_limited(search.probe_absent_from, survey.control_planes)
    if workers:
        remembered = leads.workers if survey.remembered and not survey.listed("control-plane") else ()
        await run_limited(search.worker, [*survey.listed("worker"), *remembered])
    return survey


async def _from_api(world: World) -> list[Machine]:
    with suppress(UpgradeError, TimeoutError):
        nodes = await asyncio.wait_for(read_nodes(world.cluster), _API_SECONDS)
        return [Machine(node.name, node.internal_ip) for node in nodes if node.control_plane and node.internal_ip]
    return []


@dataclass(slots=True)
class _Search:
    world: World
    leads: Leads
    snapshot: str
    survey: Survey = field(default_factory=Survey)
    tried: set[Machine] = field(default_factory=set)

    async def from_hosts(self, hosts: Iterable[str]) -> None:
        """A host may be a virtual IP, which can move to another node during the repair. Prefer a node's own address."""
        found = [node for node in await asyncio.gather(*(self._observe(Machine(h, h)) for h in hosts)) if node]
        self._add(node for node in found if node.services.address in {"", node.machine.address})
        await self.follow(Machine(node.name, node.services.address) for node in found if node.is_control_plane)
        self._add(n for n in found if n.machine.address != self.leads.server or (n.data and len(n.data.members) == 1))
        await self.follow(())

    async def follow(self, machines: Iterable[Machine]) -> None:
        """Inspect these machines, and then the control planes that they know of."""

        async def visit(machine: Machine) -> None:
            self._add(filter(None, [await self._observe(machine)]))

        wanted = [machine for machine in machines if machine.name not in self.survey.nodes]
        while new := [one for one in dict.fromkeys((*wanted, *self.survey.absent())) if one not in self.tried]:
            await run_limited(visit, new)

    async def probe_absent_from(self, node: NodeState) -> None:
        """A node that ssh cannot reach may still run its etcd member."""
        hosts = [host for one in self.survey.absent() for host in self.survey.hosts_of(one) if ARGUMENT.fullmatch(host)]
        if hosts and node.etcd:
            outputs = await self.world.nodes.probe(node.machine, [" ".join(("repair-peers", *hosts))])
            self.survey.listening.update(Lines(outputs["repair-peers"].text).all("listening"))

    async def worker(self, machine: Machine) -> None:
        """A worker is not trusted to say which node it is: it could claim another's certificate, or the newest data."""
        node = None if machine.name in self.survey.nodes else await self._observe(machine)
        if node and (node.name != machine.name or node.is_control_plane):
            self.survey.failures[machine] = f"the machine at {machine.address} is not the worker {machine.name}"
        elif node:
            self._add([node])

    async def _observe(self, machine: Machine) -> NodeState | None:
        self.tried.add(machine)
        node = await observe(self.world, machine, self.leads.ca_hashes, self.snapshot)
        if isinstance(node, Unknown):
            self.survey.failures[machine] = node.reason
            self.survey.damaged.update([machine] if isinstance(node, Damaged) else [])
            return None
        return node

    def _add(self, nodes: Iterable[NodeState]) -> None:
        for node in nodes:
            if is_node_address(node.machine.address):
                self.survey.nodes.setdefault(node.name, node)
            else:
                self.survey.failures[node.machine] = f"a plan needs the IP address of {node.name}: pass it with --host"
