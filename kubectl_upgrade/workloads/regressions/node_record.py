"""A node's *record*: the pods that it ran and the resources that it offered before the run changed it.

Comparing the node with its record shows what has not come back yet.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.model.names import HARMLESS_TAINTS
from kubectl_upgrade.text.units import amount
from kubectl_upgrade.workloads.health import NODE, Baseline, Health, Replica, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression
from kubectl_upgrade.workloads.regressions.other_owners import CustomOwner
from kubectl_upgrade.workloads.replicas import OWNER_RESOURCES, created_at, identity, reason_and_message
from kubectl_upgrade.world import Json

_TAINT, _RESOURCE = "taint", "resource"
# how the kubelet begins the message of a pod that fails its admission
_REJECTED = "Pod was rejected"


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

    def taints(self) -> dict[str, str]:
        """The effect of each taint that keeps pods off the node."""
        return {taint["key"]: taint["effect"] for taint in blocking_taints(self.node)}

    def required_resources(self) -> dict[str, float]:
        """How much of the node's allocatable resources its pods request."""
        pods = [pod for pod in self.pods if not has_finished(pod)]
        requested = defaultdict(float, pods=float(len(pods)))
        for container in (container for pod in pods for container in pod["spec"]["containers"]):
            for name, value in _amounts((container.get("resources") or {}).get("requests")):
                requested[name] += value
        allocatable = allocatable_of(self.node)
        return {name: min(value, requested[name]) for name, value in allocatable.items() if requested[name]}

    def required_labels(self) -> dict[str, str]:
        """The node's labels that its pods select."""
        keys = {key for pod in self.pods if not has_finished(pod) for key, _ in selected_labels(pod["spec"])}
        return {key: value for key, value in self.labels.items() if key in keys}

    def uncounted_pods(self) -> dict[str, Workload]:
        """The running pods whose owner is not in the API group `apps`, such as a Job or a virtual machine, by uid."""
        running = (pod for pod in self.pods if pod.get("status", {}).get("phase") == "Running")
        owners = ((pod["metadata"]["uid"], identity(pod)[0]) for pod in running)
        return {uid: owner for uid, owner in owners if owner.kind not in OWNER_RESOURCES and not owner.is_per_node}

    def api_versions(self) -> dict[Workload, str]:
        """The apiVersion of each pod's controller."""
        return {identity(pod)[0]: owner.get("apiVersion", "") for pod in self.pods if (owner := controller(pod))}


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRecord:
    """What a node ran and offered before the run changed it."""

    subject: str
    """`hop/stage/node`"""
    baseline: Baseline
    """the node's own pods, drivers and devices, and the other workloads that had a Ready pod on it"""
    local: Mapping[Workload, int]
    """how many Ready pods those other workloads had on the node"""
    custom_owners: Mapping[Workload, CustomOwner]
    """the owners of those of them that belong to an operator"""
    uncounted_pods: Mapping[str, Workload]
    taints: frozenset[str]
    labels: Mapping[str, str]
    resources: Mapping[str, float]
    reached_kubelets: frozenset[str] = frozenset()
    """the nodes whose kubelets this node's API server reached. For a worker: the node itself, if it was tested"""

    def extended(self, later: NodeRecord) -> NodeRecord:
        """Add what has come to the node since an earlier apply recorded it."""
        return replace(
            self,
            subject=later.subject,
            baseline=Baseline(entries={**later.baseline.entries, **self.baseline.entries}),
            local={w: max(self.local.get(w, 0), later.local.get(w, 0)) for w in (*self.local, *later.local)},
            custom_owners={**later.custom_owners, **self.custom_owners},
            uncounted_pods={**self.uncounted_pods, **later.uncounted_pods},
            reached_kubelets=self.reached_kubelets | later.reached_kubelets,
        )

    def scheduling_regressions(self, state: NodeState) -> Iterator[Regression]:
        """Why the scheduler would no longer place the same pods on the node, apart from its labels."""
        for key, effect in state.taints().items():
            if key not in self.taints:
                is_new = f"is new on {state.name}"
                yield Regression(workload=Workload(_TAINT, key), node=state.name, state=is_new, reason=effect)
        allocatable = allocatable_of(state.node)
        for name, required in self.resources.items():
            if allocatable.get(name, 0) < required:
                yield Regression(
                    workload=Workload(_RESOURCE, name),
                    node=state.name,
                    state=f"has shrunk on {state.name}",
                    reason=f"{allocatable.get(name, 0):.15g} is allocatable, but its pods requested {required:.15g}",
                )

    def killed_pods(self, state: NodeState) -> Iterator[tuple[Json, Regression]]:
        """Recorded pods that the kubelet has rejected or stopped."""
        for pod in state.pods:
            metadata, status = pod["metadata"], pod.get("status", {})
            if _was_killed(status) and metadata["uid"] in self.uncounted_pods and not metadata.get("deletionTimestamp"):
                workload, reason = identity(pod)[0], f"{metadata['name']}: {reason_and_message(status)}"
                failed = Replica(workload, state.name, ready=False, pod=metadata["name"], crash_looping=True)
                lost = f"has lost a pod on {state.name}"
                yield pod, Regression(workload=workload, node=state.name, state=lost, reason=reason, replica=failed)

    def owners_of_removed_pods(self, state: NodeState | None) -> set[Workload]:
        """The owners of recorded run-to-completion pods that were evicted or deleted. Nothing recreates a bare pod."""
        left = {pod["metadata"]["uid"] for pod in state.pods} if state else set()
        owners = (owner for uid, owner in self.uncounted_pods.items() if uid not in left)
        return {owner for owner in owners if owner.kind != "Pod" and owner not in self.local}


