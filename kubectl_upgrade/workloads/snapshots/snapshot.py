"""What a cluster runs at one moment. A run takes one snapshot before its first change, and one at its end."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum, auto
from typing import NamedTuple

# a kind, and `namespace/name` or a name
type Subject = tuple[str, str]

# The parts of a snapshot that may be missing, apart from the kinds of its subjects.
PODS = "pods"
RESTARTS = "container restarts"
FAILURES = "failed pods and Jobs"
PLACEMENTS = "what each node ran and offered"

# A controller exits when it loses its leader election, which happens once or twice while API servers restart.
REPEATED = 3
# the kubelet forgets a container's back-off after a run of this length
STABLE_SECONDS = 600
# With the kubelet's back-off, this many restarts take over five minutes, so one short outage does not explain them.
_MANY_RESTARTS = 6
_SHORTEST_RECOVERY_SECONDS = 30
# some applications restart every night
_ROUTINE_SECONDS = 12 * 3600


class State(NamedTuple):
    """A workload. A Node and an APIService count as workloads with one replica."""

    wanted: int = 0
    ready: int = 0
    restarting: int = 0
    """how many of its pods are crash-looping, or keep restarting"""
    failing: bool = False
    """its newest Job has failed"""
    api_version: str = ""
    """of its custom resource, if it belongs to an operator"""
    last_success: int = 0
    """a checksum of the uid of its newest Job that has succeeded"""
    reason: str = ""
    """why a replica is not Ready, in Kubernetes' own words"""
    starting: int = 0
    """how many of its pods are within their usual time to start, and have neither become Ready nor failed"""
    unready_on: tuple[str, ...] = ()
    """the node of each pod that is not Ready"""

    @property
    def missing(self) -> int:
        return max(self.wanted - self.ready, 0)


class Exits(NamedTuple):
    """A container that has restarted."""

    key: int
    """a checksum of the pod's uid and the container's position"""
    restarts: int
    last_at: float
    """in seconds since 1970; 0 if the pod does not say"""
    ran_seconds: float | None
    """before its last exit"""
    up_seconds: float
    """since its last restart; 0 if it is not running"""
    has_completed: bool
    """it has succeeded in the end, as an init container does"""

    def may_recur(self, restarts: int) -> bool:
        """Whether it has yet to stay up for long enough to count as recovered from this many restarts."""
        if self.has_completed or restarts < REPEATED:
            return False
        if self.ran_seconds is None:
            return self.up_seconds < STABLE_SECONDS
        least = STABLE_SECONDS if restarts >= _MANY_RESTARTS else _SHORTEST_RECOVERY_SECONDS
        return self.ran_seconds < _ROUTINE_SECONDS and self.up_seconds < max(2 * self.ran_seconds, least)


class Restarted(NamedTuple):
    """A pod with containers that have restarted."""

    subject: Subject
    node: str
    containers: Sequence[Exits]
    only_at_boot: bool
    """it is Ready, and has not restarted since its node finished starting"""
    with_control_plane: bool
    """its last exit coincided with a restart of an API server or of etcd"""
    crash_looping: bool


class Outcome(IntEnum):
    """What has followed the failure of a Job or pod. The worst comes first."""

    FAILED = auto()
    RETRYING = auto()
    ONE_OFF = auto()
    RECOVERED = auto()


class Placement(NamedTuple):
    """Where a DaemonSet or a pod without a controller runs."""

    revision: int
    """changes when a DaemonSet is edited or created again"""
    nodes: frozenset[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """The state of a cluster's workloads and nodes at one moment.

    A subject that is absent lacks nothing, so a stored snapshot leaves out most healthy ones.
    """

    taken: float = 0
    """in seconds since 1970; 0 if unknown"""
    states: Mapping[Subject, State] = field(default_factory=dict)
    ready: Mapping[Subject, int] | None = None
    """the Ready pods of every workload that has any, also of virtual machines; None if they were not stored"""
    boots: Mapping[str, str] = field(default_factory=dict)
    """node → the beginning of its boot ID"""
    present: Mapping[Subject, frozenset[str]] = field(default_factory=dict)
    """static pod, driver or device → the nodes on which it is Ready"""
    faulty: Mapping[Subject, frozenset[str]] = field(default_factory=dict)
    """static pod or pressure condition → the nodes on which it is not Ready, or true"""
    restarts: Mapping[int, int] = field(default_factory=dict)
    """the `key` of each restarted container → its restartCount"""
    restarted: Sequence[Restarted] = ()
    """their pods, which are not stored"""
    failures: Mapping[Subject, frozenset[int]] = field(default_factory=dict)
    """workload → checksums of the uids of its failed Jobs and pods"""
    outcomes: Mapping[int, Outcome] = field(default_factory=dict)
    """by those checksums; not stored"""
    evictions: Mapping[Subject, Sequence[float]] = field(default_factory=dict)
    """workload → when kubelets have evicted its pods, oldest first; not stored"""
    stuck: Mapping[Subject, str] = field(default_factory=dict)
    """workload → why one of its Jobs, or of its pods that run to completion, cannot start. Reasons are not stored"""
    slow: Mapping[Subject, str] = field(default_factory=dict)
    """the same for those that may still start; not stored"""
    ready_once: frozenset[int] = frozenset()
    """checksums of the uids of the Ready pods with `restartPolicy: Never`"""
    unready_once: Mapping[int, tuple[Subject, str]] = field(default_factory=dict)
    """the same for those that are Running but not Ready → their workload and name; not stored"""
    placements: Mapping[Subject, Placement] = field(default_factory=dict)
    devices: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    """device → node → the allocatable amount"""
    untainted: frozenset[str] = frozenset()
    """the nodes that accept pods without tolerations"""
    taints: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """the key of a taint → its nodes; not stored"""
    unread: Mapping[str, str] = field(default_factory=dict)
    """a part, a kind, or `kind name` → why it is missing"""

    def covers(self, subject: Subject) -> bool:
        """Whether the snapshot has the state of this subject."""
        kind, name = subject
        if PODS in self.unread and "/" in name and kind not in {"device", "taint"}:
            return False
        return kind not in self.unread and f"{kind} {name}" not in self.unread
