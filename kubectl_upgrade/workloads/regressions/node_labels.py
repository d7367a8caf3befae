"""Finds the labels that a node has lost, and that its former workloads still need."""

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.read import UNFINISHED
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.workloads.health import DAEMON_SET, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression
from kubectl_upgrade.workloads.regressions.node_record import NodeRecord, NodeState, has_finished, selected_labels
from kubectl_upgrade.workloads.replicas import identity, owner_of
from kubectl_upgrade.world import Cluster, Json


async def lost_labels(cluster: Cluster, record: NodeRecord, state: NodeState) -> list[Regression]:
    """Return a regression for each recorded label that has changed although a workload still needs its old value.

    This sends requests only if a label has changed.
    """
    return [
        Regression(
            workload=Workload("label", key),
            node=state.name,
            state=f"has changed on {state.name}",
            reason=f"its pods need the value {value!r}",
        )
        for key, value in record.labels.items()
        if state.labels.get(key) != value and await _is_needed(cluster, record, state, key)
    ]


async def _is_needed(cluster: Cluster, record: NodeRecord, state: NodeState, key: str) -> bool:
    """Whether a pod of the node, present or moved, or a DaemonSet needs the old value. True if RBAC forbids a list."""
    old, new = record.labels[key], state.labels.get(key)
    here = [pod for pod in state.pods if not has_finished(pod)]
    if any(_selects_only(pod, key, old, new) for pod in here):
        return True
    moved = {*record.local, *record.uncounted_pods.values()}
    # An operator may have a DaemonSet for each value, such as a driver for each kernel. Without such a successor, the
    # template has to be read, because a DaemonSet deletes its pod from a node that it no longer selects.
    has_successor = any(identity(pod)[0].kind == DAEMON_SET and _selects_only(pod, key, new, old) for pod in here)
    daemon_sets = {
        workload for workload in record.baseline.entries if workload.kind == DAEMON_SET and not has_successor
    }

    def pod_needs(obj: Json) -> bool:
        return identity(obj)[0] in moved and _selects_only(obj, key, old, new)

    def daemon_set_needs(obj: Json) -> bool:
        return owner_of("daemonsets", obj)[0] in daemon_sets and _selects_only(obj["spec"]["template"], key, old, new)

    for api, resource, workloads, needs, fields in (
        ("/apis/apps/v1", "daemonsets", daemon_sets, daemon_set_needs, ""),
        ("/api/v1", "pods", moved, pod_needs, UNFINISHED),
    ):
        for namespace in sorted({workload.namespace for workload in workloads}):
            listed = cluster.list_mapped(f"{api}/namespaces/{namespace}/{resource}", needs, fields=fields)
            needed = await unless_forbidden(listed, f"list {resource}")
            if isinstance(needed, Unknown) or any(needed):
                return True
    return False


def _selects_only(pod: Json, key: str, value: str | None, other: str | None) -> bool:
    """Whether a pod or template accepts this value of the label, but not the other one. None is a missing label."""
    choices = [values for name, values in selected_labels(pod["spec"]) if name == key]

    def accepts(candidate: str | None) -> bool:
        return candidate is not None and any(not values or candidate in values for values in choices)

    return accepts(value) and not accepts(other)
