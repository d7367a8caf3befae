"""Keeps drains from evicting the last Ready replica of a workload whose other replicas have not come back.

A drain claims all pods of its node at once, and a claimed pod no longer counts as a Ready replica. So a drain only ever
waits for earlier ones, and two drains cannot wait for each other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.workloads.health import Baseline, Health, Replica, Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.regressions import why_not_ready
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.world import Json

# drains within this time share one list of a namespace's pods
_SHARE_SECONDS = 1.0
# how long an operator may take to create the replacement of a pod that is gone
_RECREATE_SECONDS = 30.0


@dataclass(slots=True)
class _Count:
    """What is known about the replicas of one workload."""

    most: int = 0
    """the most that were Ready at once"""
    spare: int = 0
    """how many may be evicted without counting again: half of those that were Ready at the last count"""
    evicted_at: float | None = None
    """when one was last evicted or seen terminating, by the monotonic clock; None if this apply has evicted none"""


@dataclass(slots=True)
class _Drain:
    resumed: bool
    """an earlier apply has evicted some of the node's pods"""
    found: dict[Workload, set[str]] = field(default_factory=dict)
    """uids of the Ready pods that it has found"""


@dataclass(slots=True)
class LastReplicas:
    """Counts Ready replicas for all drains of one apply."""

    health: HealthReader
    baseline: Baseline | None = None
    """the run's health baseline, from its first change on"""
    _counts: dict[Workload, _Count] = field(default_factory=dict)
    _claimed: set[str] = field(default_factory=set)
    """uids of pods that drains may evict"""
    _drains: dict[str, _Drain] = field(default_factory=dict)
    """by node, in the order in which they made their first claims"""
    _listed: dict[str, tuple[float, Health | None]] = field(default_factory=dict)
    _one_at_a_time: asyncio.Lock = field(default_factory=asyncio.Lock)

    def observe(self, health: Health) -> None:
        """Count the replicas in a list of pods."""
        for workload in health.instances:
            if not workload.is_per_node:
                count = self._counts.setdefault(workload, _Count())
                count.most = max(count.most, sum(one.ready for one in health.live(workload)))
                count.spare = len(self._serving(workload, health)) // 2

    async def begin(self, node: str, pods: Sequence[Json], *, resumed: bool) -> None:
        """Start a drain, and claim the pods that may be evicted at once."""
        async with self._one_at_a_time:
            self.give_up(node)
            self._drains[node] = _Drain(resumed)
            await self._claim(node, pods)

    async def held(self, node: str, pods: Sequence[Json]) -> Mapping[str, str]:
        """The pods of a drain that must not be evicted yet: uid → why."""
        async with self._one_at_a_time:
            return await self._claim(node, pods)

    def give_up(self, node: str) -> None:
        """Let the pods that a drain has not evicted count as replicas again."""
        for uids in self._drains.pop(node, _Drain(resumed=False)).found.values():
            self._claimed -= uids

    def is_ignored(self, name: str) -> bool:
        """Whether the operator accepts downtime of this workload (--ignore-workload)."""
        return self.baseline is not None and name in self.baseline.ignored

    async def _claim(self, node: str, pods: Sequence[Json]) -> dict[str, str]:
        held = {}
        for pod in filter(None, map(replica, pods)):
            if not pod.ready or pod.uid in self._claimed:
                continue
            self._drains[node].found.setdefault(pod.workload, set()).add(pod.uid)
            why = "" if self._is_spare(pod.workload) else await self._why_it_stays(pod)
            if why:
                held[pod.uid] = why
                continue
            self._claimed.add(pod.uid)
            count = self._counts.setdefault(pod.workload, _Count())
            count.spare -= 1
            count.evicted_at = self.health.world.clock.monotonic()
        return held

    def _is_spare(self, workload: Workload) -> bool:
        """May a pod be evicted without a request to the API? A large cluster cannot list pods for each eviction."""
        count = self._counts.get(workload)
        if self.is_ignored(workload.name):
            return True
        if count is None:
            return False
        return count.spare > 0 or (count.evicted_at is None and max(count.most, self._before(workload)) <= 1)

    async def _why_it_stays(self, pod: Replica) -> str:
        workload, health = pod.workload, await self._pods_in(pod.workload.namespace)
        if health is None or any(one.uid != pod.uid for one in self._serving(workload, health)):
            return ""
        count = self._counts.setdefault(workload, _Count())
        expected = max(count.most, self._before(workload))
        if len(health.live(workload)) < expected:
            health = replace(health, owners=await self.health.owners([workload]))
        wanted = min(expected, self._wanted(workload, health))
        # without evictions in this apply, the others may have been evicted by an earlier one
        ours = count.evicted_at is not None or not (self.baseline and self.baseline.is_redeployed(workload, health))
        if wanted <= 1 or not ours:
            return ""
        unready = [one for one in health.live(workload) if not one.ready]
        if unready and all(one.unschedulable for one in unready) and await self._needs_this_node(pod, wanted):
            self.health.notify(f"{workload} is down until {pod.node} is uncordoned: no other node can take its pods")
            return ""
        leaving = any(one.uid in self._claimed for one in health.instances.get(workload, ())) and not unready
        other = min(unready, key=lambda one: one.pod, default=None)
        why = "the others are being evicted" if leaving else why_not_ready(workload, other, health)
        warning = await self.health.last_warning(other) if other and not other.unschedulable else ""
        return f"it is the last Ready replica of {workload} ({why}{f'; last warning: {warning}' if warning else ''})"

    def _wanted(self, workload: Workload, health: Health) -> int:
        """How many replicas the workload wants. Without an owner, expect evicted pods to be replaced within 30 s."""
        count, now = self._counts[workload], self.health.world.clock.monotonic()
        if workload in health.owners or count.evicted_at is None:
            return health.replicas_wanted(workload)
        if any(one.uid in self._claimed for one in health.instances.get(workload, ())):
            count.evicted_at = now
        return count.most if now - count.evicted_at < _RECREATE_SECONDS else health.replicas_wanted(workload)

    async def _needs_this_node(self, pod: Replica, wanted: int) -> bool:
        """Do the missing replicas wait for this pod's own node? Then waiting for them would never end."""
        drain = self._drains[pod.node]
        if not drain.resumed and len(drain.found[pod.workload]) < wanted:
            return False
        order = list(self._drains)
        later = order[order.index(pod.node) :]
        return not any(
            node.cordoned
            and node.annotations.get(CORDON_ANNOTATION) == self.health.short_run_id
            and node.name not in later
            for node in await read_nodes(self.health.world.cluster)
        )

    async def _pods_in(self, namespace: str) -> Health | None:
        clock = self.health.world.clock
        self._listed = {name: one for name, one in self._listed.items() if clock.monotonic() - one[0] < _SHARE_SECONDS}
        if namespace not in self._listed:
            health = await self.health.namespace(namespace)
            self._listed[namespace] = clock.monotonic(), health
            if health is not None:
                self.observe(health)
        return self._listed[namespace][1]

    def _serving(self, workload: Workload, health: Health) -> list[Replica]:
        return [one for one in health.live(workload) if one.ready and one.uid not in self._claimed]

    def _before(self, workload: Workload) -> int:
        served = self.baseline.served.get(workload) if self.baseline else None
        return served.replicas if served else 0
