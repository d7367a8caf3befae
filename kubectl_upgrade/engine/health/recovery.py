"""Waits until regressions have recovered, for as long as their workloads may take to start.

A *regression* is a workload that is less healthy than before the run. The caller supplies the *comparison* that lists
them. `Recovery` repeats it in *rounds* of about 30 seconds, and decides after each round whether to keep waiting.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile

from kubectl_upgrade.causes.last_warning import last_warnings
from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.engine.health.excuses import note_failures
from kubectl_upgrade.engine.health.leaving_workers import WatchedNodes, watch_nodes
from kubectl_upgrade.engine.health.node_records import NodeRecords
from kubectl_upgrade.engine.run_state.retry import API_PATIENCE_SECONDS, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import AccessError, StepError
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.workloads.health import STATIC_POD, Workload
from kubectl_upgrade.workloads.regressions.compare import Regression

# how long anything may take to recover, counted from the last progress. A pod that is starting may ask for more
_RECOVERY_SECONDS = 300
# the kubelet's longest back-off is 300 s, and the restarted container then has to become Ready
_CRASH_LOOP_SECONDS = 360
# the limits are checked, and the wait is reported, this often
_ROUND_SECONDS = 30
# shorter waits are not worth a line
_QUIET_SECONDS = 2.0
# spend at most a third of the time on comparisons, because the API server has other clients
_PAUSE_FACTOR = 3
# the pause between two comparisons grows to this share of the wait, up to the longest pause
_PAUSE_SHARE, _LONGEST_PAUSE = 0.1, 15.0
# a pod that became unready within this time of its creation is taken to be still starting, not to have failed
_SCHEDULING_SECONDS = 60
# when to print the Warning events of pods that have not started; most pods need less time
_WARNINGS_AFTER_SECONDS = 60
_MAX_EXPLAINED = 10

# Identifies a regression across comparisons: its workload, and its node if the workload is checked on each node.
Key = tuple[Workload, str]


def _may_need_other_node(lost: Regression) -> bool:
    """Whether its pod may be bound to a cordoned node, or keep exiting until a database on such a node is back."""
    return lost.lacks_pods or bool(lost.replica and (lost.replica.unschedulable or lost.replica.crash_looping))


@dataclass(slots=True)
class Recovery:
    """One wait. It covers only the regressions of its first comparison: a large cluster always has some new ones."""

    run: Run
    compare: Callable[[Collection[Key] | None], Awaitable[Sequence[Regression]]]
    """lists the current regressions. It receives None at first, and later the awaited ones; it may omit the others"""
    consequence: str
    """the start of the error message, such as `cannot finish w1`"""
    is_delayed: Callable[[Sequence[Regression]], bool] = lambda _: False
    """whether the run's work on other nodes may be what these regressions are waiting for"""
    node: str = ""
    """the node that stays cordoned during this wait. Only nodes that were cordoned earlier can extend the wait"""
    meanwhile: Callable[[], Awaitable[None]] | None = None
    """called after each round of the wait"""
    expire: Callable[[], None] = lambda: None
    """makes `compare` drop its caches. It is called before a round's last comparison, whose result may stop the run"""
    latest: Sequence[Regression] = ()
    """the regressions of the last comparison"""
    _awaited: frozenset[Key] = frozenset()
    _began_at: float = float("inf")
    _has_read_warnings: bool = False
    _answered: bool = False
    """the API responded during the last comparison"""
    _start_seconds: dict[Workload, int] = field(default_factory=dict)
    _round_ends_at: float = 0
    _compared_at: float = 0
    _durations: tuple[float, float] = (0, 0)
    """the durations of the last two comparisons. A single long one may only have waited for a shared list"""

    async def wait(self, limit: WaitLimit | None = None) -> None:
        """Wait for the regressions to recover, and raise StepError if they make no progress within the limit."""
        run, clock = self.run, self.run.world.clock
        self._began_at = min(self._began_at, clock.monotonic())
        self.latest = await run.api(lambda: self._timed_comparison(None))
        self._awaited = frozenset(lost.key for lost in self.latest)
        if not self._awaited:
            return
        condition = run.control_plane_watch.during(self._condition(quiet_until=clock.monotonic() + _QUIET_SECONDS))
        # The limit counts rounds instead of reading a clock, so the time for which this machine sleeps does not count.
        limit = limit or WaitLimit(_RECOVERY_SECONDS, run.plan.recovery_limit_seconds, cap_from_last_progress=True)
        limit.advance(0, self._missing_replicas())  # the starting point for measuring progress
        unanswered_seconds = 0
        known_pods = self._unready_uids()
        # `out_of_service` lists the nodes in the order in which they were cordoned.
        cordoned_earlier = set(takewhile(lambda name: name != self.node, run.out_of_service))
        while True:
            pause = max(1.0, min(_PAUSE_SHARE * limit.waited, _LONGEST_PAUSE))
            round_seconds = max(_ROUND_SECONDS, int(self._shortest_interval()))
            self._round_ends_at = clock.monotonic() + round_seconds
            try:
                # the condition reports its own failures, and the end of a round is no timeout
                what = "workloads to recover"
                await until(clock, what, round_seconds, condition, every_seconds=pause, on_failure=lambda _: None)
            except StepError:  # the round has ended without a recovery
                unanswered_seconds = 0 if self._answered else unanswered_seconds + round_seconds
                if unanswered_seconds >= API_PATIENCE_SECONDS:
                    raise
            else:
                run.raise_if_stopped(self.consequence, self.node)
                return

            remaining = self._remaining()
            # A pod that another drain has moved has to start again, so it gets its full time again.
            has_new_pods = bool(self._unready_uids() - known_pods)
            known_pods = self._unready_uids()
            await self._after_round(remaining)

            # Nodes that are in such a wait themselves do not count: two waits must never extend each other.
            cordoned_earlier -= run.state(NodeRecords).recovering
            is_other_node_cordoned = not cordoned_earlier.isdisjoint(run.out_of_service)
            limit.advance(
                round_seconds,
                self._missing_replicas(),
                waits_for_other_node=is_other_node_cordoned and any(map(_may_need_other_node, remaining)),
                resets_timer=not self._answered or has_new_pods or self.is_delayed(remaining),
            )
            if self._answered and remaining and await limit.has_expired(self._declared_seconds):
                # Only the default limit above counts its cap from the last progress, and that cap is the plan's.
                at_plan_limit = limit.is_at_cap and limit.cap_from_last_progress
                await note_failures(run, remaining)
                raise await self._error(clock.monotonic() - self._began_at, at_plan_limit=at_plan_limit)

    async def _after_round(self, remaining: Sequence[Regression]) -> None:
        """Look for nodes that are leaving the cluster, remember which workloads are broken, and tell the operator."""
        run = self.run
        if self._answered:
            watch_nodes(run, await run.api(run.node_list.fresh))
            if self.meanwhile:
                await self.meanwhile()
        await note_failures(run, filter(self._is_broken, remaining))
        await self._note_warnings(remaining)

    async def _timed_comparison(self, awaited: Collection[Key] | None) -> Sequence[Regression]:
        clock = self.run.world.clock
        self._compared_at = clock.monotonic()
        regressions = await self.compare(awaited)
        self._durations = self._durations[1], clock.monotonic() - self._compared_at
        return regressions

    def _shortest_interval(self) -> float:
        """The least time between the starts of two comparisons. It grows when the API server is slow."""
        return _PAUSE_FACTOR * min(self._durations)

    def _condition(self, quiet_until: float) -> Callable[[], Awaitable[str | None]]:
        """Build the function that `until` polls. It returns the first remaining regression, or None to end the wait."""
        run, clock = self.run, self.run.world.clock

        async def first_problem() -> str | None:
            nonlocal quiet_until
            due_at = self._compared_at + self._shortest_interval()
            while clock.monotonic() < due_at and not run.stop.applies_to(self.node):
                await clock.sleep(min(due_at - clock.monotonic(), 1.0))
            if run.stop.applies_to(self.node):
                return None
            is_last_of_round = clock.monotonic() + self._durations[-1] >= self._round_ends_at
            if is_last_of_round:
                self.expire()
            self._answered = False  # it stays False if the comparison raises an error
            self.latest = await self._timed_comparison(self._awaited)
            self._answered = True
            remaining = self._remaining()
            if not remaining:
                return None
            if clock.monotonic() >= quiet_until:
                quiet_until = clock.monotonic() + _ROUND_SECONDS
                more = f" (and {len(remaining) - 1} more)" if len(remaining) > 1 else ""
                run.note(f"waiting for workloads to recover: {remaining[0]}{more}")
            return str(remaining[0])

        return first_problem

    async def _note_warnings(self, remaining: Sequence[Regression]) -> None:
        """Say once why pods do not start, because an operator may be able to repair that before the wait times out."""
        run = self.run
        if self._has_read_warnings or run.world.clock.monotonic() - self._began_at < _WARNINGS_AFTER_SECONDS:
            return
        self._has_read_warnings = True
        pods = [lost.replica for lost in remaining if lost.replica and lost.replica.uid]
        starting = [pod.awaited for pod in pods if not pod.crash_looping]
        with suppress(AccessError):
            warnings = await last_warnings(run.world.cluster, starting[:_MAX_EXPLAINED])
            for pod, warning in warnings.items():
                run.note(f"last warning of {visible(str(pod))}: {warning}; the run continues if it becomes Ready")

    def _is_broken(self, lost: Regression) -> bool:
        """Whether the workload has a pod that is failing, and not merely starting after an eviction."""
        replica, baseline = lost.replica, self.run.replicas.baseline
        if not replica or not replica.pod:  # there is no unready pod to judge by
            return False
        entry = baseline.entries.get(lost.workload) if baseline else None
        if entry is None:
            return False
        if not entry.is_replacement(replica):
            return True
        has_been_ready = replica.failed_at > replica.created + _SCHEDULING_SECONDS
        return has_been_ready or replica.crash_looping or "BackOff" in replica.reason

    def _remaining(self) -> list[Regression]:
        """The regressions of the first comparison that the latest one still has."""
        return [lost for lost in self.latest if lost.key in self._awaited]

    def _unready_uids(self) -> set[str]:
        return {lost.replica.uid for lost in self._remaining() if lost.replica and lost.replica.uid}

    def _missing_replicas(self) -> int:
        return sum(lost.missing for lost in self._remaining())

    async def _declared_seconds(self) -> int:
        """How long the slowest remaining workload may take. That applies to all, because they may depend on it."""
        clock = self.run.world.clock
        began_timestamp = clock.now().timestamp() - (clock.monotonic() - self._began_at)
        limits = [0]
        for lost in self._remaining():
            replica = lost.replica
            if lost.terminates_at:  # the replacement is only created once the old pod is gone
                limits.append(int(lost.terminates_at - began_timestamp) + _RECOVERY_SECONDS)
            if replica and replica.node in self.run.state(WatchedNodes).leaving:
                limits.append(self.run.plan.recovery_limit_seconds)
            # Static pods are exempt, because control plane components exit whenever their API server restarts.
            if replica and replica.crash_looping and lost.workload.kind != STATIC_POD:
                limits.append(_CRASH_LOOP_SECONDS + replica.proof_seconds)
                continue
            if replica and replica.pod and lost.workload not in self._start_seconds:
                read = partial(self.run.health.start_seconds, lost.workload, replica.pod)
                self._start_seconds[lost.workload] = await self.run.api(read)
            limits.append(max(lost.seconds, self._start_seconds.get(lost.workload, 0)))
        return max(limits)

    async def _error(self, seconds: float, *, at_plan_limit: bool) -> StepError:
        """Build the error of a timeout. It names every workload once, and explains the first ones."""
        by_workload: dict[Workload, list[Regression]] = {}
        for lost in self._remaining():
            by_workload.setdefault(lost.workload, []).append(lost)
        lines = []
        for first, *others in list(by_workload.values())[:_MAX_EXPLAINED]:
            nodes = [other.node for other in others if other.node]
            lines.append(f"  {first}" + (f" (also on {some_of(nodes)})" if nodes else ""))
            if first.advice:
                lines.append(f"    {first.advice}")
        if further := list(by_workload)[_MAX_EXPLAINED:]:
            lines.append(f"  and {len(further)} more: {', '.join(map(str, further))}")
        names = ",".join(dict.fromkeys(workload.name for workload in by_workload))
        pods = [first.replica.awaited for first, *_ in by_workload.values() if first.replica and first.replica.uid]
        which_limit = " (the plan's recoveryLimitSeconds)" if at_plan_limit else ""
        return StepError(
            f"{self.consequence}: workloads that were healthy before the run have not recovered after {seconds:.0f} "
            f"s{which_limit}:\n" + "\n".join(lines),
            fix=f"repair them, then run apply again; or, to continue anyway, add `--ignore-workload {names}`, which "
            "the run then neither checks nor protects" + (". The flag accepts a namespace" if further else ""),
        ).with_awaited(Awaited(nodes=[lost.node for lost in self._remaining() if lost.node], pods=pods))
