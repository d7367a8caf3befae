"""Decides which local data a workload loses in a drain or a rollout.

Checks, drains, rollouts, the review and the result all use it. facts/pods/local_volumes.py tells state from scratch
space.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain
from typing import Literal, NamedTuple

from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.model.cluster.local_volumes import Consent, LocalVolume
from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject
from kubectl_upgrade.model.cluster.placement import PersistentVolume, Placement, Volumes

HOSTNAME_LABEL = "kubernetes.io/hostname"
# the taints for a node's conditions and its cordon, which end by themselves
_PASSING_TAINTS = "node.kubernetes.io/"


class Loss(NamedTuple):
    """A volume whose data a workload no longer has afterwards."""

    volume: LocalVolume | PersistentVolume
    node: str
    """empty if the API does not show which node has the data"""
    how: Literal["deleted", "left-behind", "machine-deleted"]
    pod: MovingPod | None = None
    """None for a PersistentVolume that no pod mounts"""

    @property
    def is_state(self) -> bool:
        return isinstance(self.volume, PersistentVolume) or self.volume.holds_state

    @property
    def owner(self) -> str:
        """The kind and name of the workload, or of the claim if no pod mounts it."""
        if self.pod is None and isinstance(self.volume, PersistentVolume):
            return f"PersistentVolumeClaim {self.volume.claim}"
        return self.pod.workload if self.pod else ""

    @property
    def name(self) -> str:
        """The value of --may-lose that accepts it."""
        return self.owner.partition(" ")[2]

    def is_accepted(self, consent: Consent) -> bool:
        """Whether the operator has accepted this loss.

        Scratch space needs no consent of its own: applying the plan that names it accepts its loss.
        """
        names = [self.name, str(self.pod or "")]
        if isinstance(self.volume, PersistentVolume):
            names.append(self.volume.claim)
        return not self.is_state or consent.covers(*filter(None, names))

    def blocks(self, consent: Consent) -> bool:
        """Whether this loss forbids the drain or rollout.

        A pod without a controller is deleted only with a consent of its own, which includes its emptyDirs.
        """
        is_part_of_pod = self.how == "deleted" and self.pod is not None and not self.pod.managed
        return not (is_part_of_pod or self.is_accepted(consent))


@dataclass(frozen=True)
class LocalData:
    """What is known about a cluster's pods and volumes."""

    pods: Sequence[MovingPod]
    nodes: Sequence[NodeObject]
    volumes: Volumes
    deleted: Collection[str] = field(default_factory=frozenset[str])
    """the nodes whose Machines a rollout deletes"""

    def losses(self, drained: Collection[str] = ()) -> list[Loss]:
        """What the drains of these nodes and the deletion of the Machines take, including scratch space."""
        at_risk = (pod for pod in self.pods if pod.local_volumes or pod.claims)
        of_pods = [loss for pod in at_risk if pod.node in drained or pod.node in self.deleted for loss in self._of(pod)]
        return [*of_pods, *self._unmounted()] if self.deleted else of_pods

    def _of(self, pod: MovingPod) -> Iterator[Loss]:
        """Yield the losses of one pod whose node is drained or deleted."""
        persistent = (self.volumes[claim] for claim in pod.claims if claim in self.volumes)
        for volume in chain[LocalVolume | PersistentVolume](pod.local_volumes, persistent):
            if isinstance(volume, LocalVolume) and volume.kind != "hostPath":
                if not pod.pending:
                    yield Loss(volume, pod.node, "deleted", pod)
            elif pod.node in self.deleted:
                if isinstance(volume, LocalVolume) or self._is_on_one_node(volume):
                    yield Loss(volume, pod.node, "machine-deleted", pod)
            elif self._may_leave(pod, volume):
                yield Loss(volume, pod.node, "left-behind", pod)

    def _may_leave(self, pod: MovingPod, volume: LocalVolume | PersistentVolume) -> bool:
        """Whether a replacement may start on another node. A Job's pods are placed freely every time."""
        if not pod.managed or pod.finishes:
            return False
        is_unpinned = isinstance(volume, LocalVolume) or volume.is_unpinned_host_path
        if not is_unpinned:
            return False
        # A pod affinity protects no data, because the pods that it selects can also be started on another node.
        alone = replace(pod, placement=pod.placement._replace(pod_affinity=()))
        return bool(self._destinations.of(alone) - {pod.node})

    @cached_property
    def _destinations(self) -> Destinations:
        """Where pods could move if all nodes were up and uncordoned, as they may be while a pod is still Pending."""
        return Destinations(map(_recovered, self.nodes), self.volumes)

    def _is_on_one_node(self, volume: PersistentVolume) -> bool:
        """Whether the volume's data is on a node's own disk.

        A CSI driver for a node's own disks names the node in the affinity; one for network disks names a zone.
        """
        return bool(volume.host_path or self._named_nodes(volume))

    def _named_nodes(self, volume: PersistentVolume) -> list[NodeObject]:
        """The nodes that the volume's node affinity names, by their name or their hostname label."""
        values = (value for term in volume.affinity or () for requirement in term for value in requirement.values)
        return [self._by_name[value] for value in values if value in self._by_name]

    @cached_property
    def _by_name(self) -> dict[str, NodeObject]:
        return {name: node for node in self.nodes for name in (node.labels.get(HOSTNAME_LABEL, node.name), node.name)}

    def _unmounted(self) -> Iterator[Loss]:
        """Yield the losses of local PersistentVolumes that no pod mounts and that may be on a deleted Machine."""
        mounted = {claim for pod in self.pods for claim in pod.claims}
        for key, volume in self.volumes.items():
            if key in mounted or not self._is_on_one_node(volume):
                continue
            if volume.affinity is None:
                yield Loss(volume, "", "machine-deleted")
            elif node := next(self._deleted_homes(volume), ""):
                yield Loss(volume, node, "machine-deleted")

    def _deleted_homes(self, volume: PersistentVolume) -> Iterator[str]:
        """The nodes to be deleted that the volume's node affinity selects."""
        placement = Placement((volume.affinity or (),))
        deleted = (node for node in self._named_nodes(volume) or self.nodes if node.name in self.deleted)
        return (node.name for node in deleted if placement.selects(node.name, node.labels))


def _recovered(node: NodeObject) -> NodeObject:
    """The node as it would be if it were Ready and uncordoned."""
    taints = tuple(taint for taint in node.taints if not taint.key.startswith(_PASSING_TAINTS))
    return replace(node, ready=True, cordoned=False, taints=taints)


def names_of(losses: Iterable[Loss]) -> list[str]:
    """The workloads, sorted. Pods that run to completion are named by their namespace, as their names keep changing."""
    return sorted({loss.pod.namespace if loss.pod and loss.pod.finishes else loss.name for loss in losses})
