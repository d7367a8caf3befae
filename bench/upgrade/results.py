"""Saves results in a file, so that an interrupted benchmark can continue."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import NamedTuple

import msgspec

from bench.upgrade.clients import InCluster
from bench.upgrade.machine import Load
from tests.lab.probe import Report


class Size(NamedTuple):
    """The nodes of a cluster, and the data that is added to its etcd."""

    control_planes: int
    workers: int
    etcd_mib: int = 0

    def __str__(self) -> str:
        return f"{self.control_planes}+{self.workers}" + (f"-{self.etcd_mib}MiB" if self.etcd_mib else "")


Key = tuple[Size, str, int]
"""the cluster, the way to upgrade, and the round"""


@dataclass(frozen=True, kw_only=True)
class Measured:
    """The duration of an upgrade and of its parts, in seconds."""

    seconds: float
    """the whole upgrade"""
    kubeadm: Mapping[str, float]
    """`kubeadm upgrade`, by node"""
    nodes: Mapping[str, float] = field(default_factory=dict)
    """everything on a node except what is prepared in advance; only for this tool"""
    steps: Mapping[str, float] = field(default_factory=dict)
    """the sum over all nodes, by step; only for this tool"""
    estimate: int | None = None
    """what `apply` expected after its checks; None for other methods, and for commits that did not record it"""
    applied: float = 0
    """what it then took"""
    window: float = 0
    """the whole command `apply`, without `plan` and `prepare`; only for this tool"""


@dataclass(frozen=True, kw_only=True)
class Rollback:
    """The measurements of the rollback after an upgrade."""

    seconds: float
    reads: Report
    writes: Report
    load: Load


@dataclass(frozen=True, kw_only=True)
class Result:
    """The measurements of one successful upgrade."""

    workers: int
    way: str
    round: int
    control_planes: tuple[str, ...]
    measured: Measured
    etcd_mib: int = 0
    reads: Report | None = None
    writes: Report | None = None
    """through the load balancer; only with several control planes"""
    in_cluster: InCluster | None = None
    """only with a single control plane"""
    rollback: Rollback | None = None
    load: Load | None = None
    at: str
    revision: str
    """the commit of this repository"""

    @property
    def size(self) -> Size:
        return Size(len(self.control_planes), self.workers, self.etcd_mib)

    @property
    def key(self) -> Key:
        return self.size, self.way, self.round

    @property
    def failures(self) -> int:
        """The number of requests through the load balancer that failed."""
        return sum(report.failures for report in (self.reads, self.writes) if report)

    @property
    def kubeadm(self) -> float:
        """The seconds of `kubeadm upgrade`, summed over the control planes."""
        return sum(self.measured.kubeadm[name] for name in self.control_planes)


class Results:
    """The saved results. Each change is written to the file at once."""

    def __init__(self, file: Path) -> None:
        self._file = file
        saved = msgspec.json.decode(file.read_bytes(), type=list[Result]) if file.exists() else []
        self._kept = {result.key: result for result in saved}

    def __contains__(self, key: Key) -> bool:
        return key in self._kept

    def of(self, sizes: Iterable[Size], ways: Iterable[str]) -> list[Result]:
        """The saved results for these sizes and ways, by size and round."""
        sizes, ways = tuple(sizes), tuple(ways)
        found = [kept for kept in self._kept.values() if kept.size in sizes and kept.way in ways]
        return sorted(found, key=lambda kept: (sizes.index(kept.size), kept.round, ways.index(kept.way)))

    def keep(self, result: Result) -> None:
        """Save a result, and replace an older one of the same size, way and round."""
        self._kept[result.key] = result
        self._write()

    def forget(self, key: Key) -> None:
        """Delete a result before it is measured again, so that an old one is not printed if that fails."""
        if self._kept.pop(key, None):
            self._write()

    def _write(self) -> None:
        new = self._file.with_suffix(".new")
        new.write_text(json.dumps([asdict(kept) for kept in self._kept.values()], indent=1) + "\n")
        new.replace(self._file)
