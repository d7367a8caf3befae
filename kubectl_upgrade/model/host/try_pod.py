"""What a worker reports for its test pod."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class PodBaseline:
    """The conditions under which a test pod ran on the node before the run."""

    namespace: str
    taints: tuple[str, ...]
    """IDs of the node's taints"""
    network_error: str = ""
    """what failed first, as in `cannot resolve a name: …`; empty if the pod had a network"""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodTest:
    """A node that can test a pod (pod-test.sh)."""

    image: str
    """the container runtime's sandbox image"""
    baseline: PodBaseline | None
    """None unless a pod has started in the baseline"""
