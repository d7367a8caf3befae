"""Reads from the API whether a node has started its test pod before the run."""

from dataclasses import dataclass, field
from typing import Literal

from kubectl_upgrade.engine.try_pod.scheduling import NodeFullError, NoPodError, PodScheduling, UnschedulableError
from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.errors import ApiError

# reasons of a waiting container that concern this pod's image or what admission has added to it, and not the node
_OF_THIS_POD = frozenset(
    {
        "CreateContainerConfigError",
        "ErrImageNeverPull",
        "ErrImagePull",
        "ImagePullBackOff",
        "InvalidImageName",
        "PodInitializing",
    }
)


@dataclass(frozen=True, slots=True)
class PodStart:
    """The result on one node."""

    result: Literal["started", "failed", "full", "untested"]
    """`failed`: the pod was scheduled, and did not start. `full`: the node takes no more pods"""
    why: str = ""
    """explains a failure if the pod has no Warning event"""
    pod: AwaitedPod | None = None
    """the pod that has failed; its events outlive it"""
    has_network: bool = False
    """in this apply, the pod has reached a Service and resolved a name"""
    network_error: str = ""
    """what has failed in the pod's test of its network; empty if nothing is known to have"""

    @staticmethod
    def prevented_by(error: NoPodError | UnschedulableError) -> PodStart:
        """The result without a scheduled pod."""
        return PodStart("full" if isinstance(error, NodeFullError | UnschedulableError) else "untested")


@dataclass(slots=True)
class PodStarts:
    """The results that this apply knows."""

    by_node: dict[str, PodStart] = field(default_factory=dict)


async def read_start(scheduling: PodScheduling, namespace: str, node_error: str) -> PodStart:
    """Judge a scheduled pod. `node_error` is the reason in case it has not started.

    The API decides, because a node's script cannot see the process of a pod that runs in a virtual machine.
    """
    try:
        pod = await scheduling.read_pod(namespace)
    except ApiError:
        return PodStart("untested")
    status = pod.get("status", {})
    states = [container.get("state") or {} for container in status.get("containerStatuses") or ()]
    if any("running" in state for state in states):
        return PodStart("started")
    if status.get("phase") == "Failed":  # the kubelet has not admitted it
        return PodStart("full" if status.get("reason", "").startswith("OutOf") else "untested")
    if any(state.get("waiting", {}).get("reason") in _OF_THIS_POD for state in states):
        return PodStart("untested")
    return PodStart("failed", node_error, AwaitedPod.of(pod))
