"""Pods that keep running while their kubelet restarts, with the properties that the restarted kubelet may mishandle."""

from collections.abc import Mapping
from typing import Literal, NamedTuple

from kubectl_upgrade.model.versions import Version

# by default, the kubelet keeps a pressure condition for five minutes after it has freed enough resources
PRESSURE_SECONDS = 600

PodTrait = Literal[
    "unmatched-node",
    "untolerated-taint",
    "stopped-container-with-devices",
    "restarted-container-with-devices",
    "nvidia-gpu",
    "revocable-gpu",
    "under-pressure",
    "sidecar-with-startup-probe",
    "awaiting-user-namespace",
    "selinux-volume",
    "csi-volume",
    "probes",
]


class KeptPod(NamedTuple):
    """A pod with at least one of these traits."""

    name: str
    """`namespace/name`"""
    node: str
    traits: tuple[PodTrait, ...]
    workload: str
    """`namespace/name` of its Deployment or other controller, or else of the pod"""
    uid: str
    is_evictable: bool
    """a drain would move it, which it does not do with the pod of a DaemonSet"""


class KubeletRestart(NamedTuple):
    """A restart of one node's kubelet by a step of a plan."""

    before: Version
    after: Version
    drained: bool


type KubeletRestarts = Mapping[str, tuple[KubeletRestart, ...]]
"""By node, in the order of the plan."""
