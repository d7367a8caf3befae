"""The description of a cluster: its nodes, addresses and versions."""

import json
from dataclasses import asdict, dataclass, replace
from enum import Enum
from typing import Any

from tests.lab.versions import Version

DEFAULT_VERSION = Version(1, 36, 3)
GATEWAY = "10.99.0.1"
IPV6_GATEWAY = "fd99::1"
VIRTUAL_IP = "10.99.0.5"
# a hardened cluster's name for its endpoint; only the nodes know it
NAMED_ENDPOINT = "api.lab.example"
API_PORT = 6443
REPOSITORY_PORT = 8080
POD_SUBNET = "10.100.0.0/16"
SERVICE_SUBNET = "10.101.0.0/16"
FIRST_CONTROL_PLANE = 11
FIRST_WORKER = 21
FIRST_VIRTUAL_MACHINE = 221
MOST_CONTROL_PLANES = FIRST_WORKER - FIRST_CONTROL_PLANE
MOST_WORKERS = FIRST_VIRTUAL_MACHINE - FIRST_WORKER
MOST_VIRTUAL_MACHINES = 30
# layouts with nodes like Ubuntu's → the fewest workers that they need
UBUNTU_LAYOUTS = {"typical": 2, "cilium": 3, "stock": 0, "bare": 0}
# layouts that exist with one package family only
LAYOUT_PACKAGES = {"kubespray": "binary", "kubeone": "apt", "rhel": "dnf", "ipv6": "apt", "dual-stack": "apt"}


def host_and_port(address: str, port: int) -> str:
    """As in a URL, with brackets around an IPv6 address."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


class Role(Enum):
    CONTROL_PLANE = "control-plane"
    WORKER = "worker"


@dataclass(frozen=True)
class Node:
    """A machine. Its number is the last part of its address, and a part of its pods' network."""

    name: str
    number: int
    role: Role
    virtual: bool = False
    """a virtual machine instead of a container"""
    ipv6: bool = False
    """its address, gateway and pod network are IPv6"""

    @property
    def address(self) -> str:
        return f"fd99::{self.number}" if self.ipv6 else f"10.99.0.{self.number}"

    @property
    def gateway(self) -> str:
        return IPV6_GATEWAY if self.ipv6 else GATEWAY

    @property
    def hardware_address(self) -> str:
        """Stays the same across reboots, because other machines cache it."""
        return f"02:00:0a:63:00:{self.number:02x}"

    @property
    def pods(self) -> str:
        """The network of this machine's pods."""
        return f"fd99:100:0:{self.number}::/64" if self.ipv6 else f"10.100.{self.number}.0/24"


