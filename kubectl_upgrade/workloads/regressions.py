"""Compares the health of workloads with a baseline, and tells which losses the run answers for."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Container, Iterator
from dataclasses import dataclass

from kubectl_upgrade.workloads.health import (
    ADD_ONS,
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
# by default, the kubelet keeps a pressure condition for five minutes after it has freed enough resources
_PRESSURE_SECONDS = 600
# a failure is widespread if it affects more than this share of the workloads or nodes, and at least this many
_WIDESPREAD_SHARE, _WIDESPREAD_COUNT = 0.2, 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Regression:
    """A workload that is less healthy than in the baseline."""

    workload: Workload
    node: str = ""
    """set for a workload that is checked on each node"""
    missing: int = 1
    """how many replicas it lacks"""
    unrelated: int = 0
    """how many of those have failed where the run had touched nothing"""
    state: str
    """such as `has 1 of 4 replicas Ready`"""
    reason: str
    """the reason that Kubernetes reports"""
    pod: Replica | None = None
    """a pod that is not Ready, whose events may say more"""
    suspects: frozenset[str] = frozenset()
    """uids of the pods that are not Ready and that the run answers for"""
    lacks_pods: bool = False
    """its controller has yet to create some pods"""
    seconds: int = 0
    """how long Kubernetes itself may take to end it"""

    @property
    def key(self) -> tuple[Workload, str]:
        """Identifies the same regression in a later comparison."""
        return self.workload, self.node

    @property
    def is_ours(self) -> bool:
        """Whether the run answers for it."""
        return self.missing > self.unrelated

    def __str__(self) -> str:
        return f"{self.workload} {self.state}: {self.reason}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Scope:
    """What a comparison covers, and what the run answers for. By default, that is everything."""

    touched: Container[str] | None = None
    """the run answers only for these nodes and for the pods that it has moved"""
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

    def covers(self, workload: Workload, node: str) -> bool:
        """Whether the run answers for what this workload runs on this node. An APIService has no node of its own."""
        return self.touched is None or node in self.touched or workload in ADD_ONS or workload.kind == API_SERVICE


def regressions(baseline: Baseline, health: Health, scope: Scope) -> Iterator[Regression]:
    """Every workload that is less healthy than before, including those that are ignored or being redeployed."""
    nodes = {one.node: one.ready for workload, (one, *_) in health.instances.items() if workload.kind == NODE}
    down = {name for name, ready in nodes.items() if not ready}
    left_out = scope.in_progress | (down & scope.may_be_down)
    judged = nodes.keys() - left_out - (health.in_process - scope.only_prepared if scope.between_nodes else frozenset())
    # a Node that is not Ready is one regression, not one for each of its pods
    judged_and_up = judged - down
    for workload, served in baseline.served.items():
        if workload.kind in health.unread:
            continue
        if workload.is_per_node:
            yield from _on_nodes(
                workload, served.nodes & (judged if workload.kind == NODE else judged_and_up), health, scope
            )
        elif workload not in scope.moving and (found := lost_replicas(workload, served, health, scope, left_out)):
            yield found


def is_widespread(found: Collection[Regression], baseline: Baseline) -> bool:
    """Whether so many workloads of several namespaces, or so many nodes, have failed that the run must not continue."""

    def many(count: int, total: int) -> bool:
        return count >= _WIDESPREAD_COUNT and count > _WIDESPREAD_SHARE * total

    replicated = {one.workload for one in found if not one.node}
    kinds = Counter(workload.kind if workload.is_per_node else "" for workload in baseline.served)
    in_namespaces = len({workload.namespace for workload in replicated}) > 1 and many(len(replicated), kinds[""])
    return in_namespaces or many(len({one.node for one in found if one.node}), kinds[NODE])


def _on_nodes(workload: Workload, nodes: frozenset[str], health: Health, scope: Scope) -> Iterator[Regression]:
    live = health.live(workload)
    serving = {one.node for one in live if one.ready or (scope.between_nodes and one.starting)}
    unready = {one.node: one for one in live if one.node not in serving}
    for node in sorted(nodes - serving):
        pod = unready.get(node)
        if pod or _should_be_there(workload, health):
            yield Regression(
                workload=workload,
                node=node,
                unrelated=not scope.covers(workload, node),
                state=_STATES.get(workload.kind, "is not Ready on {}").format(node),
                reason=pod.reason if pod else _MISSING[workload.kind],
                pod=pod,
                seconds=_PRESSURE_SECONDS if workload.kind == CONDITION else 0,
            )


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
    unready = [one for one in tally.unready if one.node not in left_out]
    missing = wanted - (len(tally.live) - len(unready))
    if missing <= 0:
        return None
    # a StatefulSet creates a pod only when the old one is gone, and those before it are Ready
    if not unready and any(one.node in left_out for one in health.instances.get(workload, ()) if not one.ready):
        return None
    moved_after = served.moved_after
    suspects = [
        one
        for one in unready
        if scope.covers(workload, one.node) or (moved_after is not None and one.created > moved_after)
    ]
    not_created = max(desired - len(tally.live), 0) if moved_after is not None or scope.covers(workload, "") else 0
    ours = max(min(missing - served.unrelated, len(suspects) + not_created), 0)
    pod = min(suspects or unready, key=lambda one: one.pod, default=None)
    is_service = workload.kind == API_SERVICE
    return Regression(
        workload=workload,
        missing=missing,
        unrelated=missing - ours,
        state="is not Available" if is_service else f"has {tally.ready} of {wanted} replicas Ready",
        reason=unready[0].reason if is_service else why_not_ready(workload, pod, health),
        pod=pod,
        suspects=frozenset(one.uid for one in suspects),
        lacks_pods=not_created > 0,
    )


def why_not_ready(workload: Workload, pod: Replica | None, health: Health) -> str:
    """The pod with its node and reason. Without a pod: why the workload's controller has created none."""
    if pod is not None:
        return f"{pod.pod}{f' on {pod.node}' if pod.node else ''}: {pod.reason}"
    owner = health.owners.get(workload)
    return (owner and owner.failure) or "its controller has not created the missing pods"
