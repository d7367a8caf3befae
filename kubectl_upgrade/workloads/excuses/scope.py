"""Decides which failures count against a run: those on its nodes, and those after a change of the control plane.

The run *answers for* a failure that counts against it. Any other failure is *unrelated*, and does not stop the run.
"""

from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.workloads.health import (
    ADD_ONS,
    API_SERVICE,
    Baseline,
    BaselineEntry,
    Replica,
    Workload,
)

# A new control plane takes a while to show its effects: by default, a readiness probe fails three times in 30 s, and
# a Node becomes NotReady 50 s after its last heartbeat.
SETTLE_SECONDS = 120


@dataclass(frozen=True, slots=True, kw_only=True)
class Scope:
    """What a comparison covers, and what the run answers for. By default, that is everything."""

    touched: Container[str] | None = None
    """the run answers for these nodes and for the pods that it has moved. None: for all nodes"""
    baseline: Baseline = field(default_factory=lambda: Baseline(entries={}))
    """that of the whole run, also if a node is compared with its own record"""
    now: float = 0
    """when the comparison began, in seconds since 1970"""
    read_at: float = inf
    """when the cluster was read, which is later if the comparison has had to wait"""
    surged: Container[str] = frozenset()
    """Deployments whose template the run changes itself"""
    in_progress: frozenset[str] = frozenset()
    """nodes that are compared when the run has finished them"""
    moving: Container[Workload] = frozenset()
    """workloads that had pods on those nodes, and are compared together with them"""
    may_be_down: frozenset[str] = frozenset()
    """nodes that may be NotReady, because maxUnavailable and maxFailures limit those"""
    between_nodes: bool = False
    """more nodes follow. Nodes with the run's label are not checked yet, and control plane components need not have
    passed their startup probes, because wait-control-plane has queried them directly
    """
    only_prepared: frozenset[str] = frozenset()
    """nodes that are checked despite the run's label, because their turn has not come"""
    awaiting_rollback: Container[str] = frozenset()
    """workers that still have the version which this run rolls back. What fails on them may be the very reason"""

    def covers(self, workload: Workload, node: str, failed: Replica | None = None) -> bool:
        """Whether the run answers for a failure of this workload on this node. An APIService has no node of its own."""
        if workload in ADD_ONS or workload.kind == API_SERVICE:
            return True
        if node in self.awaiting_rollback:
            return False
        if self.touched is None or node in self.touched:
            return True
        began = (failed and failed.failed_at) or self.now
        # the start of a crash loop is estimated too early if the container has also restarted long ago
        is_new = began > self.baseline.taken_at or bool(failed and failed.crash_looping)
        return workload in self.baseline.failing or (is_new and began < self.baseline.settled_at)

    def fails_before_rollback(self, replacement: Replica) -> bool:
        """Whether a moved pod has had time to start, and fails on a worker that still awaits its rollback."""
        has_failed = replacement.crash_looping or replacement.created < self.read_at - SETTLE_SECONDS
        return has_failed and replacement.node in self.awaiting_rollback

    def may_be_transient(self, failed: Replica) -> bool:
        """Whether a pod has failed too recently to excuse the failure of its replacement."""
        return not failed.crash_looping and failed.failed_at > self.now - SETTLE_SECONDS

    def ignores(self, workload: Workload) -> bool:
        return is_named(workload.name, self.baseline.ignored)


def remembered_replicas(served: BaselineEntry, live: Iterable[Replica]) -> int:
    """How many replicas an earlier comparison has found unrelated, without those that have recovered since."""
    if not served.unrelated:
        return 0
    return served.unrelated - sum(pod.ready and pod.uid in served.unrelated_pods for pod in live)


def unrelated_replicas(
    workload: Workload, served: BaselineEntry, live: Iterable[Replica], others: Iterable[Replica], scope: Scope
) -> int:
    """How many lost replicas are known to be unrelated. `others`: the failed pods that the run does not answer for.

    They also explain the loss if the workload is scaled up, and its new pods fail on nodes that the run has changed.
    """
    remembered = remembered_replicas(served, live)
    # a node's record does not count the replicas that had failed before it was taken
    is_whole_run = served is scope.baseline.entries.get(workload)
    return max(remembered, sum(pod.failed_at > scope.baseline.taken_at for pod in others) if is_whole_run else 0)


def provisional_replicas(
    served: BaselineEntry, live: Iterable[Replica], others: Sequence[Replica], scope: Scope
) -> int:
    """How many of the unrelated replicas must not pass their excuse on to the pods that replace them.

    A moved pod is only among the `others` while its worker awaits a rollback. If the version is why it fails, its
    replacement has to work on a worker that was rolled back.
    """
    moved = sum(map(served.is_replacement, others))
    recent = sum(scope.may_be_transient(pod) for pod in others if not served.is_replacement(pod))
    return recent + max(moved - remembered_replicas(served, live), 0)


def unrelated_excuse(workload: Workload) -> Excuse:
    """The excuse for a failure that `Scope.covers` rejects."""
    evidence = "it failed on a node that the run had not changed, and not just after a change of the control plane"
    return Excuse(Kind.UNRELATED, str(workload), evidence)


def ignored_excuse(workload: Workload) -> Excuse:
    """The excuse for the failure of a workload that --ignore-workload names."""
    return Excuse(Kind.IGNORED, str(workload), "--ignore-workload")
