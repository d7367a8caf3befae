"""The volumes whose data is on a pod's node, and the losses that an operator has accepted."""

from collections.abc import Container
from dataclasses import dataclass
from typing import Literal, NamedTuple

SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"
SAFE_VOLUMES = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"


class LocalVolume(NamedTuple):
    """A volume in a pod's own spec whose data does not move with the pod."""

    kind: Literal["emptyDir", "ephemeral volume", "hostPath"]
    name: str
    holds_state: bool
    """otherwise it is scratch space, or the pod's annotations allow its loss"""
    host_path: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.host_path or self.name}"


def is_named(name: str, names: Container[str]) -> bool:
    """Whether the values of --ignore-workload or --may-lose have this `namespace/name`, or its namespace."""
    return name in names or name.partition("/")[0] in names


@dataclass(frozen=True, slots=True)
class Consent:
    """What a plan allows its run to destroy."""

    names: frozenset[str] = frozenset()
    """the values of --may-lose"""
    pods: frozenset[str] = frozenset()
    """the pods without a controller that the waiver of unmanaged-pods lists"""
    rollouts_delete_any_pod: bool = False
    """that waiver has no list, or the plan's drains delete all such pods"""
    rollouts_skip_unread: bool = False
    """the waiver of local-data: a rollout starts although pods or PersistentVolumes cannot be listed"""

    def covers(self, *names: str) -> bool:
        """Whether the loss is accepted under one of its names: that of its workload, its pod or its claim."""
        return any(is_named(name, self.names) for name in names)

    def covers_unmanaged(self, pod_name: str) -> bool:
        """Whether this pod without a controller may be deleted."""
        return pod_name in self.pods or self.covers(pod_name)
