"""Works out when workloads had no Ready pod, from the timestamps in the pods that a run lists anyway.

Each pod is Ready for some periods, and a workload is down between those of all its pods. A terminating pod serves
nobody, whatever its Ready condition says. Times are in seconds since 1970, by our clock.

The timestamps have limits. A pod that has failed its readiness probe and recovered between two lists shows no outage.
If nobody saw a StatefulSet's pod terminate, its outage is counted from the creation of its replacement.

A `Span` is a pair (since, until). As a time, `inf` means "not yet", so an outage that ends at `inf` is still going on,
and a pod whose `ready_since` is `inf` is not Ready. `-inf` means "before anything that was seen".
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf

from kubectl_upgrade.model.run.downtime import Downtime, Span
from kubectl_upgrade.workloads.health import ADD_ONS, POD, STATEFUL_SET, Baseline, Health, Owner, Replica, Workload
from kubectl_upgrade.world import Clock

# the API rounds its timestamps down to seconds
_PRECISION_SECONDS = 1
# how wrong the measured offset of a node's clock may be
_SKEW_SECONDS = 3
# the uid of the pod that stands for all those that an earlier apply has seen
_EARLIER = ""


@dataclass(slots=True)
class _Pod:
    """A pod as it was in the latest list that had it, which was requested at `seen`."""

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
    deleted_at: float = -inf
    """when a pod was last deleted while it was Ready"""
    is_evicted: bool = False
    """a drain has taken a pod, and none has been seen Ready since"""
    has_changed: bool = True

    def end(self, pod: _Pod, at: float) -> None:
        """End the pod's Ready period at this time, if it has one, and add that period to `served`."""
        if pod.ready_since < inf:
            self.served.append((min(pod.ready_since, at), at))
            pod.ready_since, self.has_changed = inf, True

    def outages(self) -> list[Span]:
        """The gaps between the periods in which any pod was Ready. This also merges overlapping periods in `served`."""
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

    def may_be_rollout(self, live: Sequence[Replica]) -> bool:
        """Whether these pods may have started while the old ones still served."""
        is_new = not {replica.revision for replica in live} <= self.revisions
        return is_new and any(replica.serving and _may_surge(replica.workload) for replica in live)

    def back_at(self, ready_at: float, created: float) -> float:
        """Correct the time at which a pod has become Ready, so that imprecise clocks neither hide nor invent a gap."""
        if created + _PRECISION_SECONDS > self.deleted_at:
            return max(ready_at, self.deleted_at + _PRECISION_SECONDS)
        # a rollout deletes the old pod as soon as the new one is Ready
        return min(ready_at, self.deleted_at) if ready_at - self.deleted_at < _SKEW_SECONDS else ready_at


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
    outages: dict[Workload, list[Span]] = field(default_factory=dict)
    """all that are known, also from earlier applies"""
    _timelines: dict[Workload, _Timeline] = field(default_factory=dict)
    _earlier: dict[Workload, list[Span]] = field(default_factory=dict)
    """outages that precede a workload's timeline"""
    _evicted: set[str] = field(default_factory=set)
    """uids"""
    _watched_until: float = 0
    """by earlier applies"""
    _broken: set[Workload] = field(default_factory=set)
    """those that were crash-looping from the start, and so are Ready now and then"""

    @property
    def down(self) -> dict[Workload, float]:
        """The workloads that have not been seen Ready again, and since when they have been down."""
        return {workload: spans[-1][0] for workload, spans in self.outages.items() if _is_ongoing(spans)}

    def begin(self, baseline: Baseline, earlier: Downtime) -> None:
        """Continue from what earlier applies knew. The next list of all pods shows what has happened since."""
        outages = self.outages = {Workload(*subject): spans for subject, spans in earlier.outages.items()}
        began = baseline.taken_at or self._now()
        self._watched_until = earlier.watched_until or began
        for workload in filter(lambda workload: workload.runs_pods, {*baseline.healthy, *outages}):
            self._earlier[workload] = [span for span in outages.get(workload, ()) if span[1] < inf]
            served = [(-inf, since) for since, until in outages.get(workload, ()) if until == inf]
            if not served and workload not in baseline.entries:
                continue
            timeline = self._timelines[workload] = _Timeline(served=served, wanted_at=self._watched_until)
            if served:
                timeline.deleted_at, timeline.is_evicted = served[0][1], True
            else:
                seen = max([began, *(until for _, until in self._earlier[workload])])
                timeline.pods[_EARLIER] = _Pod(Replica(workload, "", ready=True), seen, ready_since=-inf)
            if earlier.watched_until and workload in baseline.entries:
                timeline.revisions = baseline.entries[workload].revisions

    async def see_workloads(self, health: Health, requested_at: float, *, is_cluster: bool = False) -> None:
        """Take in all pods of some workloads, or of the whole cluster."""
        workloads = {*health.instances, *self._timelines, *self._earlier} if is_cluster else set(health.instances)
        for workload in workloads:
            pods, live = health.instances.get(workload, ()), health.live(workload)
            if workload not in self._timelines and live and all(pod.crash_looping for pod in live):
                self._broken.add(workload)
            if (timeline := self._see(workload, pods, requested_at)) is None:
                continue
            if earlier := timeline.pods.pop(_EARLIER, None):
                timeline.end(earlier, self._served_until(timeline, earlier, pods))
            gone = timeline.pods.keys() - {pod.uid for pod in pods}
            is_replaced = gone and live and not timeline.may_be_rollout(live)
            replaced = max(map(self._created, live)) if is_replaced else -inf
            for uid in gone:
                if timeline.pods[uid].seen <= requested_at:
                    vanished = timeline.pods.pop(uid)
                    timeline.end(vanished, self._gone_at(vanished, replaced))
            timeline.revisions = health.tally(workload).revisions or timeline.revisions
            owner = health.owners.get(workload)
            if live or (owner and owner.replicas):
                timeline.wanted_at = requested_at
                timeline.is_evicted &= all(pod.ready_since == inf for pod in timeline.pods.values())
            elif owner or not (pods or timeline.is_evicted) or workload.kind == POD:
                self._forget(workload, requested_at)
        await self._record_changes(workloads)

    async def see_pods(self, pods: Iterable[Replica], requested_at: float) -> None:
        """Take in some pods, such as those of one node.

        One that may run to completion matters only as the replacement of an evicted one, until it is Ready. Otherwise
        its end could not be told from an outage.
        """
        by_workload = defaultdict[Workload, list[Replica]](list)
        for pod in pods:
            if not pod.finishes or pod.workload in self._timelines:
                by_workload[pod.workload].append(pod)
        for workload, own in by_workload.items():
            timeline = self._see(workload, own, requested_at)
            if timeline and all(pod.finishes for pod in own) and not _is_ongoing(timeline.outages()):
                timeline.wanted_at = inf
                self._forget(workload, inf)
        await self._record_changes(by_workload)

    async def see_drain(self, pods: Sequence[Replica]) -> None:
        """Take in the pods that a drain has just found on its node, or evicted."""
        for pod in [pod for pod in pods if pod.terminating and pod.uid not in self._evicted]:
            self._evicted.add(pod.uid)
            if pod.ready and pod.workload.runs_pods and pod.workload not in self._broken:
                self._timelines.setdefault(pod.workload, _Timeline())
            if timeline := self._timelines.get(pod.workload):
                timeline.is_evicted = True
        await self.see_pods(pods, self._now())

    async def see_owners(self, owners: Mapping[Workload, Owner]) -> None:
        """Take in what operators want. The outage of a workload that wants no pod is over."""
        unwanted = [workload for workload, owner in owners.items() if not owner.replicas]
        for workload in self._timelines.keys() & unwanted:
            self._forget(workload, self._now())
        await self._record_changes(unwanted)

    def _see(self, workload: Workload, pods: Sequence[Replica], requested_at: float) -> _Timeline | None:
        """Update the workload's timeline from these pods, and return it. None if the workload is not followed."""
        if workload not in self._timelines:
            serves = any(pod.ready and not pod.terminating for pod in pods)
            if not serves or not workload.runs_pods or workload in self._broken:
                return None
            self._timelines[workload] = _Timeline()
        timeline = self._timelines[workload]
        for replica in sorted(pods, key=lambda replica: not replica.terminating):
            pod = timeline.pods.get(replica.uid)
            if pod is None:
                pod = timeline.pods[replica.uid] = _Pod(replica, min(self._created(replica), requested_at))
                self._follow(timeline, pod, replica)
            elif pod.seen > requested_at or pod.replica.terminating:  # a later list has overtaken this one
                continue
            elif (pod.replica.serving, pod.replica.changed_at) != (replica.serving, replica.changed_at):
                self._follow(timeline, pod, replica)
            if replica.terminating and pod.ready_since < inf:
                deleted_at = max(self._deleted_at(replica), pod.seen)
                timeline.end(pod, deleted_at)
                timeline.deleted_at = max(timeline.deleted_at, deleted_at)
            pod.replica, pod.seen = replica, requested_at
        return timeline

    def _follow(self, timeline: _Timeline, pod: _Pod, replica: Replica) -> None:
        """Update the Ready periods of a pod that is new, or whose Ready condition has changed.

        The condition only dates the last of several changes, so the earliest known interruption ends the old period.
        """
        now, ahead = self._now(), self._ahead(replica.node)
        changed = min(replica.changed_at - ahead, now)
        interruptions = [changed if replica.changed_at else now, self._deleted_at(replica)]
        if replica.restarts > pod.replica.restarts and replica.exited_at:
            interruptions.append(replica.exited_at - ahead)
        if self.kubelet_restarts.get(replica.node, -inf) > pod.seen:
            interruptions.append(self.kubelet_restarts[replica.node])
        timeline.end(pod, max(min(interruptions), pod.seen))
        if replica.serving and not (replica.terminating and changed > self._deleted_at(replica)):
            pod.ready_since = timeline.back_at(max(changed, pod.seen), self._created(replica))
            timeline.has_changed = True

    def _gone_at(self, pod: _Pod, replaced: float) -> float:
        """When a pod that has vanished was gone at the latest. `replaced`: when the newest replacement was created."""
        if replaced + _PRECISION_SECONDS > pod.seen:
            return min(max(replaced, pod.seen), self._now())
        return self._now()

    def _served_until(self, timeline: _Timeline, earlier: _Pod, pods: Sequence[Replica]) -> float:
        """When the last of the pods that an earlier apply knew stopped serving, according to the present ones."""
        may_be_rollout, ends = timeline.may_be_rollout([pod for pod in pods if not pod.terminating]), []
        for pod in pods:
            ahead, created = self._ahead(pod.node), self._created(pod)
            changed, exited = pod.changed_at - ahead, pod.exited_at - ahead
            is_unseen = created + _PRECISION_SECONDS > self._watched_until
            if pod.terminating:
                ends.append(min(self._deleted_at(pod), changed if pod.was_ready else inf))
            elif pod.was_ready:
                ends.append(changed)
            elif not pod.serving or (is_unseen and not may_be_rollout):
                ends.append(created if pod.changed_at or created > earlier.seen else inf)
            else:
                ends.append(exited if earlier.seen < exited < changed else max(changed, created))
        return min(max(max(ends, default=inf), earlier.seen), self._now())

    def _forget(self, workload: Workload, requested_at: float) -> None:
        """Stop following it. The time after it last wanted pods is no outage."""
        timeline = self._timelines[workload]
        if all(pod.seen <= requested_at for pod in timeline.pods.values()):
            # an evicted pod without a controller is lost, which the result says in another place
            end = min(timeline.wanted_at, timeline.deleted_at if timeline.is_evicted and workload.kind == POD else inf)
            spans = ((since, min(until, end)) for since, until in timeline.outages())
            self._earlier.setdefault(workload, []).extend(span for span in spans if span[0] < span[1])
            del self._timelines[workload]

    async def _record_changes(self, workloads: Iterable[Workload]) -> None:
        """Update `outages` for these workloads, and pass those that have changed to `record`."""
        changes = {}
        for workload in workloads:
            timeline, spans = self._timelines.get(workload), self._earlier.get(workload, [])
            if timeline and not timeline.has_changed:
                continue
            if timeline:
                spans, timeline.has_changed = spans + timeline.outages(), False
            if spans != self.outages.get(workload, []):
                changes[workload] = self.outages[workload] = list(spans)
        if changes:
            await self.record(changes)

    def _created(self, pod: Replica) -> float:
        return pod.created - self._ahead("")

    def _deleted_at(self, pod: Replica) -> float:
        return min(pod.deleted_at - self._ahead(""), self._now()) if pod.terminating else inf

    def _ahead(self, node: str) -> float:
        return self.clocks_ahead.get(node, self.clocks_ahead.get("", 0))

    def _now(self) -> float:
        return self.clock.now().timestamp()


def _may_surge(workload: Workload) -> bool:
    """Whether a rollout may start a new pod before the old one stops.

    kube-proxy, like a StatefulSet, gets its new pod only when the old one is gone.
    """
    return workload.kind != STATEFUL_SET and not (workload.is_per_node and workload in ADD_ONS)


def _is_ongoing(outages: Sequence[Span]) -> bool:
    return bool(outages) and outages[-1][1] == inf