def blocking_taints(node: Json) -> list[Json]:
    """The taints that keep pods off a Node."""
    taints = node.get("spec", {}).get("taints") or ()
    return [taint for taint in taints if taint["effect"] != "PreferNoSchedule" and taint["key"] not in HARMLESS_TAINTS]


def allocatable_of(node: Json) -> dict[str, float]:
    """The amount of each resource that a Node offers to pods."""
    return dict(_amounts(node.get("status", {}).get("allocatable")))


def _was_killed(status: Json) -> bool:
    """A pod that fails by itself has no `status.reason`, unless it has exceeded its deadline or its storage limit."""
    reason = status.get("reason", "")
    # only evictions because of the node's pressure set this condition
    is_disrupted = any(condition["type"] == "DisruptionTarget" for condition in status.get("conditions") or ())
    exceeded_limit = reason == "Evicted" and not (is_disrupted or status.get("message", "").startswith(_REJECTED))
    return status.get("phase") == "Failed" and reason not in {"", "DeadlineExceeded"} and not exceeded_limit


def _amounts(quantities: Mapping[str, str] | None) -> Iterator[tuple[str, float]]:
    for name, quantity in (quantities or {}).items():
        with suppress(ValueError):
            yield name, float(amount(quantity))


def has_finished(pod: Json) -> bool:
    """Whether the pod has succeeded or failed for good."""
    return pod.get("status", {}).get("phase") in {"Succeeded", "Failed"}


def replaces(pod: Json, lost: Json) -> bool:
    """Whether the pod is a newer one of the same owner, and is Ready or has succeeded."""
    works = is_ready(pod) or pod.get("status", {}).get("phase") == "Succeeded"
    return works and identity(pod)[0] == identity(lost)[0] and created_at(pod) > created_at(lost)


def selected_labels(spec: Json) -> Iterator[tuple[str, Sequence[str]]]:
    """The node labels that a pod requires, each with the values that it accepts. Without values, it accepts any."""
    yield from ((key, (value,)) for key, value in (spec.get("nodeSelector") or {}).items())
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    for term in (affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}).get("nodeSelectorTerms") or ():
        required = (
            expression
            for expression in term.get("matchExpressions") or ()
            if expression["operator"] in {"In", "Exists"}
        )
        yield from ((expression["key"], expression.get("values") or ()) for expression in required)
