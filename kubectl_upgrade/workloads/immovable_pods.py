"""Tells the drains of a run which pods cannot move, from lists of Nodes and PersistentVolumes that they all share."""

import asyncio
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.placement import read_volume_affinities
from kubectl_upgrade.model.destinations import Destinations
from kubectl_upgrade.model.nodes import MovingPod, NodeObject
from kubectl_upgrade.model.placement import VolumeAffinities
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Clock, Cluster

# Labels and taints rarely change, and an outdated answer only changes the order of evictions.
_FRESH_SECONDS = 60


@dataclass(slots=True)
class ImmovablePods:
    """Lists nothing until it is asked, which only the last replica of a workload makes necessary."""

    cluster: Cluster
    clock: Clock
    _nodes: tuple[NodeObject, ...] = ()
    _nodes_read_at: float = -inf
    _volumes: Maybe[VolumeAffinities] = field(default_factory=dict)
    _volumes_read_at: float = -inf
    _destinations: Destinations = field(default_factory=lambda: Destinations((), {}))
    _one_at_a_time: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def cannot_move(self, pod: MovingPod) -> bool:
        await self._refresh(pod.claims)
        return self._destinations.cannot_move(pod)

    def lacks_volumes_of(self, pod: MovingPod) -> bool:
        """Whether `cannot_move` has answered without knowing the pod's volumes."""
        return bool(pod.claims) and isinstance(self._volumes, Unknown)

    async def may_have_autoscaler(self) -> bool:
        """The cluster autoscaler and Karpenter find the machine of a Node by its providerID."""
        await self._refresh(())
        return any(node.provider_id for node in self._nodes)

    async def _refresh(self, claims: tuple[str, ...]) -> None:
        async with self._one_at_a_time:
            now = self.clock.monotonic()
            # the volume of a bound claim never changes
            has_new_claim = any(isinstance(self._volumes, Unknown) or claim not in self._volumes for claim in claims)
            if has_new_claim and now - self._volumes_read_at > _FRESH_SECONDS:
                self._volumes, self._volumes_read_at = await read_volume_affinities(self.cluster), now
                self._destinations = Destinations(self._nodes, self._volumes)
            if now - self._nodes_read_at > _FRESH_SECONDS:
                self._nodes, self._nodes_read_at = await read_nodes(self.cluster), now
                self._destinations = Destinations(self._nodes, self._volumes)
