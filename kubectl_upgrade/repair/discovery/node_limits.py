"""Parses the fact repair-limits, which reports what could keep a control plane from getting new etcd data."""

from dataclasses import dataclass

from kubectl_upgrade.facts.hosts.lines import Lines, read
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import FactOutput

_DEFAULT_QUOTA = 2 << 30


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeLimits:
    """What could keep a node from getting new etcd data. The defaults restrict nothing."""

    read_only: tuple[str, ...] = ()
    """etcd's data directories that cannot be written"""
    quota: int | None = None
    """of etcd's database, in bytes"""
    free_mib: int | None = None
    """in the file system that a trial uses"""
    threshold_mib: int = 0
    """the kubelet's eviction threshold there"""
    abstract_sockets: tuple[str, ...] = ()
    """the endpoints of KMS plugins that exist only in the node's network namespace"""


def node_limits(output: FactOutput) -> NodeLimits:
    """Parse the fact. If it has failed, return no limits: the actions test the disk again before anything stops."""
    limits = read(output, _limits)
    return NodeLimits() if isinstance(limits, Unknown) else limits


def _limits(lines: Lines) -> NodeLimits:
    # as in etcd's --quota-backend-bytes, 0 means the default, and a negative value means no quota
    quota = next(map(int, lines.all("quota")), 0) or _DEFAULT_QUOTA
    return NodeLimits(
        read_only=lines.all("read-only"),
        quota=quota if quota > 0 else None,
        free_mib=next(map(int, lines.all("free-mib")), None),
        threshold_mib=next(map(int, lines.all("threshold-mib")), 0),
        abstract_sockets=lines.all("abstract-socket"),
    )
