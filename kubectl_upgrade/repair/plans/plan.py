"""The classes that make up a repair plan. The file has the same fields in camelCase."""

from dataclasses import dataclass
from ipaddress import ip_address
from typing import Annotated, ClassVar, Literal
from uuid import UUID

from kubectl_upgrade.model.names import REPAIR_API_VERSION
from kubectl_upgrade.model.plan.types import VERSION, Address, NodeName, OneOf, Pattern, Range, Sha256, Size, Slug, Text
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import REPAIR_KIND, BaseWaiver, PreflightEntry
from kubectl_upgrade.world import Machine

# the only check of a repair that can be waived
GONE = "control-plane-gone"
# takes the place of the hop in the IDs of stages and steps
HOP = "repair"
# the source of a restore that uses the members' own data
MEMBERS = "members"
SNAPSHOT = rf"[0-9a-f]{{8}}-{VERSION.regex}|/[A-Za-z0-9._:+-][A-Za-z0-9._:+/-]{{0,240}}"

MemberId = Annotated[str, Pattern(r"[0-9a-f]{1,16}", "an etcd member ID such as 2f79956f264cfa13")]
Time = Annotated[str, Pattern(r"[0-9]{4}(-[0-9]{2}){2}T([0-9]{2}:){2}[0-9]{2}Z", "a time such as 2026-12-24T08:00:00Z")]


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairCluster:
    """The cluster that the plan is for. Without the API, its CA identifies it."""

    name: Text
    version: Version
    """of its newest API server"""
    ca_hash: Sha256

    @property
    def uid(self) -> str:
        return state_key(self.ca_hash)

    @property
    def from_(self) -> Version:
        return self.version

    @property
    def to(self) -> Version:
        return self.version


def is_node_address(host: str) -> bool:
    """Whether this is an IP address that cannot direct ssh to the operator's own machine."""
    try:
        address = ip_address(host)
    except ValueError:
        return False
    local = address.is_loopback or address.is_unspecified or address.is_link_local
    return str(address) == host and not local and not getattr(address, "ipv4_mapped", None)


def state_key(ca_hash: str) -> str:
    """The name of the state directory for a cluster's repairs. An unfinished upgrade has another one."""
    return str(UUID(ca_hash[-32:]))


@dataclass(frozen=True, slots=True, kw_only=True)
class GoneWaiver(BaseWaiver):
    """States that the excluded control planes are switched off, and will be wiped before they start again."""

    check: Annotated[str, OneOf((GONE,))]


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairNode:
    """A node, and the address that ssh connects to."""

    name: NodeName
    address: Address

    @property
    def machine(self) -> Machine:
        return Machine(self.name, self.address)


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairControlPlane(RepairNode):
    """A reachable control plane node."""

    manifests: Sha256
    """hash of kubeadm's static pod manifests"""
    etcd: Annotated[str, Pattern(r"[A-Za-z0-9][A-Za-z0-9.:-]{0,252}:[0-9]{1,5}", "host:port")] | None = None
    """where its etcd member serves clients"""


@dataclass(frozen=True, slots=True, kw_only=True)
class DataCopy:
    """One node's copy of the data that can be restored."""

    node: NodeName
    revision: Annotated[int, Range(1, 10**15)]
    written: Time
    """when the newest Lease in it was renewed; without one, when its file was last modified"""
    fingerprint: Sha256 | None = None
    """identifies the content of a snapshot"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Restore:
    """Replaces the etcd cluster with a new one. The node with the newest intact copy becomes its first member."""

    source: Annotated[str, Pattern(f"{MEMBERS}|{SNAPSHOT}", "members, the name of a backup, or an absolute path")]
    copies: Annotated[tuple[DataCopy, ...], Size(1, 99)]
    trial: bool = True
    despite_quorum: bool = False
    """when the plan was made, etcd was working or could have recovered without a restore"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Renewal:
    """The control planes whose certificates are renewed."""

    together: tuple[NodeName, ...] = ()
    """their API servers are down"""
    in_turn: tuple[NodeName, ...] = ()
    """their API servers still serve, so they restart one at a time"""
    kubelets: tuple[NodeName, ...] = ()
    """their kubelets also need a new certificate"""
    keep_stopped: tuple[NodeName, ...] = ()
    """their etcd members have no usable data, and must not start"""


@dataclass(frozen=True, slots=True, kw_only=True)
class EtcdRepair:
    """What is done to etcd, and to the set of control planes."""

    healthy: tuple[NodeName, ...] = ()
    """the control planes that keep running, with etcd's leader last"""
    defragment: bool = False
    remove_members: Annotated[tuple[MemberId, ...], Size(0, 20)] = ()
    rejoin: tuple[NodeName, ...] = ()
    """the control planes that get a new etcd member"""
    gone: Annotated[tuple[NodeName, ...], Size(0, 20)] = ()
    """the control planes whose Nodes are deleted"""
    gone_addresses: Annotated[tuple[RepairNode, ...], Size(0, 40)] = ()
    """identify those Nodes even if only the names of their etcd members are known"""
    restore: Restore | None = None
    members: tuple[MemberId, ...] = ()
    """all members when the plan was made"""


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairStage:
    """Steps, and the nodes that run them."""

    stage: Slug
    targets: tuple[NodeName, ...] | Literal["source", "others"]
    """`source` is the control plane whose copy is restored, and `others` are the remaining ones"""
    parallel: bool = False
    steps: tuple[Slug, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairPlan:
    """The content of a repair plan's file."""

    purpose: ClassVar[str] = "repair"
    is_maintenance: ClassVar[bool] = True

    api_version: Annotated[str, OneOf((REPAIR_API_VERSION,))] = REPAIR_API_VERSION
    kind: Annotated[str, OneOf((REPAIR_KIND,))] = REPAIR_KIND
    made_by: Annotated[str, Pattern(r"[0-9]{1,4}\.[0-9]{1,4}")]
    cluster: RepairCluster
    waivers: tuple[GoneWaiver, ...] = ()
    diagnosis: tuple[PreflightEntry, ...] = ()
    renewal: Renewal | None = None
    etcd: EtcdRepair | None = None
    stages: tuple[RepairStage, ...]
    """follow from `renewal`, `etcd` and `workers`, and cannot be edited"""
    control_planes: Annotated[tuple[RepairControlPlane, ...], Size(1, 99)]
    workers: tuple[RepairNode, ...] = ()
    """the workers whose kubelets get a new certificate"""

    @property
    def nodes(self) -> dict[str, RepairNode]:
        return {node.name: node for node in (*self.control_planes, *self.workers)}

    @property
    def restore(self) -> Restore | None:
        return self.etcd.restore if self.etcd else None

    @property
    def gone(self) -> tuple[str, ...]:
        return self.etcd.gone if self.etcd else ()

    @property
    def gone_machines(self) -> tuple[Machine, ...]:
        return tuple(node.machine for node in self.etcd.gone_addresses) if self.etcd else ()

    @property
    def blockers(self) -> list[PreflightEntry]:
        return [entry for entry in self.diagnosis if entry.result == "blocker"]

    @property
    def version_path(self) -> tuple[Version, ...]:
        return (self.cluster.version,)
