"""Limits how often a node that waits for its evicted pods lists all pods of their workloads.

The wait cannot end while one of the replacement pods is not Ready. So between two full lists (`read`), it polls only a
*sample*, such as that one pod (`are_still_missing`). A sample can prolong a wait, but never ends one.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.engine.health.node_records import is_changing_workers
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.workloads.health import Health, Replica, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression

# In any case, the workloads are listed again after a second for this many of their pods, up to the longest pause.
_PODS_PER_SECOND, _LONGEST_PAUSE = 15, 45
# A pod that exits right after its start is Ready for a moment. Timestamps are rounded down to seconds.
_STEADY_SECONDS = 3
# the successes in a row that end a wait take less than this
_CONFIRMATION_SECONDS = 5


@dataclass(slots=True)
class MovedPods:
    """The last list of pods in one node's wait, and the regressions that it showed."""

    run: Run
    awaited: Mapping[Workload, frozenset[str]]
    """uids of the pods for which the node waits"""
    losses: Sequence[Regression] = ()
    """the regressions in the last list. The caller updates this and `awaited` after each `read`"""
    _health: Health | None = None
    _read_at: float = -inf
    _sample_until: float = -inf
    _unready_at: float = -inf
    _listed_at: dict[Workload, float] = field(default_factory=dict)

    async def read(self, workloads: Collection[Workload]) -> Health | None:
        """Return the pods of these workloads.

        Nodes share their lists, but the first call only accepts one that was requested after it began.
        """
        reads, clock = self.run.shared_reads, self.run.world.clock
        if self._health is None:
            since = clock.monotonic()
            await self._let_others_join(workloads)
        elif any(loss.is_ours for loss in self.losses):
            # Something was still missing, so the list must be newer than the last one.
            since = max(self._read_at, clock.monotonic() - reads.share_seconds(workloads))
        else:
            # The last list was fine, and this one confirms it. Refresh only what is old, or had only just become Ready.
            since = clock.monotonic() - min(_pause(self._health), _CONFIRMATION_SECONDS)
            await reads.pods(
                [
                    workload
                    for workload in workloads
                    if reads.listed_at(workload) <= since or not self._is_steady(workload)
                ]
            )
            since = -inf
        self._health, self._read_at = await reads.pods(workloads, since), clock.monotonic()
        self._listed_at = {workload: reads.listed_at(workload) for workload in workloads}
        self._unready_at = self._read_at
        self._sample_until = self._read_at + (_pause(self._health) if self._health else 0)
        return self._health

    async def are_still_missing(self, workloads: Collection[Workload]) -> bool:
        """Whether a sample shows that one of the losses persists. False means that the caller has to `read` again."""
        health, now = self._health, self.run.world.clock.monotonic()
        ours = [loss for loss in self.losses if loss.is_ours and loss.workload in workloads]
        if health is None or now >= self._sample_until:
            return False
        if lacking := [loss.workload for loss in ours if loss.lacks_pods]:
            # a controller that is behind works in the order of the evictions, which is that of the names
            last = max(lacking)
            count = len(health.live(last))
            sample = await self.run.shared_reads.pods([last], now - min(count / _PODS_PER_SECOND, _LONGEST_PAUSE))
            return sample is not None and len(sample.live(last)) <= count
        unready = [
            pod
            for loss in ours
            for pod in health.tally(loss.workload).unready
            if pod.uid in self.awaited.get(loss.workload, ())
        ]
        if not unready:
            return False
        newest = max(unready, key=lambda pod: (pod.created, pod.workload))
        pod = await self.run.health.pod(newest)
        if pod is None or pod.terminating:
            return False
        if not pod.ready:
            self._unready_at = now
        # A pod that has only just become Ready still counts as missing, by our clock or by its own timestamp.
        return now - self._unready_at < _STEADY_SECONDS or 0 <= self._ready_seconds(pod, now) < _STEADY_SECONDS

    def expire(self) -> None:
        """Let the next comparison see all pods."""
        self._sample_until = -inf

    async def _let_others_join(self, workloads: Collection[Workload]) -> None:
        """Workers that have started together end within seconds of each other, and can share a long list."""
        reads, clock = self.run.shared_reads, self.run.world.clock
        began = clock.monotonic()
        for _ in range(reads.share_seconds(workloads)):
            if not is_changing_workers(self.run) or all(reads.listed_at(workload) > began for workload in workloads):
                return
            await clock.sleep(1)

    def _is_steady(self, workload: Workload) -> bool:
        """Whether its awaited pods had been Ready for as long as two more lists would prove."""
        if self._health is None or workload not in self._health.instances:
            return False
        tally, awaited = self._health.tally(workload), self.awaited.get(workload)
        if not awaited or not awaited <= tally.uids:
            awaited = tally.uids
        ready = (pod for pod in tally.live if pod.ready and pod.uid in awaited)
        return all(self._ready_seconds(pod, self._listed_at[workload]) >= _STEADY_SECONDS for pod in ready)

    def _ready_seconds(self, pod: Replica, at: float) -> float:
        """How long it had been Ready at this time of the monotonic clock. Negative if it does not say."""
        clock = self.run.world.clock
        return clock.now().timestamp() - (clock.monotonic() - at) - (pod.ready_at or inf)


def _pause(health: Health) -> int:
    """Return for how many seconds samples may replace a full list. That grows with the number of pods."""
    return min(sum(map(len, health.instances.values())) // _PODS_PER_SECOND, _LONGEST_PAUSE)
