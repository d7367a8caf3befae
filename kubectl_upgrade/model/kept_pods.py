"""Pods that keep running while their kubelet is replaced, and what about them the new kubelet may get wrong."""

from typing import Literal, NamedTuple

PodTrait = Literal[
    "unmatched-node",
    "untolerated-taint",
    "stopped-container-with-devices",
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
    has_local_state: bool = False
    """in an emptyDir or a hostPath"""
