"""The nodes and pods that a failed wait was waiting for.

engine/remote/failure_causes.py examines them for the cause.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple


class AwaitedPod(NamedTuple):
    """A pod that has not become Ready."""

    namespace: str
    name: str
    uid: str
    node: str

    @staticmethod
    def of(pod: Mapping[str, Any]) -> AwaitedPod:
        """From a Pod as the API returns it."""
        metadata = pod["metadata"]
        return AwaitedPod(metadata["namespace"], metadata["name"], metadata["uid"], pod["spec"].get("nodeName", ""))

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}" + (f" on {self.node}" if self.node else "")


class PodSelector(NamedTuple):
    """Selects the pods with these labels that are not Ready."""

    namespace: str
    labels: str


@dataclass(frozen=True, slots=True)
class Awaited:
    """The nodes of the pods count as awaited too. If it names nothing, the wait was for the step's own node."""

    nodes: Sequence[str] = ()
    pods: Sequence[AwaitedPod] = ()
    selectors: Sequence[PodSelector] = ()

    @property
    def is_empty(self) -> bool:
        return not (self.nodes or self.pods or self.selectors)
