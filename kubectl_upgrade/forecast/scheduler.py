"""Asks the copy's kube-scheduler where pods go, by creating them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

from kubectl_upgrade.facts.raw_objects import condition_of
from kubectl_upgrade.forecast.cluster_copy import ClusterCopy, Request, deletion
from kubectl_upgrade.world import Json
from kubectl_upgrade.world.polling import Polls

_ROUND_LABEL = "upgrade-cp/forecast-round"
_POLL_SECONDS = 0.05


class Placement(NamedTuple):
    """The scheduler's decision about one pod. Exactly one of `node`, `unschedulable` and `error` is set."""

    pod: Json
    node: str = ""
    unschedulable: str = ""
    """the scheduler's message"""
    error: str = ""
    """why there is no decision"""


@dataclass(slots=True)
class Scheduler:
    """Places pods in the copy. Those that get a node stay; the others are deleted, so none is placed later."""

    copy: ClusterCopy
    preempted: list[Json] = field(default_factory=list)
    """pods that the scheduler has deleted for pods of a higher priority; the caller empties the list"""
    _numbers: Iterator[int] = field(default_factory=count)

    async def place(self, manifests: Sequence[Json]) -> list[Placement]:
        """Create these pods, and return the decision about each.

        The scheduler may see a pod before it sees the last cordon or uncordon. So a pod that it does not place, or that
        it places on a cordoned node, is created a second time, and that decision counts.
        """
        placements = await self._create(manifests)
        doubtful = [
            i for i, placement in enumerate(placements) if not placement.node or placement.node in self.copy.cordoned
        ]
        await self._delete([placements[i] for i in doubtful])
        for i, placement in zip(doubtful, await self._create([manifests[i] for i in doubtful]), strict=True):
            placements[i] = placement
        await self._delete([placement for placement in placements if not placement.node])
        return placements

    async def _delete(self, placements: Sequence[Placement]) -> None:
        await self.copy.change([request for placement in placements for request in deletion(placement.pod)])

    async def _create(self, manifests: Sequence[Json]) -> list[Placement]:
        """Create the pods with a label for this round, and poll until the scheduler has decided about each."""
        if not manifests:
            return []
        round_ = str(next(self._numbers))
        pods = {f"forecast-{round_}-{i}": manifest for i, manifest in enumerate(manifests)}
        pods = {name: _named(manifest, name, round_) for name, manifest in pods.items()}
        creations = [Request("POST", f"/api/v1/namespaces/{p['metadata']['namespace']}/pods", p) for p in pods.values()]
        poll = Request("GET", f"/api/v1/pods?labelSelector={_ROUND_LABEL.replace('/', '%2F')}%3D{round_}")
        *created, listed = await self.copy.send([*creations, poll])
        decided = {
            name: Placement(pod, error=f"the API server rejects its replacement: {response.error}")
            for (name, pod), response in zip(pods.items(), created, strict=True)
            if not response.ok
        }
        async for again in Polls(self.copy.clock, _POLL_SECONDS):
            if again:
                (listed,) = await self.copy.send([poll])
            listed_pods = listed.json()["items"]
            for pod in [*listed_pods, *await self._finish_preemptions(listed_pods)]:
                name = pod["metadata"]["name"]
                if name in pods and (placement := _placement(pod)):
                    decided[name] = placement
            if len(decided) == len(pods):
                break
        return [decided[name] for name in pods]

    async def _finish_preemptions(self, pods: Sequence[Json]) -> list[Json]:
        """Remove the terminating pods that these pods wait for, as a kubelet would. Returns them."""
        nodes = sorted({node for pod in pods if (node := _nominated(pod))})
        pods_by_node = await self.copy.pods_on(nodes)
        terminating = [pod for on_node in pods_by_node for pod in on_node if pod["metadata"].get("deletionTimestamp")]
        await self.copy.change([request for pod in terminating for request in deletion(pod)])
        self.preempted += [
            pod for pod in terminating if condition_of(pod, "DisruptionTarget").get("reason") == "PreemptionByScheduler"
        ]
        return terminating


def _named(manifest: Json, name: str, round_: str) -> Json:
    metadata = manifest["metadata"]
    labels = {**metadata.get("labels", {}), _ROUND_LABEL: round_}
    return {**manifest, "metadata": {**metadata, "name": name, "labels": labels}}


def _placement(pod: Json) -> Placement | None:
    """The scheduler's decision. None while it has not decided, or waits for pods that it has preempted."""
    if pod["spec"].get("nodeName"):
        return Placement(pod, node=pod["spec"]["nodeName"])
    scheduled = condition_of(pod, "PodScheduled")
    if scheduled.get("status") != "False" or _nominated(pod):
        return None
    message = scheduled.get("message") or scheduled.get("reason") or "no reason given"
    if scheduled.get("reason") != "Unschedulable":
        return Placement(pod, error=f"the scheduler failed: {message}")
    # the rest of the message says that preemption does not help either
    return Placement(pod, unschedulable=message.partition(". ")[0].removesuffix("."))


def _nominated(pod: Json) -> str:
    """The node on which the scheduler has preempted pods for this Pending pod; empty if there is none."""
    return "" if pod["spec"].get("nodeName") else str(pod["status"].get("nominatedNodeName", ""))
