"""Compares the health of a cluster's workloads with the baseline."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from kubectl_upgrade.workloads.health import (
    API_SERVICE,
    CSI_DRIVER,
    DAEMON_SET,
    DEVICE,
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
    DEVICE: "the Node has none allocatable",
    STATIC_POD: "it has no mirror pod",
    DAEMON_SET: "it has no pod there",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Regression:
    """A workload that is less healthy than in the baseline."""

    workload: Workload
    node: str = ""
    """set for a workload that is checked on each node"""
    missing: int = 1
    """how many replicas it lacks"""
    state: str
    """such as `has 1 of 4 replicas Ready`"""
    reason: str
    """the reason that Kubernetes reports"""
    pod: Replica | None = None
    """a pod that is not Ready, whose events may say more"""

    @property
    def key(self) -> tuple[Workload, str]:
        """Identifies the same regression in a later comparison."""
        return self.workload, self.node

    def __str__(self) -> str:
        return f"{self.workload} {self.state}: {self.reason}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowance:
    """What is expected to be down while a run is in progress. At the end of a run, nothing may be."""

    out_of_service: frozenset[str] = frozenset()
    """nodes that the run is working on, or has left cordoned"""
    may_be_down: frozenset[str] = frozenset()
    """nodes that may be NotReady, because maxUnavailable and maxFailures limit those"""
    between_nodes: bool = False
    """more nodes follow. Nodes with the run's label are not checked yet, and control plane components need not have
    passed their startup probes, because wait-control-plane has queried them directly
    """


def regressions(baseline: Baseline, health: Health, allowance: Allowance) -> Iterator[Regression]:
    """Every workload that is less healthy than before, including those that are ignored or being redeployed."""
    nodes = {one.node: one.ready for workload, (one, *_) in health.instances.items() if workload.kind == NODE}
    down = {name for name, ready in nodes.items() if not ready}
    excused = allowance.out_of_service | (down & allowance.may_be_down)
    judged = nodes.keys() - excused - (health.in_process if allowance.between_nodes else frozenset())
    # a Node that is not Ready is one regression, not one for each of its pods
    judged_and_up = judged - down
    for workload, served in baseline.served.items():
        if workload.kind in health.unread:
            continue
        if workload.is_per_node:
            on = served.nodes & (judged if workload.kind == NODE else judged_and_up)
            yield from _on_nodes(workload, on, health, starting=allowance.between_nodes)
        else:
            yield from _of_replicas(workload, served, health, excused)


def regressions_on(node: str, baseline: Baseline, health: Health) -> Iterator[Regression]:
    """The same for what belongs to one node. `health` needs to have only that node."""
    for workload, served in baseline.served.items():
        if node in served.nodes and workload.kind not in health.unread:
            yield from _on_nodes(workload, frozenset({node}), health, starting=True)


def _on_nodes(workload: Workload, nodes: frozenset[str], health: Health, *, starting: bool) -> Iterator[Regression]:
    live = health.live(workload)
    serving = {one.node for one in live if one.ready or (starting and one.starting)}
    unready = {one.node: one for one in live if one.node not in serving}
    for node in sorted(nodes - serving):
        state = "is not Ready" if workload.kind == NODE else f"is not Ready on {node}"
        if node in unready:
            yield Regression(workload=workload, node=node, state=state, reason=unready[node].reason, pod=unready[node])
        elif _should_be_there(workload, health):
            yield Regression(workload=workload, node=node, state=state, reason=_MISSING[workload.kind])


def _should_be_there(workload: Workload, health: Health) -> bool:
    """Is it a fault that a node has no instance of it? A DaemonSet may be deleted, or select other nodes now."""
    if workload.kind == DAEMON_SET:
        return workload in health.owners and health.owners[workload].replicas > 0
    return workload.kind in _MISSING


def _of_replicas(
    workload: Workload, served: BaselineEntry, health: Health, excused: frozenset[str]
) -> Iterator[Regression]:
    wanted = min(served.replicas, health.replicas_wanted(workload))
    live = health.live(workload)
    ready = sum(one.ready for one in live)
    if ready >= wanted:
        return

    def waits_for_node(one: Replica) -> bool:
        return one.node in excused or (one.unschedulable and bool(excused))

    unready = [one for one in live if not one.ready]
    faulty = [one for one in unready if not waits_for_node(one)]
    waiting = len(unready) - len(faulty)
    leaving = any(one.terminating and one.node in excused for one in health.instances.get(workload, ()))
    # a StatefulSet creates a pod only when the old one is gone, and those before it are Ready
    if ready + waiting >= wanted or (not faulty and (waiting or leaving)):
        return
    if workload.kind == API_SERVICE:
        yield Regression(workload=workload, state="is not Available", reason=faulty[0].reason)
        return
    pod = min(faulty, key=lambda one: one.pod, default=None)
    yield Regression(
        workload=workload,
        missing=wanted - ready,
        state=f"has {ready} of {wanted} replicas Ready",
        reason=why_not_ready(workload, pod, health),
        pod=pod,
    )


def why_not_ready(workload: Workload, pod: Replica | None, health: Health) -> str:
    """The pod with its node and reason. Without a pod: why the workload's controller has created none."""
    if pod is not None:
        return f"{pod.pod}{f' on {pod.node}' if pod.node else ''}: {pod.reason}"
    owner = health.owners.get(workload)
    return (owner and owner.failure) or "its controller has not created the missing pods"
