"""Finds a cluster's nodes, with or without its API. Every source is followed, because any one of them can be wrong."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.facts.hosts.lines import Lines
from kubectl_upgrade.facts.nodes import known_nodes, read_nodes
from kubectl_upgrade.model.errors import AccessError, UpgradeError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.repair.discovery.data_tests import verify_data
from kubectl_upgrade.repair.discovery.node_state import Damaged, NodeState, observe
from kubectl_upgrade.repair.discovery.survey import Survey
from kubectl_upgrade.repair.plans.plan import is_node_address
from kubectl_upgrade.world import KnownNodes, Machine, World
from kubectl_upgrade.world.nodes.bundle import ARGUMENT

_API_SECONDS = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class Leads:
    """What is known about the cluster before any node is contacted. The search for nodes starts from this."""

    name: str
    ca_hashes: frozenset[str]
    """the hashes of the CAs in the kubeconfig"""
    server: str = ""
    """the host in the kubeconfig"""
    server_name: str = ""
    """the name that the API server's certificate must have"""
    hosts: tuple[str, ...] = ()
    """from --host"""
    control_planes: tuple[Machine, ...] = ()
    """the control planes that an earlier command has seen"""
    workers: tuple[Machine, ...] = ()
    from_plan: bool = False
    """the control planes include those of the plan that is being applied"""


async def discover(world: World, leads: Leads, snapshot: str = "", *, workers: bool = True) -> Survey:
    """Inspect every node that can be found. Raises AccessError if none of them is a control plane of this cluster.

    `snapshot` is the backup or file that --restore names, which is then inspected on each node too.
    """
    search = _Search(world, leads, snapshot)
    survey = search.survey
    survey.from_api, _ = await asyncio.gather(_from_api(world), search.from_hosts(leads.hosts))
    # several clusters can have the same CA, so the remembered nodes may be those of another one
    known = {machine.address for machine in (*survey.from_api, *(node.machine for node in survey.control_planes))}
    if leads.from_plan or not known or known.intersection(machine.address for machine in leads.control_planes):
        survey.remembered = leads.control_planes
        # a plan's addresses take precedence over the API's
        await search.follow(machine for machine in leads.control_planes if machine not in search.tried)
    await search.follow(())
    if not survey.knows_peers and leads.server:
        await search.from_hosts([leads.server])
    if not survey.control_planes:
        raise AccessError(
            "\n  ".join((f"found no control plane node of {leads.name} over ssh", *survey.failures.values())),
            fix="name one, or several: kubectl upgrade-cp plan --repair --host ADDRESS -o FILE",
        )
    await verify_data(world, survey)
    await search.follow(())  # a write-ahead log may know members that its database lacks
    await run_limited(search.probe_peers_from, survey.control_planes)
    if workers:
        remembered = leads.workers if survey.remembered and not survey.listed("control-plane") else ()
        await run_limited(search.worker, [*survey.listed("worker"), *remembered])
    return survey


async def remember(world: World, survey: Survey, leads: Leads) -> None:
    """Save the nodes for the next command. A control plane is not forgotten just because it is unreachable."""
    if len({node.services.service_account_key for node in survey.control_planes}) > 1:
        return  # a wrong --host has led to another cluster
    absent = [
        missing.machines[0]
        for missing in survey.absent()
        if missing.current or missing.machines[0] in survey.remembered
    ]
    workers = survey.listed("worker")
    if not survey.listed("control-plane"):
        workers = [node.machine for node in survey.workers]
        if survey.remembered:
            workers += leads.workers
    nodes = KnownNodes((*(node.machine for node in survey.control_planes), *absent), tuple(dict.fromkeys(workers)))
    await world.state.remember_nodes(survey.control_planes[0].ca_hash, nodes)


async def _from_api(world: World) -> tuple[Machine, ...]:
    """Return the control planes that the kubeconfig's API server lists, or none if it does not respond quickly."""
    with suppress(UpgradeError, TimeoutError):
        nodes = known_nodes(await asyncio.wait_for(read_nodes(world.cluster), _API_SECONDS))
        return tuple(machine for machine in nodes.control_planes if is_node_address(machine.address))
    return ()


@dataclass(slots=True)
class _Search:
    """One search for nodes. Its methods add what they find to `survey`."""

    world: World
    leads: Leads
    snapshot: str
    survey: Survey = field(default_factory=Survey)
    tried: set[Machine] = field(default_factory=set)

    async def from_hosts(self, hosts: Iterable[str]) -> None:
        """Inspect these hosts, and then the control planes that they know of.

        A host may be a virtual IP, which can move to another node during the repair, so a node's own address is
        preferred.
        """
        nodes = [node for node in await asyncio.gather(*(self._observe(Machine(h, h)) for h in hosts)) if node]
        self._add(node for node in nodes if node.services.address in {"", node.machine.address})
        await self.follow(Machine(node.name, node.services.address) for node in nodes if node.is_control_plane)
        # Where a node's own address has not worked, keep the given one. The kubeconfig's server may be a load balancer,
        # so it is kept only if etcd has a single member.
        self._add(n for n in nodes if n.machine.address != self.leads.server or (n.data and len(n.data.members) == 1))
        await self.follow(())

    async def follow(self, machines: Iterable[Machine]) -> None:
        """Inspect these machines, if any, and then every control plane that the nodes found so far know of."""

        async def visit(machine: Machine) -> None:
            self._add(filter(None, [await self._observe(machine)]))

        def untried() -> list[Machine]:
            """For each control plane that is still absent, the next of its addresses to try."""
            left = ([m for m in missing.machines if m not in self.tried] for missing in self.survey.absent())
            return [machines[0] for machines in left if machines]

        await run_limited(visit, [machine for machine in machines if machine.name not in self.survey.nodes])
        while new := untried():
            await run_limited(visit, new)

    async def probe_peers_from(self, node: NodeState) -> None:
        """Test from this node whether the peer ports of other etcd members are reachable, and record the results.

        A node that ssh cannot reach may still run its member, and a member without quorum may be cut off by a firewall.
        """
        if node.etcd is None:
            return
        hosts = {host for missing in self.survey.absent() for host in missing.addresses}
        if not node.etcd.quorum:
            hosts |= {member.host for member in self.survey.members if not node.etcd.is_member(member)}
        if arguments := sorted(filter(ARGUMENT.fullmatch, hosts)):
            outputs = await self.world.nodes.probe(node.machine, [" ".join(("repair-peers", *arguments))])
            for result in ("listening", "refused", "silent"):
                for host in Lines(outputs["repair-peers"].text).all(result):
                    self.survey.connections[node.name, host] = result

    async def worker(self, machine: Machine) -> None:
        """Inspect a worker, and accept it only if it reports the expected name and is not a control plane.

        Otherwise a compromised worker could claim another node's certificate, or the newest etcd data.
        """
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
