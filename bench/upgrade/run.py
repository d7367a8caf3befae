"""The cluster and the settings that every upgrade method receives."""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.lab.lab import Lab


@dataclass(frozen=True)
class Run:
    """One upgrade that is measured."""

    lab: Lab
    folder: Path
    """an empty directory for logs, inventories and plans"""
    at_once: int
    """workers to upgrade at a time; the documented commands ignore it"""
    source: Path | None = None
    """the package of an earlier commit, which runs instead of this checkout's"""

    @property
    def to(self) -> str:
        """The version to upgrade to."""
        return str(max(self.lab.spec.versions))

    @property
    def names(self) -> list[str]:
        """All nodes, control planes first."""
        return [node.name for node in self.lab.nodes]

    @property
    def control_planes(self) -> list[str]:
        return [node.name for node in self.lab.spec.control_plane_nodes]

    @property
    def workers(self) -> list[str]:
        return [node.name for node in self.lab.spec.worker_nodes]

    @property
    def environment(self) -> Mapping[str, str]:
        """Environment variables that select the lab's kubectl and kubeconfig."""
        place = self.lab.place
        return {"PATH": f"{place.kubectl.parent}:{os.environ['PATH']}", "KUBECONFIG": str(place.kubeconfig)}
