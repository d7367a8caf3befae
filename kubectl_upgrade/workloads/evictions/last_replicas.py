"""Keeps drains from evicting a replica that its workload needs: the last Ready one, or one of a bare majority.

A drain *claims* a pod when it decides that it may evict it, and *holds* a pod that has to stay for now. A drain claims
all pods of its node at once, and a claimed pod no longer counts as a Ready replica. So a drain only ever waits for
earlier ones, and two drains cannot wait for each other.
"""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.workloads.evictions.holds import Hold, majority, minimum_ready
from kubectl_upgrade.workloads.evictions.immovable_pods import ImmovablePods
from kubectl_upgrade.workloads.excuses.rollouts import replicas_outside, untried_revisions
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import DEPLOYMENT, Baseline, Health, Replica, Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.regressions.compare import why_not_ready
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.workloads.shared_list import SharedSelection
from kubectl_upgrade.world import Json

# drains within this time share one list of a workload's pods
_SHARE_SECONDS = 1.0
# how long an operator may take to create the replacement of a pod that is gone
_RECREATE_SECONDS = 30.0
# A held pod's workload is listed again after this share of the time that its drain has taken, up to the longest pause.
_PAUSE_SHARE, _LONGEST_PAUSE = 0.05, 10.0
# after this, a count no longer allows any eviction
_OLDEST_COUNT_SECONDS = 300.0
# the cluster autoscaler and Karpenter react to a Pending pod within about 10 s
_AUTOSCALER_SECONDS = 20.0
# the reasons of the Events with which they announce a node for a pod
_SCALE_UP_EVENTS = frozenset({"TriggeredScaleUp", "Nominated"})


class Loss(NamedTuple):
    """What the eviction of a claimed pod costs its workload, until the replacement is Ready."""

    workload: Workload
    state: Literal["is down", "has no majority"] = "is down"
    is_certain: bool = False
    """the scheduler has already found no node for the replacement of another replica"""


@dataclass(slots=True)
class _Count:
    """What is known about the replicas of one workload."""

    most: int = 0
    """the most that were Ready at once"""
    serving: int = 0
    """how many were Ready and not claimed at the last count"""
    is_split: bool = False
    """they belong to several revisions of an Argo Rollout, which cannot replace each other"""
    counted_at: float = 0
    evicted_since: int = 0
    """how many were claimed after that count"""
    evicted_at: float | None = None
    """when one was last evicted or seen terminating, by the monotonic clock; None if this apply has evicted none"""

    def has_spare(self, now: float) -> bool:
        """Whether the last count still allows an eviction.

        It allows half of the replicas. The workload may have been scaled down since, so for all but the first of them
        the count is only valid for one second per replica. That also limits what large workloads cost the API server.
        """
        lifetime = min(self.serving, _OLDEST_COUNT_SECONDS) if self.evicted_since else _OLDEST_COUNT_SECONDS
        return self.evicted_since < self.serving // 2 and now - self.counted_at <= lifetime


@dataclass(slots=True, kw_only=True)
class _Drain:
    """The state of one node's drain. Times are by the monotonic clock, and `held` and `losses` are keyed by uid."""

    began: float
    resumed: bool
    """an earlier apply has evicted some of the node's pods"""
    members: Collection[str]
    """uids of the pods whose workload has to keep a majority"""
    ready_uids: dict[Workload, set[str]] = field(default_factory=dict)
    """uids of the Ready pods that it has found"""
    held: dict[str, Hold] = field(default_factory=dict)
    losses: dict[str, Loss] = field(default_factory=dict)
    recount_at: float = 0
    awaited: dict[str, AwaitedPod] = field(default_factory=dict)
    """uid of a held pod → the replica that is not Ready, and for which it waits"""
    unschedulable_since: dict[Workload, float] = field(default_factory=dict)
    scales_up: dict[Workload, bool] = field(default_factory=dict)
    """whether an autoscaler adds a node for the workload's Pending pods"""


