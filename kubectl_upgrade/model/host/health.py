"""What does not work on a node, and the evidence for it. The package `causes` draws the conclusions."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, get_args

# the chain on a node, in which a link cannot be judged while one before it is broken
Link = Literal[
    "runtime",
    "kubelet",
    "etcd-service",
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "endpoint",
    "node",
    "cni",
]
CHAIN: tuple[Link, ...] = get_args(Link)
STATIC_PODS: tuple[Link, ...] = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")

State = Literal[
    "unhealthy",
    "out-of-memory",
    # of a systemd unit
    "stopped",
    "masked",
    "crashed",
    # of an external etcd
    "unreachable",
    # of a static pod
    "exited",
    "unparsable",
    # of the Node
    "unregistered",
    "unreadable",
    # of the CNI
    "no-sandbox",
]


@dataclass(frozen=True, slots=True)
class LogLine:
    """A line that may be an error."""

    age: int
    """in seconds"""
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A link that does not work."""

    link: Link
    state: State
    detail: str = ""
    """the response to its health check"""
    blocked: str = ""
    """what its process is blocked on, if it hangs"""
    log: tuple[LogLine, ...] = ()
    """since its last start, oldest first"""
    kubelet_log: tuple[LogLine, ...] = ()
    """what the kubelet has logged about it"""
    manifest_age: int | None = None
    needs_addresses: tuple[str, ...] = ()
    """the node's addresses according to its manifest"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Health:
    """The machine is described only if there are failures."""

    failures: tuple[Failure, ...] = ()
    """in the order of the chain"""
    rejection: LogLine | None = None
    """the API server's response to the last request of the kubelet that it has rejected, if that was recent"""
    runtime: str = ""
    """its systemd unit, if that is known"""
    cri_disabled: bool = False
    no_etcd_data: bool = False
    """the node has etcd's manifest, but lacks its database or its write-ahead log"""
    node_name: str = ""
    """the name that the kubelet uses when it starts"""
    kubelet_flags: Mapping[str, str] = field(default_factory=dict)
    """name → the file that sets it"""
    addresses: Mapping[str, str] = field(default_factory=dict)
    """address → its interface"""
    available_mib: int | None = None
    cgroup_drivers: tuple[str, ...] = ()
    """of the kubelet and of the runtime, if they are configured separately"""
