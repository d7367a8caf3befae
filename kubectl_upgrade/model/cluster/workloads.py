"""What runs on the cluster, as far as an upgrade concerns it: controllers, add-ons, and clients of old APIs."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from math import inf

from kubectl_upgrade.model.unknown import Maybe

JOB = "Job"
STATEFUL_SET = "StatefulSet"
RUNNER = "EphemeralRunner.actions.github.com"


def may_serve_without_restarts(kind: str) -> bool:
    """Whether pods of this controller may serve although they run to completion, like those of a virtual machine.

    That is possible for any custom resource, whose kind has its API group. A runner exists for a single job.
    """
    return "." in kind and kind != RUNNER


@dataclass(frozen=True, slots=True)
class Deadline:
    """The activeDeadlineSeconds of a pod or a Job, and the startTime from which they count."""

    seconds: int
    started: datetime | None = None

    def left(self, now: datetime) -> int:
        elapsed = int((now - self.started).total_seconds()) if self.started else 0
        return self.seconds - max(elapsed, 0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Job:
    """How many evictions a Job survives, and how long it may run."""

    retries: float
    """how many more of its pods may be evicted; infinite if its podFailurePolicy ignores evictions"""
    retries_per_index: float = inf
    """backoffLimitPerIndex"""
    active: int = 1
    """the number of its pods"""
    deadline: Deadline | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class StatefulSet:
    """The size of a StatefulSet, and the template from which it recreates pods."""

    replicas: int
    update_revision: str = ""
    first_updated: int = 0
    """pods with a lower ordinal keep their revision, because of the rolling update's partition"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Controllers:
    """The Jobs, StatefulSets and GitHub runners of a cluster, by `namespace/name`."""

    jobs: Maybe[Mapping[str, Job]] = field(default_factory=dict)
    stateful_sets: Maybe[Mapping[str, StatefulSet]] = field(default_factory=dict)
    busy_runners: Maybe[frozenset[str]] = frozenset()


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class SingleReplica:
    """A Deployment with `replicas: 1`."""

    name: str
    """`namespace/name`"""
    obstacle: str = ""
    """why a drain cannot start a second pod first; empty if it can"""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RunningImage:
    """An image that a DaemonSet or Deployment runs."""

    image: str
    workload: str
    """`DaemonSet kube-system/cilium`"""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ApiWriter:
    """An entry in an object's managedFields: a client that wrote the object through an API version."""

    manager: str
    """the client's field manager, such as `helm`"""
    date: str
    """of its last write: `2026-12-24`"""
    name: str
    """of the object, with its namespace if it has one"""