@dataclass(slots=True)
class LastReplicas:
    """Counts Ready replicas for all drains of one apply."""

    health: HealthReader
    baseline: Baseline | None = None
    """the run's health baseline, from its first change on"""
    failed_surges: set[str] = field(default_factory=set)
    """Deployments whose second pod has not become Ready within a drain's timeout"""
    immovable: ImmovablePods = field(init=False)
    _counts: dict[Workload, _Count] = field(default_factory=dict)
    _claimed: set[str] = field(default_factory=set)
    """uids of pods that drains may evict"""
    _drains: dict[str, _Drain] = field(default_factory=dict)
    """by node, in the order in which they made their first claims"""
    _listed: dict[Workload, tuple[float, Health | None]] = field(default_factory=dict)
    _one_at_a_time: asyncio.Lock = field(default_factory=asyncio.Lock)
    _pods: SharedSelection[Workload, Health | None] = field(init=False)

    def __post_init__(self) -> None:
        self._pods = SharedSelection(self.health.world.clock, self.health.pods_of, every_seconds=0)
        self.immovable = ImmovablePods(self.health.world.cluster, self.health.world.clock)

    def observe(self, health: Health) -> None:
        """Count the replicas in a list of pods."""
        for workload in health.instances:
            if not workload.is_per_node:
                count = self._counts.setdefault(workload, _Count())
                count.most = max(count.most, sum(pod.ready for pod in health.live(workload)))
                count.serving, count.evicted_since = len(self._serving(workload, health)), 0
                count.is_split = len({pod.revision for pod in health.live(workload) if pod.of_rollout}) > 1
                count.counted_at = self.health.world.clock.monotonic()

    async def begin(self, node: str, pods: Sequence[Json], *, resumed: bool, members: Collection[str] = ()) -> None:
        """Start a drain, and claim the pods that may be evicted at once. `members`: the uids of those whose workload
        has to keep a majority.
        """
        async with self._one_at_a_time:
            self.give_up(node)
            self._drains[node] = _Drain(began=self.health.world.clock.monotonic(), resumed=resumed, members=members)
            await self._claim(node, pods, ())

    async def held(self, node: str, pods: Sequence[Json], overdue: Collection[str] = ()) -> Mapping[str, Hold]:
        """The pods of a drain that must not be evicted yet, by uid. For `overdue` uids, only a firm hold counts."""
        async with self._one_at_a_time:
            return await self._claim(node, pods, overdue)

    def losses(self, node: str) -> Mapping[str, Loss]:
        """The pods that this drain may evict although their workload cannot do without them, by uid."""
        return self._drains[node].losses

    def awaited(self, node: str) -> list[AwaitedPod]:
        """The pods that have to become Ready before this drain may evict the pods that it holds."""
        drain = self._drains[node]
        return [pod for uid, pod in drain.awaited.items() if uid in drain.held]

    async def may_get_node(self, node: str, pending: Replica) -> bool:
        """Whether an unschedulable pod may get a node while `node` stays cordoned."""
        return await self._autoscaler_may_help(self._drains[node], pending) or await self._follows_other_drain(node)

    def give_up(self, node: str) -> None:
        """Let the pods that a drain has not evicted count as replicas again."""
        if drain := self._drains.pop(node, None):
            self._claimed.difference_update(*drain.ready_uids.values())

    def is_ignored(self, name: str) -> bool:
        """Whether the operator accepts downtime of this workload (--ignore-workload)."""
        return self.baseline is not None and is_named(name, self.baseline.ignored)

    async def _claim(self, node: str, pods: Sequence[Json], overdue: Collection[str]) -> dict[str, Hold]:
        """Claim each Ready pod that its workload can spare, and return the holds of the others by uid.

        This also updates the counts, and the drain's `held` and `losses`.
        """
        drain, now, held = self._drains[node], self.health.world.clock.monotonic(), {}
        ready = [pod for pod in filter(None, map(replica, pods)) if pod.ready and pod.uid not in self._claimed]
        for pod in ready:
            drain.ready_uids.setdefault(pod.workload, set()).add(pod.uid)
        for pod in ready:
            if now < drain.recount_at and pod.uid in drain.held:
                hold: Hold | None = drain.held[pod.uid]
            else:
                hold = None if self._is_spare(pod, drain) else await self._hold(pod, drain, overdue=pod.uid in overdue)
            if hold:
                held[pod.uid] = hold
                continue
            self._claimed.add(pod.uid)
            count = self._counts.setdefault(pod.workload, _Count())
            count.evicted_since += 1
            count.evicted_at = self.health.world.clock.monotonic()
            if count.evicted_since >= count.serving and not self.is_ignored(pod.workload.name):
                drain.losses.setdefault(pod.uid, Loss(pod.workload))
        if now >= drain.recount_at:
            drain.recount_at = now + min(_PAUSE_SHARE * (now - drain.began), _LONGEST_PAUSE)
        drain.held = held
        return held

    def _is_spare(self, pod: Replica, drain: _Drain) -> bool:
        """May a pod be evicted without a request to the API? A large cluster cannot list pods for each eviction."""
        count = self._counts.get(pod.workload)
        if self.is_ignored(pod.workload.name):
            return True
        if count is None or count.is_split:
            return False
        if count.evicted_at is None and max(count.most, self._before(pod.workload)) <= 1:
            return True
        return pod.uid not in drain.members and count.has_spare(self.health.world.clock.monotonic())

    async def _hold(self, pod: Replica, drain: _Drain, *, overdue: bool) -> Hold | None:
        """Count the workload's current pods, and return why this one has to stay; None if it may be evicted.

        If the missing replicas cannot be scheduled until this node is uncordoned, the pod is not held, and its eviction
        is recorded in `drain.losses`.
        """
        workload, health = pod.workload, await self._pods_of(pod.workload)
        if health is None:
            return None
        count, is_member = self._counts.setdefault(workload, _Count()), pod.uid in drain.members
        expected = max(count.most, self._before(workload))
        if is_split := count.is_split:
            expected -= sum(peer.ready and peer.revision != pod.revision for peer in health.live(workload))
            health = Health(
                instances={
                    workload: [peer for peer in health.instances.get(workload, ()) if peer.revision == pod.revision]
                }
            )
        others, live = sum(peer.uid != pod.uid for peer in self._serving(workload, health)), health.live(workload)
        if others >= max(1, majority(max(expected, len(live))) if is_member else 0):
            return None
        if len(live) < expected:
            health = replace(health, owners=await self.health.owners([workload]))
        owner = health.owners.get(workload) if is_split else None
        desired = owner.by_revision.get(pod.revision, 0) if owner else self._wanted(workload, health)
        if (untried := self._untried_revisions(workload, health)) and workload.kind == DEPLOYMENT:
            desired = min(desired, replicas_outside(workload, untried, health))
        healthy = min(expected, desired)
        needed = minimum_ready(desired=desired, healthy=healthy, keep_majority=is_member)
        # without evictions in this apply, the others may have been evicted by an earlier one
        ours = count.evicted_at is not None or workload.kind == DEPLOYMENT or not untried
        if others >= needed or not ours:
            if is_member and ours and others + 1 == majority(desired):
                self.health.notify(
                    f"{workload} loses its majority: only {healthy} of its {desired} replicas were Ready"
                )
            return None
        hold = self._explained(pod, drain, health, needed)
        unready = [peer for peer in live if not peer.ready]
        if not (
            unready and all(peer.unschedulable for peer in unready) and await self._needs_node(pod, healthy - needed)
        ):
            drain.unschedulable_since.pop(workload, None)
            return hold
        if not overdue and await self._autoscaler_may_help(drain, unready[0]):
            return hold._replace(firm=False)
        drain.losses[pod.uid] = Loss(workload, "has no majority" if others else "is down", is_certain=True)
        return None

    def _explained(self, pod: Replica, drain: _Drain, health: Health, needed: int) -> Hold:
        """Build the hold with its reason and fix, and record in `drain.awaited` which replica the pod waits for."""
        workload = pod.workload
        unready = [peer for peer in health.live(workload) if not peer.ready]
        leaving = any(peer.uid in self._claimed for peer in health.instances.get(workload, ())) and not unready
        other = min(unready, key=lambda peer: peer.pod, default=None)
        why = "others are being evicted" if leaving else why_not_ready(workload, other, health)
        drain.awaited.pop(pod.uid, None)
        if other and not other.unschedulable:  # `why` already has the scheduler's message
            drain.awaited[pod.uid] = other.awaited
        role = "the last Ready replica" if needed == 1 else "needed for a majority"
        return Hold(
            f"it is {role} of {workload} ({why})",
            fix=f"repair the other replicas of {workload}, then run apply again; to evict this one anyway, add "
            f"`--ignore-workload {workload.name}`",
        )

    async def _autoscaler_may_help(self, drain: _Drain, pending: Replica) -> bool:
        """Whether an autoscaler is adding a node for an unschedulable pod, or may still decide to."""
        if not await self.immovable.may_have_autoscaler():
            return False
        workload, now = pending.workload, self.health.world.clock.monotonic()
        if now - drain.unschedulable_since.setdefault(workload, now) < _AUTOSCALER_SECONDS:
            return True
        if workload not in drain.scales_up:
            drain.scales_up[workload] = False
            with suppress(ApiError):
                path = f"/api/v1/namespaces/{workload.namespace}/events"
                events = await self.health.world.cluster.list(path, fields=f"involvedObject.uid={pending.uid}")
                drain.scales_up[workload] = any(event.get("reason") in _SCALE_UP_EVENTS for event in events)
        return drain.scales_up[workload]

    def _wanted(self, workload: Workload, health: Health) -> int:
        """How many replicas the workload wants. Without an owner, expect evicted pods to be replaced within 30 s."""
        count, now = self._counts[workload], self.health.world.clock.monotonic()
        if workload in health.owners or count.evicted_at is None:
            return health.replicas_wanted(workload)
        if any(pod.uid in self._claimed for pod in health.instances.get(workload, ())):
            count.evicted_at = now
        return count.most if now - count.evicted_at < _RECREATE_SECONDS else health.replicas_wanted(workload)

    async def _needs_node(self, pod: Replica, spare: int) -> bool:
        """Do the missing replicas wait for this pod's own node? Then waiting for them would never end. `spare`: how
        many replicas the workload can do without.
        """
        drain = self._drains[pod.node]
        if not drain.resumed and len(drain.ready_uids[pod.workload]) <= spare:
            return False
        return not await self._follows_other_drain(pod.node)

    async def _follows_other_drain(self, name: str) -> bool:
        """Whether a node that the run has drained before this one is still cordoned."""
        order = list(self._drains)
        later = order[order.index(name) :]
        return any(
            node.is_cordoned_by(self.health.short_run_id) and node.name not in later
            for node in await read_nodes(self.health.world.cluster)
        )

    async def _pods_of(self, workload: Workload) -> Health | None:
        """List the workload's pods, unless that was just done, and update the counts. None if RBAC forbids it.

        On a slow API server, this waits for its turn to list. It never falls back on an older list.
        """
        clock = self.health.world.clock
        self._listed = {
            key: listed for key, listed in self._listed.items() if clock.monotonic() - listed[0] < _SHARE_SECONDS
        }
        if workload not in self._listed:
            health = await self._pods.fresh([workload])
            self._listed |= dict.fromkeys(health.instances if health else [workload], (clock.monotonic(), health))
            if health is not None:
                self.observe(health)
        return self._listed[workload][1]

    def _serving(self, workload: Workload, health: Health) -> list[Replica]:
        """The workload's Ready pods that no drain has claimed."""
        return [pod for pod in health.live(workload) if pod.ready and pod.uid not in self._claimed]

    def _untried_revisions(self, workload: Workload, health: Health) -> frozenset[str]:
        """The templates of somebody else's rollout, whose pods may never become Ready."""
        if self.baseline is None or workload not in self.baseline.entries:
            return frozenset()
        return untried_revisions(workload, self.baseline.entries[workload], health, Scope(baseline=self.baseline))

    def _before(self, workload: Workload) -> int:
        """How many Ready replicas the baseline has for the workload; 0 if it has no entry."""
        served = self.baseline.entries.get(workload) if self.baseline else None
        return served.replicas if served else 0