@dataclass(frozen=True)
class Spec:
    """The cluster to create. `also` are other versions that its nodes can install."""

    control_planes: int = 3
    workers: int = 2
    version: Version = DEFAULT_VERSION
    also: tuple[Version, ...] = ()
    load_balancer: bool = True
    hardened: bool = False
    """with the settings in tests/lab/hardened.py"""
    packages: str = "apt"
    """how nodes install Kubernetes: a name in tests/lab/packages.py"""
    source: str = ""
    """build versions of earlier minors from the source of this one (v1.37); if empty, each from its own minor's"""
    virtual_machines: int = 0
    """more workers, each with its own kernel: tests/lab/virtual_machine.py"""
    crio: bool = False
    """containerd listens where CRI-O does, and kubeadm keeps the socket as v1.33 did: v1.34 to v1.36 can be told to"""
    virtual_ip: bool = False
    """keepalived holds the endpoint's address, in place of the load balancer: tests/lab/virtual_ip.py"""
    has_endpoint: bool = True
    """kubeadm-config has a controlPlaneEndpoint; a plain `kubeadm init` sets none"""
    layout: str = "kubeadm"
    """the installer whose clusters this one resembles: a name in tests/lab/layouts"""
    debian: int = 12
    """the nodes' release of Debian"""
    like_ubuntu: bool = False
    """containerd 2, systemd-resolved and the systemd cgroup driver: tests/lab/like_ubuntu.py"""
    nftables: bool = False
    """nodes have nft, besides iptables"""
    workloads: bool = True
    """the layout typical starts with its workloads; otherwise a test calls `typical.deploy_workloads` later"""
    audit: bool = False
    """the API servers log all writes: tests/lab/audit.py"""
    control_plane_mib: int = 4096
    """the memory of each control plane node in a container: tests/lab/memory.py; if 0, it shares the machine's"""
    small_nodes: tuple[str, ...] = ("cp1",)
    """the nodes to which `memory_mib` and `disk_gib` apply"""
    memory_mib: int = 0
    """the memory of each small node; if 0, it has that of other nodes with its role"""
    disk_gib: int = 0
    """the size of each small node's own disk: tests/lab/slow_disk.py; if 0, it shares the disk of all nodes"""
    disk_mib_per_second: int = 60
    """the speed of that disk, for reads and writes together"""

    def __post_init__(self) -> None:
        """Reject invalid sizes and combinations."""
        if not 1 <= self.control_planes <= MOST_CONTROL_PLANES or not 0 <= self.workers <= MOST_WORKERS:
            raise ValueError(f"{self.control_planes} control planes and {self.workers} workers: too few or too many")
        if not 0 <= self.virtual_machines <= MOST_VIRTUAL_MACHINES:
            raise ValueError(f"{self.virtual_machines} virtual machines: too few or too many")
        if self.control_planes > 1 and not (self.load_balancer or self.virtual_ip):
            raise ValueError("more than one control plane needs the load balancer or a virtual IP")
        if self.load_balancer and self.virtual_ip:
            raise ValueError("the endpoint is either the load balancer or a virtual IP")
        if self.hardened and not self.load_balancer:
            raise ValueError("a hardened cluster needs the load balancer: its endpoint is a name of it")
        self._check_layout()
        self._check_small_nodes()

    def _check_small_nodes(self) -> None:
        if min(self.control_plane_mib, self.memory_mib, self.disk_gib) < 0 or self.disk_mib_per_second <= 0:
            raise ValueError("a node's memory, and the size and speed of its disk, must be positive")
        for name in (*self.memory_limits, *self.with_own_disk):
            if self.node(name).virtual:
                raise ValueError(f"{name} is a virtual machine; only a container can be a small node")

    def _check_layout(self) -> None:
        if self.layout == "stock" and len(self.nodes) > 1:
            raise ValueError("the layout stock has one control plane and no workers")
        is_balanced = self.control_planes > 1 or self.load_balancer or self.virtual_ip
        if self.layout in {"rhel", "ipv6", "dual-stack"} and is_balanced:
            raise ValueError(f"the layout {self.layout} has one control plane and no load balancer")
        fewest = UBUNTU_LAYOUTS.get(self.layout)
        if fewest is not None and not (self.like_ubuntu and self.workers >= fewest):
            raise ValueError(f"the layout {self.layout} needs nodes like Ubuntu's, and {fewest} workers")
        if self.layout != "kubeadm" and (self.hardened or self.virtual_machines):
            raise ValueError(f"the layout {self.layout} can neither be hardened nor have virtual machines")
        if self.packages != LAYOUT_PACKAGES.get(self.layout, self.packages):
            raise ValueError(f"the layout {self.layout} needs the package family {LAYOUT_PACKAGES[self.layout]}")

    @property
    def control_plane_nodes(self) -> tuple[Node, ...]:
        return tuple(
            Node(
                f"cp{i + 1}",
                FIRST_CONTROL_PLANE + i,
                Role.CONTROL_PLANE,
                virtual=self.layout == "stock",
                ipv6=self.ipv6,
            )
            for i in range(self.control_planes)
        )

    @property
    def worker_nodes(self) -> tuple[Node, ...]:
        containers = (Node(f"w{i + 1}", FIRST_WORKER + i, Role.WORKER, ipv6=self.ipv6) for i in range(self.workers))
        machines = (
            Node(f"m{i + 1}", FIRST_VIRTUAL_MACHINE + i, Role.WORKER, virtual=True)
            for i in range(self.virtual_machines)
        )
        return (*containers, *machines)

    @property
    def nodes(self) -> tuple[Node, ...]:
        return self.control_plane_nodes + self.worker_nodes

    @property
    def memory_limits(self) -> dict[str, int]:
        """The MiB of each node that has a limit."""
        limits = {}
        if self.control_plane_mib:
            limits = {node.name: self.control_plane_mib for node in self.control_plane_nodes if not node.virtual}
        if self.memory_mib:
            limits |= dict.fromkeys(self.small_nodes, self.memory_mib)
        return limits

    @property
    def with_own_disk(self) -> tuple[str, ...]:
        return self.small_nodes if self.disk_gib else ()

    @property
    def ipv6(self) -> bool:
        return self.layout == "ipv6"

    @property
    def dual_stack(self) -> bool:
        return self.layout == "dual-stack"

    def in_each_family(self, node: Node) -> tuple[Node, ...]:
        """The node once for each IP family in which it has addresses, the primary family first."""
        return (node, replace(node, ipv6=True)) if self.dual_stack else (node,)

    @property
    def has_own_cni(self) -> bool:
        """Whether a CNI plugin is installed later. Otherwise nodes get the bridge plugin and static routes."""
        return self.layout in {"typical", "cilium", "bare"}

    @property
    def has_containers(self) -> bool:
        return not all(node.virtual for node in self.nodes)

    @property
    def has_virtual_machines(self) -> bool:
        return any(node.virtual for node in self.nodes)

    @property
    def socket(self) -> str:
        """Where the container runtime listens on every node."""
        return "/var/run/crio/crio.sock" if self.crio else "/run/containerd/containerd.sock"

    @property
    def endpoint(self) -> str:
        """The control plane's endpoint in kubeadm's configuration."""
        if self.hardened:
            return f"{NAMED_ENDPOINT}:{API_PORT}"
        if self.layout == "kubespray":
            return f"{self.control_plane_nodes[0].address}:{API_PORT}"
        return self.reachable_endpoint

    @property
    def reachable_endpoint(self) -> str:
        """The endpoint's address, for machines that cannot resolve its name."""
        if self.virtual_ip:
            return f"{VIRTUAL_IP}:{API_PORT}"
        host = GATEWAY if self.load_balancer else self.control_plane_nodes[0].address
        return host_and_port(host, API_PORT)

    @property
    def versions(self) -> tuple[Version, ...]:
        """All available versions, each once."""
        return tuple(dict.fromkeys((self.version, *self.also)))

    def node(self, name: str) -> Node:
        """Find a node by name."""
        for node in self.nodes:
            if node.name == name:
                return node
        raise ValueError(f"no node {name}; there are {', '.join(node.name for node in self.nodes)}")

    def to_json(self) -> str:
        fields = {**asdict(self), "version": str(self.version), "also": [str(version) for version in self.also]}
        return json.dumps(fields, indent=1)

    @classmethod
    def from_json(cls, text: str) -> Spec:
        """The spec that `to_json` has written."""
        fields: dict[str, Any] = json.loads(text)
        version, also = Version.parse(fields.pop("version")), fields.pop("also")
        fields["small_nodes"] = tuple(fields.get("small_nodes", cls.small_nodes))
        return cls(version=version, also=tuple(Version.parse(other) for other in also), **fields)
