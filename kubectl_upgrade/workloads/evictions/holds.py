"""The reasons for which a drain holds a pod instead of evicting it, apart from PodDisruptionBudgets.

The drain, the forecast and the checks all use these rules. Each of them supplies the facts in its own way.
"""

from collections.abc import Callable, Collection
from typing import NamedTuple

from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb
from kubectl_upgrade.model.cluster.workloads import JOB, RUNNER, STATEFUL_SET, Controllers, StatefulSet
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import several

# a StatefulSet with fewer replicas has no majority without any one of them
_SMALLEST_QUORUM = 3


class Hold(NamedTuple):
    """Why a pod is not evicted yet."""

    reason: str
    firm: bool = True
    """the pod also stays when the drain times out. Otherwise it is evicted then"""
    fix: str = ""
    """what to do if the drain times out"""
    waits: bool = True
    """False if the pod may never finish. Its eviction is then only reported"""


def unfinished_work(pod: MovingPod, controllers: Controllers) -> Hold | None:
    """Why an eviction would lose the pod's work. A drain waits for such pods before it evicts any other."""
    holds = [hold for rule in _WORK_RULES if (hold := rule(pod, controllers))]
    return max(holds, key=lambda hold: (hold.waits, hold.firm), default=None)


def _no_controller(pod: MovingPod, _: Controllers) -> Hold | None:
    """Hold a pod that runs to completion and has no controller, such as the pod of a CI job."""
    return Hold("it runs to completion, and no controller would repeat it") if pod.is_one_off else None


def _no_retry(pod: MovingPod, controllers: Controllers) -> Hold | None:
    """Hold the pod of a Job that evictions could fail.

    An eviction counts as a failure. The drains reach every pod of a Job, so it needs a retry for each of them.
    """
    if pod.kind != JOB:
        return None
    jobs = controllers.jobs
    if isinstance(jobs, Unknown):
        return Hold(f"its Job may have no retry left ({jobs.reason})", firm=False)
    job = jobs.get(pod.workload_name)
    if job is None:
        return None
    if job.retries < 1 or pod.index_failures >= job.retries_per_index:
        return Hold("its Job has no retry left, so an eviction would fail it")
    if job.retries < job.active:
        return Hold(f"its Job has {job.active} pods, and fails after {several(int(job.retries) + 1, 'eviction')}")
    return None


def _busy_runner(pod: MovingPod, controllers: Controllers) -> Hold | None:
    """Hold a GitHub Actions runner that is running a job, which Actions Runner Controller would not repeat.

    An idle runner has the same kind of pod, and never finishes.
    """
    if pod.kind != RUNNER:
        return None
    busy = controllers.busy_runners
    if isinstance(busy, Unknown):
        return Hold("it may be running a GitHub Actions job", fix=busy.reason, waits=False)
    return Hold("it is running a GitHub Actions job") if pod.workload_name in busy else None


def _do_not_evict(pod: MovingPod, _: Controllers) -> Hold | None:
    """Hold a pod that has an annotation against evictions.

    A PodDisruptionBudget has the last word: a virtual machine may be migrated when its eviction is requested.
    """
    if not pod.do_not_evict:
        return None
    reason = f"it has the annotation {pod.do_not_evict}"
    if pod.finishes:
        return Hold(reason, firm=not pod.budgets)
    fix = "with restartPolicy Always it cannot finish; protect its work with a grace period or a PodDisruptionBudget"
    return Hold(reason, fix=fix, waits=False)


_WORK_RULES: tuple[Callable[[MovingPod, Controllers], Hold | None], ...] = (
    _no_controller,
    _no_retry,
    _busy_runner,
    _do_not_evict,
)


def blocking_operator(mine: Collection[Pdb], theirs: Collection[Pdb]) -> Pdb | None:
    """Find a PodDisruptionBudget whose operator may not release either of two nodes while the other is cordoned.

    `mine` and `theirs` are the PDBs of the two nodes' pods. Longhorn does not count replicas on cordoned nodes, and
    Rook releases one failure domain at a time.
    """
    pairs = ((pdb, other) for pdb in mine for other in theirs if pdb.shares_operator(other))
    return next((pdb for pdb, other in pairs if not pdb.allowed or other.needs_all), None)


def may_wait_for_other_pods(pdb: Pdb, on_node: Collection[Pdb]) -> bool:
    """Whether an operator may keep this PodDisruptionBudget until other pods have left the node, as Longhorn does until
    its volumes are detached. One that only lacks healthy pods is no such signal.

    `on_node`: the PDBs that hold the node's pods. An operator that creates PDBs without an ownerReference may also have
    created the others in its namespace, such as Longhorn's for its CSI sidecars.
    """
    is_signal = bool(pdb.owner) and pdb.needs_all
    return is_signal or any(other.pod_kind and other.namespace == pdb.namespace for other in on_node)


def may_need_majority(pod: MovingPod) -> bool:
    """Whether the pod may be a member of a quorum. A PodDisruptionBudget would say how many members are needed."""
    return pod.kind == STATEFUL_SET and not pod.budgets


def majority(replicas: int) -> int:
    """The majority of a StatefulSet; 0 if it is too small to keep one while a member is evicted."""
    return replicas // 2 + 1 if replicas >= _SMALLEST_QUORUM else 0


def minimum_ready(*, desired: int, healthy: int, keep_majority: bool) -> int:
    """How many other replicas must be Ready before a Ready one is evicted.

    `healthy`: how many of the `desired` replicas were Ready before the drains. Waiting for the others would not help.
    """
    return min(max(1, majority(desired) if keep_majority else 0), max(healthy - 1, 0))


def is_outdated(pod: MovingPod, stateful_set: StatefulSet) -> bool:
    """Whether the pod would be recreated from a newer template (newVersionedStatefulSetPod in Kubernetes).

    A Deployment's pod is not affected: its ReplicaSet keeps the old template.
    """
    ordinal = pod.name.rpartition("-")[2]
    if ordinal.isdecimal() and int(ordinal) < stateful_set.first_updated:
        return False
    return bool(pod.revision and stateful_set.update_revision) and pod.revision != stateful_set.update_revision
