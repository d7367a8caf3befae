"""Works out when workloads had no Ready pod, from the lists of pods that a run requests anyway.

Each pod is Ready for some periods, and a workload is down between those of all its pods. A pod that is being deleted
counts for as long as it is Ready, because kube-proxy falls back on it. Times are in seconds since 1970, by our clock.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf

from kubectl_upgrade.model.downtime import Span
from kubectl_upgrade.workloads.health import STATEFUL_SET, Baseline, Health, Replica, Workload
from kubectl_upgrade.world import Clock

# the API rounds its timestamps down to seconds
_PRECISION_SECONDS = 1
# half of the longest pause between two polls of a drain
_UNSEEN_SECONDS = 5


@dataclass(slots=True)
class _Pod:
    replica: Replica
    seen: float
    ready_since: float = inf


@dataclass(slots=True)
class _Timeline:
    """One workload, from when it was first seen Ready."""

    pods: dict[str, _Pod] = field(default_factory=dict)
    served: list[Span] = field(default_factory=list)
    """the periods of pods that are no longer Ready"""
    revisions: frozenset[str] = frozenset()
    wanted_at: float = 0
    """when it was last seen to want pods"""
    is_drained: bool = False
    has_changed: bool = True

    def end(self, pod: _Pod, at: float) -> None:
        if pod.ready_since < inf:
            self.served.append((pod.ready_since, at))
            pod.ready_since, self.has_changed = inf, True

    def outages(self) -> list[Span]:
        merged: list[Span] = []
        for since, until in sorted(self.served):
            if merged and since < merged[-1][1] + _PRECISION_SECONDS:
                merged[-1] = merged[-1][0], max(until, merged[-1][1])
            else:
                merged.append((since, until))
        self.served = merged
        back = min((pod.ready_since for pod in self.pods.values()), default=inf)
        gaps = ((before[1], min(after[0], back)) for before, after in pairwise([*merged, (inf, inf)]))
        return [(since, until) for since, until in gaps if until - since >= _PRECISION_SECONDS]

    def gone_at(self, pod: _Pod, live: Sequence[Replica], clock_ahead: float) -> float:
        """When a pod that has vanished was gone at the latest. Only a rollout starts new pods while old ones serve."""
        revisions = {replica.revision for replica in live}
        may_be_rollout = any(replica.serving for replica in live) and not revisions <= self.revisions
        if not live or (may_be_rollout and live[0].workload.kind != STATEFUL_SET):
            return inf
        replaced = max(replica.created for replica in live) - clock_ahead
        return max(replaced, pod.seen) if pod.replica.terminating or replaced + _PRECISION_SECONDS > pod.seen else inf


@dataclass(slots=True)
class Readiness:
    """Follows the workloads during one apply."""

    clock: Clock
    clocks_ahead: Mapping[str, float]
    """node → how far its clock is ahead of ours. The empty name stands for the API servers"""
    record: Callable[[Mapping[Workload, Sequence[Span]]], Awaitable[None]]
    """gets all outages of each workload whose outages have changed"""
    kubelet_restarts: dict[str, float] = field(default_factory=dict)
    """node → when the run last restarted its kubelet or its machine"""
    _timelines: dict[Workload, _Timeline] = field(default_factory=dict)
    _earlier: dict[Workload, list[Span]] = field(default_factory=dict)
    """outages that precede a workload's timeline"""
    _recorded: dict[Workload, list[Span]] = field(default_factory=dict)
    _draining: dict[str, Sequence[Replica]] = field(default_factory=dict)
    _broken: set[Workload] = field(default_factory=set)
    """those that were crash-looping from the start, and so are Ready now and then"""

    @property
    def down(self) -> list[Workload]:
        """The workloads that have not been seen Ready again."""
        return [workload for workload, spans in self._recorded.items() if spans and spans[-1][1] == inf]

    async def begin(self, baseline: Baseline, outages: Mapping[Workload, Sequence[Span]], watched: float) -> None:
        """Continue from what earlier applies knew. Their pods are unknown, so one stands for all of a workload.

        `watched`: until when they have followed the workloads; 0 if the journal does not say.
        """
        last_seen = watched or baseline.taken_at or self._now()
        for workload in filter(lambda workload: workload.runs_pods, {*baseline.healthy, *outages}):
            timeline = self._timelines[workload] = _Timeline(wanted_at=last_seen, is_drained=True)
            self._earlier[workload] = [span for span in outages.get(workload, ()) if span[1] < inf]
            timeline.served = [(-inf, since) for since, until in outages.get(workload, ()) if until == inf]
            if not timeline.served:
                seen = max([last_seen - _UNSEEN_SECONDS, *(until for _, until in self._earlier[workload])])
                timeline.pods[""] = _Pod(Replica(workload, "", ready=True), seen, ready_since=-inf)
            if watched and workload in baseline.entries:
                timeline.revisions = baseline.entries[workload].revisions
        if not await self._record_changes(list(self._timelines)):
            await self.record({})

    async def see_workloads(self, health: Health, requested_at: float, *, is_cluster: bool = False) -> None:
        """Take in all pods of some workloads, or of the whole cluster."""
        workloads = {*health.instances, *self._timelines} if is_cluster else set(health.instances)
        for workload in workloads:
            pods, live = health.instances.get(workload, ()), health.live(workload)
            if workload not in self._timelines and live and all(pod.crash_looping for pod in live):
                self._broken.add(workload)
            if (timeline := self._see(workload, pods, requested_at)) is None:
                continue
            for uid in timeline.pods.keys() - {pod.uid for pod in pods}:
                if timeline.pods[uid].seen <= requested_at:
                    gone_at = timeline.gone_at(timeline.pods[uid], live, self._ahead(""))
                    timeline.end(timeline.pods.pop(uid), min(gone_at, self._now()))
            timeline.revisions = health.tally(workload).revisions or timeline.revisions
            owner = health.owners.get(workload)
            if live or (owner and owner.replicas):
                timeline.wanted_at = requested_at
            elif owner or not timeline.is_drained or (is_cluster and not health.cordoned):
                self._forget(workload, requested_at)
        await self._record_changes(workloads)

    async def see_node(self, health: Health, requested_at: float) -> None:
        """Take in the pods of one node."""
        for workload, pods in health.instances.items():
            self._see(workload, pods, requested_at)
        await self._record_changes(health.instances)

    async def see_drain(self, node: str, pods: Sequence[Replica]) -> None:
        """Take in the pods that a drain has just found on its node. It polls, so it knows when one has gone."""
        before, now = self._draining.get(node, ()), self._now()
        self._draining[node], left = pods, {pod.uid for pod in pods}
        for pod in pods:
            if timeline := self._see(pod.workload, [pod], now):
                timeline.is_drained = True
        for pod in before:
            timeline = self._timelines.get(pod.workload)
            if timeline and pod.uid not in left and (known := timeline.pods.get(pod.uid)):
                timeline.end(known, min(known.seen + _UNSEEN_SECONDS, now))
                known.seen = now
        await self._record_changes(pod.workload for pod in (*before, *pods))

    def _see(self, workload: Workload, pods: Sequence[Replica], requested_at: float) -> _Timeline | None:
        if workload not in self._timelines:
            serves = any(pod.ready and not pod.terminating for pod in pods)
            if not serves or not workload.runs_pods or workload in self._broken:
                return None
            self._timelines[workload] = _Timeline()
        timeline = self._timelines[workload]
        for replica in pods:
            pod = timeline.pods.get(replica.uid)
            if pod is None:
                pod = timeline.pods[replica.uid] = _Pod(replica, min(replica.created - self._ahead(""), requested_at))
            elif pod.seen > requested_at:  # a later list has overtaken this one
                continue
            elif (pod.replica.serving, pod.replica.changed_at) == (replica.serving, replica.changed_at):
                pod.replica, pod.seen = replica, requested_at
                continue
            self._follow(timeline, pod, replica)
            pod.replica, pod.seen = replica, requested_at
        return timeline

    def _follow(self, timeline: _Timeline, pod: _Pod, replica: Replica) -> None:
        """The pod is new, or its Ready condition has changed. The condition only dates the last of several changes."""
        now, ahead = self._now(), self._ahead(replica.node)
        changed = min(replica.changed_at - ahead, now)
        interruptions = [changed if replica.changed_at else now]
        if replica.restarts > pod.replica.restarts and replica.exited_at:
            interruptions.append(replica.exited_at - ahead)
        if self.kubelet_restarts.get(replica.node, -inf) > pod.seen:
            interruptions.append(self.kubelet_restarts[replica.node])
        timeline.end(pod, max(min(interruptions), pod.seen))
        if replica.serving:
            pod.ready_since, timeline.has_changed = max(changed, pod.seen), True

    def _forget(self, workload: Workload, requested_at: float) -> None:
        """It was scaled to zero or deleted, which is no outage."""
        timeline = self._timelines[workload]
        if all(pod.seen <= requested_at for pod in timeline.pods.values()):
            spans = ((since, min(until, timeline.wanted_at)) for since, until in timeline.outages())
            self._earlier.setdefault(workload, []).extend(span for span in spans if span[0] < span[1])
            del self._timelines[workload]

    async def _record_changes(self, workloads: Iterable[Workload]) -> bool:
        changes = {}
        for workload in workloads:
            timeline, spans = self._timelines.get(workload), self._earlier.get(workload, [])
            if timeline and not timeline.has_changed:
                continue
            if timeline:
                spans, timeline.has_changed = spans + timeline.outages(), False
            if spans != self._recorded.get(workload, []):
                changes[workload] = self._recorded[workload] = list(spans)
        if changes:
            await self.record(changes)
        return bool(changes)

    def _ahead(self, node: str) -> float:
        return self.clocks_ahead.get(node, self.clocks_ahead.get("", 0))

    def _now(self) -> float:
        return self.clock.now().timestamp()
