"""What a repair observes on one node, apart from the details of etcd in etcd_state.py."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import get_args

from kubectl_upgrade.causes import Cause, first_cause
from kubectl_upgrade.facts.hosts.certificates import certificates
from kubectl_upgrade.facts.hosts.health import health
from kubectl_upgrade.facts.hosts.lines import Lines, read
from kubectl_upgrade.facts.hosts.machine import identity
from kubectl_upgrade.facts.hosts.runs import backups, run
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.host.health import Health
from kubectl_upgrade.model.plan.types import NodeName
from kubectl_upgrade.model.run.node_records import Backup
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.repair.discovery.etcd_state import Data, Etcd, etcd, parse_data
from kubectl_upgrade.repair.discovery.node_limits import NodeLimits, node_limits
from kubectl_upgrade.repair.plans.steps import source_argument
from kubectl_upgrade.world import Machine, World
from kubectl_upgrade.world.ssh.errors import UNKNOWN_HOST_KEY

_NODE_NAME = re.compile(get_args(NodeName)[1].regex)
# a certificate that expires this soon would not last through the repair
_MARGIN_SECONDS = 3600


class Damaged(Unknown):
    """A machine that answers and could start an etcd member, but cannot be identified or inspected."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Services:
    """A node's kubelet, disks and Kubernetes components."""

    kubelet: str
    """its state in systemd"""
    held: bool
    """an unfinished repair keeps the kubelet stopped"""
    manifests: str
    """the hash of kubeadm's static pod manifests; empty on a worker"""
    service_account_key: str
    address: str
    version: Version | None
    free: Mapping[str, tuple[int, str]]
    """`work`, `kubelet`, `backups` or `data` → free bytes, and the directory"""
    missing: tuple[str, ...]
    """the static pod manifests that are missing"""
    outdated: tuple[str, ...]
    """the components that were started before their kubeconfig last changed"""
    readyz: str
    not_ready: tuple[str, ...]
    """the Nodes that this API server lists as not Ready"""
    nodes: Mapping[Machine, str]
    """each Node with its role, if this API server lists them"""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeState:
    """A node that has proved that it belongs to the cluster."""

    machine: Machine
    ca_hash: str
    clock_offset: int
    """how many seconds its clock is ahead of this machine's, at least"""
    limits: NodeLimits
    certificates: Certificates
    services: Services
    health: Maybe[Health]
    etcd: Etcd | None
    run: str
    """the ID of the unfinished run that has claimed the node; empty if there is none, or it is unknown"""
    backups: tuple[Backup, ...] = ()
    snapshot: Maybe[Data | None] = None

    @property
    def name(self) -> str:
        return self.machine.name

    @property
    def is_control_plane(self) -> bool:
        return bool(self.services.manifests)

    @property
    def data(self) -> Data | None:
        return self.etcd.data if self.etcd else None

    @property
    def serves(self) -> bool:
        """Whether its API server is ready, and is not backed by an etcd member that has started without its data."""
        return self.services.readyz == "ok" and not (self.etcd and self.etcd.empty)

    @property
    def cause(self) -> Cause | None:
        """The first failed test in the chain from the container runtime to the pod network, if there is one."""
        return None if isinstance(self.health, Unknown) else first_cause(self.name, self.health)

    def expired(self) -> dict[str, int]:
        """Name → expiry time of each certificate that has expired, or is about to."""
        now = self.certificates.now
        # a kubelet rotates even a short-lived certificate by itself, as long as that is valid
        return {
            c.name: c.ends
            for c in self.certificates.certificates
            if c.ends < now + (_MARGIN_SECONDS if c.authority else 0)
        }


def is_node_name(text: str) -> bool:
    """Whether a plan may contain this as the name of a node."""
    return _NODE_NAME.fullmatch(text) is not None


async def observe(world: World, machine: Machine, ca_hashes: frozenset[str], snapshot: str = "") -> Maybe[NodeState]:
    """Inspect a machine. The result has the node's own name, and is Unknown unless it trusts one of these CAs."""
    facts = ["certificates", "identity", "run", "repair-etcd", "repair-node", "repair-limits", "health", "backups"]
    if snapshot:
        facts.append(f"repair-snapshot {source_argument(snapshot)}")
    before = int(world.clock.now().timestamp())
    try:
        outputs = await world.nodes.probe(machine, facts)
    except AccessError as error:
        # `host-keys`, which the error suggests, needs the API
        confirm = f"log in once to confirm its key: ssh {machine.address}"
        fix = confirm if UNKNOWN_HOST_KEY in error.message else error.fix
        return Unknown(f"{error.message}; {fix}" if fix else error.message)
    after = int(world.clock.now().timestamp())
    who, pki = identity(outputs["identity"]), certificates(outputs["certificates"])
    services, member = read(outputs["repair-node"], _services), etcd(outputs["repair-etcd"])
    # a machine that may have an etcd member is dangerous even if it cannot be inspected
    failure = Unknown if member is None else Damaged
    links = health(outputs["health"])
    if isinstance(links, Health) and any(
        (fault.link, fault.state) == ("etcd", "unparsable") for fault in links.failures
    ):
        member = None  # the manifest blocks every repair, and its finding says more than the failure of repair-etcd
    if isinstance(who, Unknown):
        return failure(f"{machine.address} cannot be identified: {who.reason}")
    name, trusted = who.user.removeprefix("system:node:"), [ca for ca in who.authorities if ca in ca_hashes]
    if not trusted or not is_node_name(name):
        return Unknown(f"{machine.address} is not a node of this cluster: its kubelet has another CA or identity")
    if isinstance(pki, Unknown) or isinstance(services, Unknown) or isinstance(member, Unknown):
        reasons = (fact.reason for fact in (pki, services, member) if isinstance(fact, Unknown))
        return failure(f"{name} cannot be inspected: {'; '.join(reasons)}")
    record, saved = run(outputs["run"]), backups(outputs["backups"])
    return NodeState(
        machine=Machine(name, machine.address),
        ca_hash=trusted[0],
        # the node has read its clock between `before` and `after`, so only the distance from that interval counts
        clock_offset=pki.now - min(max(pki.now, before), after),
        limits=node_limits(outputs["repair-limits"]),
        certificates=pki,
        services=services,
        health=links,
        etcd=member,
        run="" if isinstance(record, Unknown) else record.run,
        backups=() if isinstance(saved, Unknown) else tuple(backup for backup in saved if backup.complete),
        snapshot=read(outputs["repair-snapshot"], parse_data) if snapshot else None,
    )


def _services(lines: Lines) -> Services:
    free = (line.split(" ", 2) for line in lines.all("free"))
    nodes = (words for words in map(str.split, lines.all("node")) if words[2:])
    return Services(
        kubelet=lines.one("kubelet"),
        held=bool(lines.all("held")),
        manifests=lines.first("manifests"),
        service_account_key=lines.first("service-account-key"),
        address=lines.first("address"),
        version=image_version(lines.first("image")),
        free={purpose: (int(kib) * 1024, directory) for purpose, kib, directory in free},
        missing=lines.all("missing"),
        outdated=lines.all("outdated"),
        readyz=lines.first("readyz"),
        not_ready=tuple(filter(is_node_name, lines.all("not-ready"))),
        nodes={Machine(name, address): role for name, role, address in nodes},
    )
