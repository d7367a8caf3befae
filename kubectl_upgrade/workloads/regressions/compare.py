"""Compares the health of workloads with a baseline, and finds the losses that count against the run.

The run *answers for* such a loss. Any other loss has an *excuse* (see workloads/excuses), and does not stop the run.
"""

from collections import Counter
from collections.abc import Collection, Container, Iterator
from dataclasses import dataclass, replace

from kubectl_upgrade.model.cluster.kept_pods import PRESSURE_SECONDS
from kubectl_upgrade.model.run.excuse import Excuse
from kubectl_upgrade.workloads.excuses.rollouts import redeployed_excuse, replicas_outside, untried_revisions
from kubectl_upgrade.workloads.excuses.scope import (
    Scope,
    ignored_excuse,
    provisional_replicas,
    unrelated_excuse,
    unrelated_replicas,
)
from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CONDITION,
    CSI_DRIVER,
    DAEMON_SET,
    DEVICE,
    DRA_DRIVER,
    NODE,
    STATIC_POD,
    Baseline,
    BaselineEntry,
    Health,
    Replica,
    Workload,
)

_MISSING = {
    CSI_DRIVER: "it is not registered in the CSINode",
    DRA_DRIVER: "it publishes no devices in a ResourceSlice",
    DEVICE: "the Node has none allocatable",
    STATIC_POD: "it has no mirror pod",
    DAEMON_SET: "it has no pod there",
}
_STATES = {NODE: "is not Ready", CONDITION: "is new on {}"}
# a failure is widespread if it affects more than this share of the workloads or nodes, and at least this many
_WIDESPREAD_SHARE, _WIDESPREAD_COUNT = 0.2, 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Regression:
    """A workload that is less healthy than in the baseline."""

    workload: Workload
    node: str = ""
    """set for a workload that is checked on each node"""
    desired: int | None = None
    """how many replicas its owner wants, if that was read"""
    missing: int = 1
    """how many replicas it lacks"""
    redeployed: int = 0
    """how many of those somebody else's rollout explains"""
    untried_revisions: frozenset[str] = frozenset()
    """the templates of that rollout"""
    unrelated: int = 0
    """how many of the others have failed for reasons that are unrelated to the run"""
    ignored: bool = False
    state: str
    """such as `has 1 of 4 replicas Ready`"""
    reason: str
    """the reason that Kubernetes reports"""
    replica: Replica | None = None
    """a pod that is not Ready, whose events may say more"""
    suspects: frozenset[str] = frozenset()
    """uids of the pods that are not Ready and that the run answers for"""
    unrelated_pods: frozenset[str] = frozenset()
    """uids of the others"""
    provisional: int = 0
    """how many of those must not pass their excuse on, for example because they may only be failing for a moment"""
    lacks_pods: bool = False
    """its controller has yet to create some pods"""
    seconds: int = 0
    """how long Kubernetes itself may take to end it"""
    terminates_at: float = 0
    """when the grace period ends of a pod that has to be gone before its replacement is created"""
    advice: str = ""
    """how to repair it, if that is known"""

    @property
    def key(self) -> tuple[Workload, str]:
        """Identifies the same regression in a later comparison."""
        return self.workload, self.node

    @property
    def unexcused(self) -> int:
        """How many of the missing replicas the run answers for."""
        return self.missing - self.redeployed - self.unrelated

    @property
    def is_crash_looping(self) -> bool:
        return bool(self.replica and self.replica.crash_looping)

    @property
    def is_ours(self) -> bool:
        """Whether it has no excuse."""
        return self.unexcused > 0 and not self.ignored

    @property
    def excuse(self) -> Excuse | None:
        """Why it does not stop the run; None if it does."""
        if self.ignored:
            return ignored_excuse(self.workload)
        if self.unexcused:
            return None
        if self.unrelated:
            return unrelated_excuse(self.workload)
        return redeployed_excuse(self.workload)

    def __str__(self) -> str:
        return f"{self.workload} {self.state}" + (f": {self.reason}" if self.reason else "")


def regressions(baseline: Baseline, health: Health, scope: Scope) -> Iterator[Regression]:
    """Every workload that is less healthy than before, including those that have an excuse."""
    nodes = {node.node: node.ready for workload, (node, *_) in health.instances.items() if workload.kind == NODE}
    down = {name for name, ready in nodes.items() if not ready}
    left_out = scope.in_progress | (down & scope.may_be_down)
    judged = nodes.keys() - left_out - (health.in_process - scope.only_prepared if scope.between_nodes else frozenset())
    # a Node that is not Ready is one regression, not one for each of its pods
    judged_and_up = judged - down
    for workload, served in baseline.entries.items():
        if workload.kind in health.unread:
            continue
        if workload.is_per_node:
            among = judged if workload.kind == NODE else judged_and_up
            yield from _on_nodes(workload, replace(served, nodes=served.nodes & among), health, scope)
        elif workload not in scope.moving and (regression := lost_replicas(workload, served, health, scope, left_out)):
            yield regression


def is_widespread(failures: Collection[Regression], baseline: Baseline) -> bool:
    """Whether so many workloads of several namespaces, or so many nodes, have failed that the run must not continue."""

    def many(count: int, total: int) -> bool:
        return count >= _WIDESPREAD_COUNT and count > _WIDESPREAD_SHARE * total

    replicated = {failure.workload for failure in failures if not failure.node}
    kinds = Counter(workload.kind if workload.is_per_node else "" for workload in baseline.healthy)
    in_namespaces = len({workload.namespace for workload in replicated}) > 1 and many(len(replicated), kinds[""])
    return in_namespaces or many(len({failure.node for failure in failures if failure.node}), kinds[NODE])


