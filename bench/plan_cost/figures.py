"""Calculates the figures of `make bench-plan` from measurements."""

import statistics
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from bench.figures import Figure
from bench.plan_cost.node_cost import NodeCost
from bench.upgrade.figures import RATIO, REPORTED


@dataclass(frozen=True, kw_only=True)
class Measured:
    """Measurements. Each sequence has one value for each round."""

    nodes: int
    plan: Sequence[float]
    """seconds, as in `kubectl` and `kubeadm`"""
    plan_cpu: Sequence[float]
    """seconds of CPU time"""
    plan_mib: Sequence[float]
    """peak memory"""
    kubectl: Sequence[float]
    kubeadm: Sequence[float]
    connections: int
    """ssh logins of `plan`"""
    sessions: int
    """ssh commands of `plan`"""
    requests: int
    """API requests of `plan`"""
    kubectl_requests: int
    on_node: Sequence[NodeCost]
    """what `check` costs on the first control plane"""


def figures(measured: Measured) -> Iterator[Figure]:
    """Return the figures, ratios first. Times are medians of all rounds."""
    plan, kubectl, kubeadm = (statistics.median(each) for each in (measured.plan, measured.kubectl, measured.kubeadm))
    yield Figure("plan-wall-ratio-to-kubeadm-upgrade-plan", plan / kubeadm, RATIO, "<= 1")
    yield Figure("plan-wall-ratio-to-kubectl", plan / kubectl, RATIO, REPORTED)
    yield Figure("plan-wall", plan, "s", "<= 10")
    yield Figure("kubeadm-upgrade-plan-wall", kubeadm, "s", REPORTED)
    yield Figure("kubectl-get-wall", kubectl, "s", REPORTED)
    yield Figure("plan-client-cpu", statistics.median(measured.plan_cpu), "s", REPORTED)
    yield Figure("plan-client-max-rss", statistics.median(measured.plan_mib), "MiB", "<= 150")
    yield Figure("plan-ssh-connections", measured.connections, "count", f"<= {measured.nodes}")
    yield Figure("plan-ssh-sessions", measured.sessions, "count", REPORTED)
    yield Figure("plan-api-requests", measured.requests, "count", REPORTED)
    yield Figure("kubectl-get-api-requests", measured.kubectl_requests, "count", REPORTED)
    yield Figure("check-node-cpu", statistics.median(one.cpu_seconds for one in measured.on_node), "s", REPORTED)
    yield Figure("check-node-pids", statistics.median(one.pids for one in measured.on_node), "count", REPORTED)
