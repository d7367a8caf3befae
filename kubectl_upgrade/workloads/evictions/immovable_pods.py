"""Tells the drains of a run which pods cannot move, from lists of Nodes and PersistentVolumes that they all share."""

import asyncio
from collections.abc import Collection
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.affinity import PartnerReader
from kubectl_upgrade.facts.pods.placement import list_volumes, read_volumes
from kubectl_upgrade.model.cluster.nodes import MovingPod, NodeObject
from kubectl_upgrade.model.cluster.placement import Volumes
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Clock, Cluster

# Labels and taints rarely change, and an outdated answer only changes the order of evictions.
_FRESH_SECONDS = 60
_CURRENT_SECONDS = 2


@dataclass(slots=True)
class ImmovablePods:
    """A cache of Nodes and PersistentVolumes.

    It lists nothing until it is asked, which only a claim, a hostPath or a last replica makes necessary.
    """

    cluster: Cluster
    clock: Clock
    _nodes: tuple[NodeObject, ...] = ()
    _nodes_read_at: float = -inf
    _volumes: Maybe[Volumes] = field(default_factory=dict)
    _volumes_read_at: float = -inf
    _destinations: Destinations = field(default_factory=lambda: Destinations((), {}))
    _one_at_a_time: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def cannot_move(self, pod: MovingPod) -> bool:
        """Whether the pod's replacement has to wait until its node is uncordoned."""
        pod = await PartnerReader(self.cluster).with_partners(pod)
        partners = (partner for term in pod.placement.pod_affinity for partner in term.partners)
        await self._refresh((*pod.claims, *(claim for partner in partners for claim in partner.claims)))
        return self._destinations.cannot_move(pod)

    def lacks_volumes_of(self, pod: MovingPod) -> bool:
        """Whether `cannot_move` has answered without knowing the pod's volumes."""
        return bool(pod.claims) and isinstance(self._volumes, Unknown)

    async def current_volumes(self, claims: Collection[str]) -> Maybe[Volumes]:
        """Return the volumes by claim, and list them again if one of these claims is new or is an unpinned hostPath.

        The result is Unknown only if RBAC forbids the list.
        """
        if not claims:
            return {}
        async with self._one_at_a_time:
            known = {} if isinstance(self._volumes, Unknown) else self._volumes
            # the operator may have given a hostPath a node affinity since
            if any(claim not in known or known[claim].is_unpinned_host_path for claim in claims):
                try:
                    self._volumes = await list_volumes(self.cluster)
                except ApiError as error:
                    if not error.is_forbidden:
                        raise
                    self._volumes = Unknown(error.message, needed=False)
                self._volumes_read_at = self.clock.monotonic()
                self._destinations = Destinations(self._nodes, self._volumes)
            return self._volumes

    async def current_nodes(self) -> tuple[NodeObject, ...]:
        """Return the Nodes from a list that is at most a few seconds old, which drains that start together share."""
        await self._refresh((), _CURRENT_SECONDS)
        return self._nodes

    async def may_have_autoscaler(self) -> bool:
        """Whether any Node has a providerID, by which the cluster autoscaler and Karpenter find its machine."""
        await self._refresh(())
        return any(node.provider_id for node in self._nodes)

    async def _refresh(self, claims: tuple[str, ...], nodes_fresh_seconds: float = _FRESH_SECONDS) -> None:
        """List the Nodes again if they are outdated, and the volumes if they are outdated and lack one of `claims`."""
        async with self._one_at_a_time:
            now = self.clock.monotonic()
            # the volume of a bound claim never changes
            has_new_claim = any(isinstance(self._volumes, Unknown) or claim not in self._volumes for claim in claims)
            if has_new_claim and now - self._volumes_read_at > _FRESH_SECONDS:
                self._volumes, self._volumes_read_at = await read_volumes(self.cluster), now
                self._destinations = Destinations(self._nodes, self._volumes)
            if now - self._nodes_read_at > nodes_fresh_seconds:
                self._nodes, self._nodes_read_at = await read_nodes(self.cluster), now
                self._destinations = Destinations(self._nodes, self._volumes)
