"""Waits until regressions have recovered, for as long as their workloads may take to start."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile

from kubectl_upgrade.causes.last_warning import last_warnings
from kubectl_upgrade.engine.gates.excused import note_failures
from kubectl_upgrade.engine.gates.leaving import WatchedNodes, watch_nodes
from kubectl_upgrade.engine.gates.node_records import NodeRecords
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import AccessError, StepError
from kubectl_upgrade.model.text import some_of, visible
from kubectl_upgrade.model.wait_limit import WaitLimit
from kubectl_upgrade.workloads.health import STATIC_POD, Workload
from kubectl_upgrade.workloads.regressions import Regression

# how long anything may take to recover, counted from the last progress. A pod that is starting may ask for more
_RECOVERY_SECONDS = 300
# the kubelet's longest back-off is 300 s, and the restarted container then has to become Ready
_CRASH_LOOP_SECONDS = 360
# the limits are checked, and the wait is reported, this often
_ROUND_SECONDS = 30
# shorter waits are not worth a line
_QUIET_SECONDS = 2.0
# compare for at most a third of the time: the API server has other clients
_PAUSE_FACTOR = 3
# the pause between two comparisons grows to this share of the wait, up to the longest pause
_PAUSE_SHARE, _LONGEST_PAUSE = 0.1, 15.0
# the Ready condition of a pod that is still starting dates from when it was scheduled
_SCHEDULING_SECONDS = 60
# most pods have started by then
_WARNINGS_AFTER_SECONDS = 60
_EXPLAINED = 10

Key = tuple[Workload, str]


def _may_need_other_node(lost: Regression) -> bool:
    """A pod may be bound to a cordoned node, or exit until a database that is bound to one is back."""
    return lost.lacks_pods or bool(lost.pod and (lost.pod.unschedulable or lost.pod.crash_looping))


@dataclass(slots=True)
class Recovery:
    """One wait. It only covers the regressions that its first comparison finds, because on a large cluster something
    is always restarting.
    """

    run: Run
    compare: Callable[[Collection[Key] | None], Awaitable[Sequence[Regression]]]
    """it may limit itself to the given regressions"""
    consequence: str
    is_delayed: Callable[[Sequence[Regression]], bool] = lambda _: False
    """whether the run's work on other nodes may be what they are waiting for"""
    node: str = ""
    """the node that stays cordoned during this wait. It only waits for nodes that were cordoned before it"""
    meanwhile: Callable[[], Awaitable[None]] | None = None
    """called after each round of the wait"""
    expire: Callable[[], None] = lambda: None
    """called before a round's last comparison, which must not rely on a sample: the run may stop for its result"""
    found: Sequence[Regression] = ()
    """the regressions of the last comparison"""
    _awaited: frozenset[Key] | None = None
    _since: float = float("inf")
    _has_read_warnings: bool = False
    _answered: bool = False
    """the API responded during the last comparison"""
    _start_seconds: dict[Workload, int] = field(default_factory=dict)
    _round_ends_at: float = 0
    _compared_at: float = 0
    _took: tuple[float, float] = (0, 0)
    """the durations of the last two comparisons. A single long one may only have waited for a shared list"""

    async def wait(self, limit: WaitLimit | None = None) -> None:
        """Raise StepError if regressions persist without progress. `limit` replaces that of the health gate."""
        run, clock = self.run, self.run.world.clock
        self._since = min(self._since, clock.monotonic())
        self.found = await run.api(lambda: self._timed_comparison(None))
        self._awaited = frozenset(one.key for one in self.found)
        if not self._awaited:
            return
        condition = run.control_plane_watch.during(self._condition(quiet_until=clock.monotonic() + _QUIET_SECONDS))
        # counted in rounds, so the time for which this machine sleeps does not count
        limit = limit or WaitLimit(_RECOVERY_SECONDS, run.plan.recovery_limit_seconds, renews_cap=True)
        limit.count(0, self._missing())
        unanswered, pods, cordoned = 0, self._pods(), set(takewhile(lambda name: name != self.node, run.out_of_service))
        while True:
            pause = max(1.0, min(_PAUSE_SHARE * limit.waited, _LONGEST_PAUSE))
            seconds = max(_ROUND_SECONDS, int(self._shortest_pause()))
            self._round_ends_at = clock.monotonic() + seconds
            try:
                await until(clock, "workloads to recover", seconds, condition, every_seconds=pause)
            except StepError:
                unanswered = 0 if self._answered else unanswered + seconds
                if unanswered >= API_PATIENCE_SECONDS:
                    raise
            else:
                run.raise_if_stopped(self.consequence)
                return
            # a pod that another drain has moved starts all over
            pods, earlier, left = self._pods(), pods, self._left()
            if self._answered:
                watch_nodes(run, await run.api(run.node_list.fresh))
                if self.meanwhile:
                    await self.meanwhile()
            await note_failures(run, filter(self._is_broken, left))
            await self._note_warnings(left)
            cordoned -= run.state(NodeRecords).recovering  # two of these waits must never extend each other
            limit.count(
                seconds,
                self._missing(),
                behind_own_node=any(map(_may_need_other_node, left)) and not cordoned.isdisjoint(run.out_of_service),
                restarted=not self._answered or bool(pods - earlier) or self.is_delayed(left),
            )
            if self._answered and left and await limit.has_expired(self._declared_seconds):
                at_ceiling = limit.is_at_cap and limit.renews_cap
                await note_failures(run, left)
                raise await self._error(clock.monotonic() - self._since, at_ceiling=at_ceiling)

    async def _timed_comparison(self, awaited: Collection[Key] | None) -> Sequence[Regression]:
        clock = self.run.world.clock
        self._compared_at = clock.monotonic()
        found = await self.compare(awaited)
        self._took = self._took[1], clock.monotonic() - self._compared_at
        return found

    def _shortest_pause(self) -> float:
        """Between the starts of two comparisons. It follows the API server as that becomes slower or recovers."""
        return _PAUSE_FACTOR * min(self._took)

    def _condition(self, quiet_until: float) -> Callable[[], Awaitable[str | None]]:
        async def problem() -> str | None:
            nonlocal quiet_until
            clock, due = self.run.world.clock, self._compared_at + self._shortest_pause()
            while clock.monotonic() < due and not self.run.stop.reason:
                await clock.sleep(min(due - clock.monotonic(), 1.0))
            if self.run.stop.reason:
                return None
            if clock.monotonic() + self._took[1] >= self._round_ends_at:
                self.expire()
            self._answered = False
            self.found = await self._timed_comparison(self._awaited)
            self._answered = True
            left = self._left()
            if left and self.run.world.clock.monotonic() >= quiet_until:
                quiet_until = self.run.world.clock.monotonic() + _ROUND_SECONDS
                more = f" (and {len(left) - 1} more)" if len(left) > 1 else ""
                self.run.note(f"waiting for workloads to recover: {left[0]}{more}")
            return str(left[0]) if left else None

        return problem

    async def _note_warnings(self, left: Sequence[Regression]) -> None:
        """Say once why pods do not start, because an operator may be able to repair that before the wait times out."""
        run = self.run
        if self._has_read_warnings or run.world.clock.monotonic() - self._since < _WARNINGS_AFTER_SECONDS:
            return
        self._has_read_warnings = True
        pods = [one.pod.awaited for one in left if one.pod and one.pod.uid and not one.pod.crash_looping]
        with suppress(AccessError):
            for pod, warning in (await last_warnings(run.world.cluster, pods[:_EXPLAINED])).items():
                run.note(f"last warning of {visible(str(pod))}: {warning}; the run continues if it becomes Ready")

    def _is_broken(self, lost: Regression) -> bool:
        """Whether it has a failing pod, other than the replacement of an evicted one that may still be starting."""
        pod, baseline = lost.pod, self.run.replicas.baseline
        if not (pod and pod.pod and baseline and (served := baseline.served.get(lost.workload))):
            return False
        has_been_ready = pod.failed_at > pod.created + _SCHEDULING_SECONDS
        return not served.is_replacement(pod) or has_been_ready or pod.crash_looping or "BackOff" in pod.reason

    def _left(self) -> list[Regression]:
        return [one for one in self.found if one.key in (self._awaited or ())]

    def _pods(self) -> set[str]:
        return {one.pod.uid for one in self._left() if one.pod and one.pod.uid}

    def _missing(self) -> int:
        return sum(one.missing for one in self._left())

    async def _declared_seconds(self) -> int:
        """The longest limit of the regressions that are left, because the others may depend on that workload."""
        clock = self.run.world.clock
        limits, began = [0], clock.now().timestamp() - (clock.monotonic() - self._since)
        for one in self._left():
            if one.terminates_at:
                limits.append(int(one.terminates_at - began) + _RECOVERY_SECONDS)
            if one.pod and one.pod.node in self.run.state(WatchedNodes).leaving:
                limits.append(self.run.plan.recovery_limit_seconds)
            # control plane components exit whenever their API server restarts
            if one.pod and one.pod.crash_looping and one.workload.kind != STATIC_POD:
                limits.append(_CRASH_LOOP_SECONDS + one.pod.proof_seconds)
                continue
            if one.pod and one.pod.pod and one.workload not in self._start_seconds:
                read = partial(self.run.health.start_seconds, one.workload, one.pod.pod)
                self._start_seconds[one.workload] = await self.run.api(read)
            limits.append(max(one.seconds, self._start_seconds.get(one.workload, 0)))
        return max(limits)

    async def _error(self, seconds: float, *, at_ceiling: bool) -> StepError:
        """Name every workload once, and explain the first ones."""
        by_workload: dict[Workload, list[Regression]] = {}
        for one in self._left():
            by_workload.setdefault(one.workload, []).append(one)
        lines = []
        for first, *others in list(by_workload.values())[:_EXPLAINED]:
            nodes = [one.node for one in others if one.node]
            lines.append(f"  {first}" + (f" (also on {some_of(nodes)})" if nodes else ""))
            if first.advice:
                lines.append(f"    {first.advice}")
        if further := list(by_workload)[_EXPLAINED:]:
            lines.append(f"  and {len(further)} more: {', '.join(map(str, further))}")
        names = ",".join(dict.fromkeys(workload.name for workload in by_workload))
        pods = [first.pod.awaited for first, *_ in by_workload.values() if first.pod and first.pod.uid]
        ceiling = " (the plan's recoveryLimitSeconds)" if at_ceiling else ""
        return StepError(
            f"{self.consequence}: workloads that were healthy before the run have not recovered after {seconds:.0f} "
            f"s{ceiling}:\n" + "\n".join(lines),
            fix=f"repair them, then run apply again; or, to continue anyway, add `--ignore-workload {names}`, which "
            "the run then neither checks nor protects" + (". The flag accepts a namespace" if further else ""),
        ).with_awaited(Awaited(nodes=[one.node for one in self._left() if one.node], pods=pods))