def _on_nodes(workload: Workload, served: BaselineEntry, health: Health, scope: Scope) -> Iterator[Regression]:
    """Yield a regression for each node on which a per-node workload, such as a DaemonSet, is no longer Ready."""
    live = health.live(workload)
    serving = {pod.node for pod in live if pod.ready or (scope.between_nodes and pod.starting)}
    unready = {pod.node: pod for pod in live if pod.node not in serving}
    terminating = {pod.node: pod for pod in health.instances.get(workload, ()) if pod.terminating}
    # `untried`: the templates of somebody else's rollout, which have never had a Ready pod
    untried = untried_revisions(workload, served, health, scope) if unready else frozenset()
    for node in sorted(served.nodes - serving):
        # a DaemonSet counts a terminating pod as scheduled, so its status cannot tell yet whether it wants another
        pod = unready.get(node) or terminating.get(node)
        is_redeployed = pod is not None and pod.revision in untried
        if pod or _should_be_there(workload, health):
            yield Regression(
                workload=workload,
                node=node,
                redeployed=is_redeployed,
                untried_revisions=untried,
                unrelated=not (is_redeployed or scope.covers(workload, node, pod)),
                ignored=scope.ignores(workload),
                state=_STATES.get(workload.kind, "is not Ready on {}").format(node),
                reason=_reason(pod) if pod else _MISSING[workload.kind],
                replica=pod,
                terminates_at=pod.terminates_at if pod else 0,
                seconds=PRESSURE_SECONDS if workload.kind == CONDITION else 0,
            )


def _reason(pod: Replica) -> str:
    """Why the pod does not count as Ready.

    A pod that is being deleted may still be Ready, and then has no reason of its own.
    """
    return "Terminating" if pod.terminating else pod.reason


def _should_be_there(workload: Workload, health: Health) -> bool:
    """Is it a fault that a node has no instance of it? A DaemonSet may be deleted, or select other nodes now."""
    if workload.kind == DAEMON_SET:
        return workload in health.owners and health.owners[workload].replicas > 0
    return workload.kind in _MISSING


def lost_replicas(
    workload: Workload, served: BaselineEntry, health: Health, scope: Scope, left_out: Container[str] = ()
) -> Regression | None:
    """The replicas that a workload has lost and still wants. Pods on the nodes in `left_out` count as Ready."""
    tally, desired = health.tally(workload), health.replicas_wanted(workload)
    wanted = min(served.replicas, desired)
    unready = [pod for pod in tally.unready if pod.node not in left_out]
    ready = len(tally.live) - len(unready)
    missing = wanted - ready
    if missing <= 0:
        return None
    # a StatefulSet creates a pod only when the old one is gone, and those before it are Ready
    if not unready and any(pod.node in left_out for pod in health.instances.get(workload, ()) if not pod.ready):
        return None
    untried = untried_revisions(workload, served, health, scope)
    # Split the missing replicas three ways: those that somebody else's rollout explains, those that failed for
    # unrelated reasons, and the rest (`ours`), which cannot exceed the suspect pods plus those that were not created.
    unexplained = max(min(wanted, replicas_outside(workload, untried, health)) - ready, 0) if untried else missing
    failed, moved_after = [pod for pod in unready if pod.revision not in untried], served.moved_after
    suspects = [
        pod
        for pod in failed
        if scope.covers(workload, pod.node, pod)
        or (served.is_replacement(pod) and not scope.fails_before_rollback(pod))
    ]
    not_created = max(desired - len(tally.live), 0) if moved_after is not None or scope.covers(workload, "") else 0
    suspect_uids = frozenset(pod.uid for pod in suspects)
    others = [pod for pod in failed if pod.uid not in suspect_uids]
    excused = unrelated_replicas(workload, served, tally.live, others, scope)
    ours = max(min(unexplained - excused, len(suspects) + not_created), 0)
    pod = min(suspects or unready, key=lambda instance: instance.pod, default=None)
    is_service = workload.kind == API_SERVICE
    unrelated_pods = others if ours else failed
    return Regression(
        workload=workload,
        desired=desired if workload in health.owners else None,
        missing=missing,
        redeployed=missing - unexplained,
        untried_revisions=untried,
        unrelated=unexplained - ours,
        ignored=scope.ignores(workload),
        state="is not Available" if is_service else f"has {tally.ready} of {wanted} replicas Ready",
        reason=unready[0].reason if is_service else why_not_ready(workload, pod, health),
        replica=pod,
        suspects=suspect_uids,
        unrelated_pods=frozenset(pod.uid for pod in unrelated_pods),
        provisional=provisional_replicas(served, tally.live, others, scope),
        lacks_pods=not_created > 0,
        terminates_at=max((pod.terminates_at for pod in health.instances.get(workload, ())), default=0)
        if not_created
        else 0,
    )


def with_unrelated(served: BaselineEntry, lost: Regression | None) -> BaselineEntry:
    """Remember the unrelated part of a loss, because the run may move those pods later."""
    if lost and (lasting := lost.unrelated - lost.provisional) > 0:
        # if all its replicas have failed by themselves, so will those that it gets when it is scaled up again
        replicas = min(lasting, served.replicas) if lasting == lost.desired else served.replicas
        return replace(served, replicas=replicas, unrelated=lasting, unrelated_pods=lost.unrelated_pods)
    return replace(served, unrelated=0, unrelated_pods=frozenset()) if served.unrelated else served


def why_not_ready(workload: Workload, pod: Replica | None, health: Health) -> str:
    """The pod with its node and reason. Without a pod: why the workload's controller has created none."""
    if pod is not None:
        return f"{pod.pod}{f' on {pod.node}' if pod.node else ''}: {pod.reason}"
    owner = health.owners.get(workload)
    return (owner and owner.failure) or "its controller has not created the missing pods"
