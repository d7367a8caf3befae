"""Recognizes the clusters in which no forecast can find a deadlock or an outage, so that `apply` needs no copy.

A deadlock requires a PodDisruptionBudget or a surge pod, and an outage a pod that fits on no node. This does not
predict what the scheduler does: any field that is not listed here leaves the question to the scheduler itself.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal

from kubectl_upgrade.facts.pods.read import MIRROR, UNFINISHED, controller, must_move, read_pdbs
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.facts.shapes import NodeHealthShape
from kubectl_upgrade.forecast.drains import Drains
from kubectl_upgrade.forecast.replacement import KUBELET_VOLUMES
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.text.units import amount
from kubectl_upgrade.world import Cluster, Json

# The pods of more nodes than this will not fit on one, so listing them would only waste time.
_MOST_DRAINS = 50
# Fields of a pod's spec that cannot keep it off an untainted node, or that this module evaluates.
_KNOWN_FIELDS = frozenset(
    {
        *("affinity", "containers", "initContainers", "nodeSelector", "volumes"),
        *("automountServiceAccountToken", "dnsConfig", "dnsPolicy", "enableServiceLinks", "imagePullSecrets"),
        *("nodeName", "preemptionPolicy", "priority", "priorityClassName", "restartPolicy", "schedulerName"),
        *("securityContext", "serviceAccount", "serviceAccountName", "terminationGracePeriodSeconds", "tolerations"),
    }
)
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


@dataclass(frozen=True, slots=True)
class _Pod:
    """What a pod needs from a node."""

    stays_on: str
    """its node; empty if it has none, or if a drain would move it"""
    requests: Sequence[Mapping[str, str]]
    node_selector: Mapping[str, str]
    needs_scheduler: bool
    """it has constraints that this module cannot evaluate"""


async def cannot_block(drains: Drains, cluster: Cluster) -> bool:
    """Whether nothing can refuse an eviction, and a single node could take all pods that drains move."""
    try:
        if drains.surge or drains.count > _MOST_DRAINS or await read_pdbs(cluster) != ():
            return False
        pods = await cluster.list_mapped("/api/v1/pods", _pod, fields=UNFINISHED)
        if any(pod.needs_scheduler for pod in pods):
            return False
        nodes = await cluster.list_mapped("/api/v1/nodes", _if_schedulable, shape=NodeHealthShape)
        return any(_takes_all(node, pods) for node in nodes)
    except AccessError, ValueError:
        return False


def _pod(pod: Json) -> _Pod:
    spec = pod["spec"]
    containers = [*spec["containers"], *(spec.get("initContainers") or ())]
    moves = must_move(pod) or not spec.get("nodeName")
    # their sum is an upper bound, because init containers do not all run at once
    requests = [(part.get("resources") or {}).get("requests") or {} for part in (spec, *containers)]
    return _Pod(
        stays_on="" if moves else spec["nodeName"],
        requests=[{"pods": "1"}, spec.get("overhead") or {}, *requests],
        node_selector=(spec.get("nodeSelector") or {}) if moves else {},
        needs_scheduler=_restricts_others(pod) or (moves and not _is_plain(pod, containers)),
    )


def _restricts_others(pod: Json) -> bool:
    """Whether it has required pod anti-affinity, or is a kube-scheduler whose configuration file can add any rule."""
    spec, metadata = pod["spec"], pod["metadata"]
    if MIRROR in (metadata.get("annotations") or {}) and metadata["name"].startswith("kube-scheduler-"):
        words = (
            word for container in spec["containers"] for key in ("command", "args") for word in container.get(key) or ()
        )
        return any(word.partition("=")[0] == "--config" for word in words)
    return _REQUIRED in ((spec.get("affinity") or {}).get("podAntiAffinity") or {})


def _is_plain(pod: Json, containers: Iterable[Json]) -> bool:
    """Whether it is a ReplicaSet's pod that only asks for resources and node labels."""
    spec = pod["spec"]
    return (
        (controller(pod) or {}).get("kind") == "ReplicaSet"
        and spec.keys() <= _KNOWN_FIELDS
        and not any(_REQUIRED in rules for rules in (spec.get("affinity") or {}).values())
        and not any(KUBELET_VOLUMES.isdisjoint(volume) for volume in spec.get("volumes") or ())
        and not any(port.get("hostPort") for container in containers for port in container.get("ports") or ())
    )


def _if_schedulable(node: Json) -> Json | None:
    spec = node.get("spec", {})
    return node if is_ready(node) and not spec.get("taints") and not spec.get("unschedulable") else None


def _takes_all(node: Json, pods: Iterable[_Pod]) -> bool:
    """Whether this node matches every moving pod's selector, and has capacity for those pods and its own."""
    labels, needed = node["metadata"].get("labels") or {}, defaultdict[str, Decimal](Decimal)
    for pod in pods:
        if not pod.node_selector.items() <= labels.items():
            return False
        if pod.stays_on in {"", node["metadata"]["name"]}:
            for name, quantity in (item for requests in pod.requests for item in requests.items()):
                needed[name] += amount(quantity)
    allocatable = node["status"].get("allocatable") or {}
    return all(total <= amount(allocatable.get(name, "0")) for name, total in needed.items())
