"""Reads from a run's journal which local data its pods have lost."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from itertools import chain
from sys import intern
from typing import NamedTuple

from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.text.formatting import natural_sort_key, some_of, visible


@dataclass(frozen=True, slots=True)
class LostData:
    """The data of one volume of a workload."""

    workload: str
    """its kind and name"""
    volume: str
    nodes: list[str]
    deleted: bool
    """otherwise it is still on these nodes, from which its pods were evicted"""
    state: bool
    """otherwise it was scratch space"""

    @property
    def name(self) -> str:
        return self.workload.partition(" ")[2]


class _Volume(NamedTuple):
    workload: str
    volume: str
    deleted: bool
    state: bool


@dataclass(slots=True)
class Losses:
    """Collects the journal's events about volumes and images."""

    images_before: dict[tuple[str, str], tuple[journal_event.PodImage, datetime]] = field(default_factory=dict)
    """a pod and its container → its image at the first eviction, and when that was"""
    changed_images: list[journal_event.ChangedImage] = field(default_factory=list)
    _by_pod: dict[str, list[tuple[_Volume, str]]] = field(default_factory=dict)
    """a pod's uid → its volumes, each with the node"""

    def take(self, event: journal_event.JournalEvent, at: datetime) -> None:
        match event:
            case journal_event.PodsLeaving():
                for lost in event.volumes:
                    volume = _Volume(intern(lost["workload"]), intern(lost["volume"]), lost["deleted"], lost["state"])
                    self._by_pod.setdefault(lost["uid"], []).append((volume, intern(lost["node"])))
                for image in event.images:
                    self.images_before.setdefault((image["pod"], image["container"]), (image, at))
            case journal_event.PodsStayed():
                for uid in event.uids:
                    self._by_pod.pop(uid, None)
            case journal_event.ImagesChanged():
                self.changed_images = list(event.images)

    def __iter__(self) -> Iterator[LostData]:
        nodes: dict[_Volume, set[str]] = {}
        for lost, node in chain.from_iterable(self._by_pod.values()):
            nodes.setdefault(lost, set()).add(node)
        for (workload, volume, deleted, state), names in sorted(nodes.items()):
            yield LostData(workload, volume, sorted(filter(None, names), key=natural_sort_key), deleted, state)

    def sentence(self) -> str:
        """For the last line of a run. Empty if no state was lost."""
        names = sorted({visible(lost.name) for lost in self if lost.state})
        return f"Lost local data: {some_of(names, 10)}." if names else ""
