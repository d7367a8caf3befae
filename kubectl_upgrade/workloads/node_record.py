"""What a node ran and offered before the run changed it, and what of that is not back yet."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.facts.pods import is_ready
from kubectl_upgrade.workloads.health import NODE, Baseline, Health, Replica, Workload
from kubectl_upgrade.workloads.regressions import Regression
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES, created_at, identity, reason_and_message
from kubectl_upgrade.world import Json

_TAINT, _CONDITION, _LABEL = "taint", "condition", "label"
# the conditions from which the node lifecycle controller derives NoSchedule taints
_CONDITIONS = frozenset({"DiskPressure", "MemoryPressure", "PIDPressure", "NetworkUnavailable"})
# follows a cordon, which is either the run's own or deliberate
_CORDON_TAINT = "node.kubernetes.io/unschedulable"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeState:
    """One node at one moment."""

    name: str
    node: Json
    pods: Sequence[Json]
    """including those that have finished"""
    health: Health

    @property
    def is_ready(self) -> bool:
        return bool(self.health.tally(Workload(NODE, self.name)).ready)

    @property
    def labels(self) -> Mapping[str, str]:
        return self.node["metadata"].get("labels") or {}

    def obstacles(self) -> dict[Workload, str]:
        """The taints and conditions that keep pods off the node, each with its details."""
        taints = self.node.get("spec", {}).get("taints") or ()
        conditions = self.node.get("status", {}).get("conditions") or ()
        return {
            Workload(_TAINT, one["key"]): one["effect"]
            for one in taints
            if one["effect"] != "PreferNoSchedule" and one["key"] != _CORDON_TAINT
        } | {
            Workload(_CONDITION, one["type"]): reason_and_message(one) or "True"
            for one in conditions
            if one["type"] in _CONDITIONS and one["status"] == "True"
        }

    def required_labels(self) -> dict[str, str]:
        """The node's labels that its pods select."""
        keys = {key for pod in self.pods if not has_finished(pod) for key in _selected_labels(pod["spec"])}
        return {key: value for key, value in self.labels.items() if key in keys}

    def uncounted_pods(self) -> frozenset[str]:
        """The uids of running pods whose owner does not say how many it wants, such as a Job or a virtual machine."""
        running = (pod for pod in self.pods if pod.get("status", {}).get("phase") == "Running")
        owners = ((pod["metadata"]["uid"], identity(pod)[0]) for pod in running)
        return frozenset(uid for uid, owner in owners if owner.kind not in OWNER_RESOURCES and not owner.is_per_node)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRecord:
    """What a node ran and offered before the run changed it."""

    subject: str
    """`hop/stage/node`"""
    baseline: Baseline
    """the node's own pods, drivers and devices, and the other workloads that had a Ready pod on it"""
    local: Mapping[Workload, int]
    """how many Ready pods those other workloads had on the node"""
    uncounted_pods: frozenset[str]
    obstacles: frozenset[Workload]
    labels: Mapping[str, str]

    def extended(self, later: NodeRecord) -> NodeRecord:
        """Add what has come to the node since an earlier apply recorded it."""
        return replace(
            self,
            subject=later.subject,
            baseline=Baseline(served={**later.baseline.served, **self.baseline.served}),
            local={w: max(self.local.get(w, 0), later.local.get(w, 0)) for w in (*self.local, *later.local)},
            uncounted_pods=self.uncounted_pods | later.uncounted_pods,
        )

    def scheduling_regressions(self, state: NodeState) -> Iterator[Regression]:
        """Why the scheduler would no longer place the same pods on the node."""
        for obstacle, details in state.obstacles().items():
            if obstacle not in self.obstacles:
                yield Regression(workload=obstacle, node=state.name, state=f"is new on {state.name}", reason=details)
        for key, value in self.labels.items():
            if state.labels.get(key) != value:
                yield Regression(
                    workload=Workload(_LABEL, key),
                    node=state.name,
                    state=f"has changed on {state.name}",
                    reason=f"its pods need the value {value!r}",
                )

    def killed_pods(self, state: NodeState) -> Iterator[tuple[Json, Regression]]:
        """Recorded pods that the kubelet has rejected or stopped. A pod that fails by itself has no `status.reason`."""
        for pod in state.pods:
            metadata, status = pod["metadata"], pod.get("status", {})
            by_kubelet = status.get("phase") == "Failed" and status.get("reason", "") not in {"", "DeadlineExceeded"}
            if by_kubelet and metadata["uid"] in self.uncounted_pods and not metadata.get("deletionTimestamp"):
                workload, reason = identity(pod)[0], f"{metadata['name']}: {reason_and_message(status)}"
                failed = Replica(workload, state.name, ready=False, pod=metadata["name"], crash_looping=True)
                lost = f"has lost a pod on {state.name}"
                yield pod, Regression(workload=workload, node=state.name, state=lost, reason=reason, pod=failed)


def has_finished(pod: Json) -> bool:
    """Whether the pod has succeeded or failed for good."""
    return pod.get("status", {}).get("phase") in {"Succeeded", "Failed"}


def replaces(pod: Json, lost: Json) -> bool:
    """Whether the pod is a newer one of the same owner, and is Ready or has succeeded."""
    works = is_ready(pod) or pod.get("status", {}).get("phase") == "Succeeded"
    return works and identity(pod)[0] == identity(lost)[0] and created_at(pod) > created_at(lost)


def _selected_labels(spec: Json) -> Iterator[str]:
    yield from spec.get("nodeSelector") or ()
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    for term in (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ():
        yield from (one["key"] for one in term.get("matchExpressions") or () if one["operator"] in {"In", "Exists"})
