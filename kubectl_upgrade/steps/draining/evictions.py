"""Evicts the pods of a cordoned node, and reports what delays the drain.

The drain works in *rounds*. Each one lists the node's pods and tries to evict them. A pod may stay for three reasons:

- The API *refuses* its eviction, usually for a PodDisruptionBudget. It is retried after a pause.
- We *hold* it, for example as the last Ready replica. A *firm* hold lasts; any other ends with the timeout, or when
  the drain has only just enough time left to evict the pod.
- It is *evicted last*, because it cannot run elsewhere and its workload would be down until the uncordon.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial

from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.facts.pods.declared_times import stop_seconds
from kubectl_upgrade.facts.pods.read import must_move
from kubectl_upgrade.facts.raw_objects import is_ready, namespaced_name
from kubectl_upgrade.model.awaited import Awaited, AwaitedPod
from kubectl_upgrade.model.errors import ApiError, NotFoundError, StepError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.steps.api_objects import read_node
from kubectl_upgrade.steps.base import EvictionRefusedError, StepContext
from kubectl_upgrade.steps.draining.evicted_last import EvictedLast
from kubectl_upgrade.steps.draining.refusals import Refusals
from kubectl_upgrade.steps.draining.surge import Surge, surged_deployment
from kubectl_upgrade.steps.draining.waiting import time_to_terminate, wait_for
from kubectl_upgrade.steps.local_data import begin_drain
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.workloads.evictions.holds import Hold
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.replicas import identity
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.world import Json

_MAX_REASONS_SHOWN = 5
# seconds before an eviction that was refused is tried again; the pause grows each time (kubectl drain: always 5 s)
_FIRST_PAUSE, _LONGEST_PAUSE = 0.5, 15.0
# The pause grows slowly, because most refusals end within seconds, as soon as a replacement becomes Ready.
_PAUSE_GROWTH = 1.3
# seconds that the API gives a pod that sets no grace period
_DEFAULT_GRACE = 30
# seconds; the operator is told about a pod with a longer grace period
_LONG_GRACE = 60
# seconds past its grace period when a pod counts as stuck: clocks differ, and the kubelet has to clean up
_STUCK_SECONDS = 15

_UNBLOCK = (
    "fix what blocks the eviction of these pods, for example by adding a replica or editing their PodDisruptionBudget, "
    "then run apply again"
)


@dataclass(slots=True)
class Evictions:
    """The evictions of one drain. Each pod has its own pause between attempts."""

    context: StepContext
    require_evictable: Callable[[Sequence[Json]], None]
    """raises EvictionRefusedError for pods that the plan forbids to evict"""
    limit: WaitLimit
    """of the whole drain"""
    falls_back: bool = False
    """evict the only pod of a Deployment if its rolling restart fails"""
    _refusals: Refusals = field(init=False)
    _surge: Surge = field(init=False)
    _evicted_last: EvictedLast = field(init=False)
    _available_seconds: float = 0
    """the time that was left for the evictions when they began"""
    _on_node: SharedList[list[Json]] = field(init=False)
    _retry_at: dict[str, float] = field(default_factory=dict)
    """pod's uid → when its eviction may be tried again"""
    _pauses: dict[str, float] = field(default_factory=dict)
    _wait_reasons: dict[str, str] = field(default_factory=dict)
    """pod's uid → why it is held, or why its last eviction was refused"""
    _reported: set[str] = field(default_factory=set)
    _to_evict: frozenset[str] | None = None
    """uids of the pods that were on the node at the cordon"""
    _holds: dict[str, Hold] = field(default_factory=dict)
    """pod's uid → why the last round did not try to evict it"""
    _expired_holds: set[str] = field(default_factory=set)
    """uids of the pods whose hold has ended"""
    _awaited_pods: Sequence[Json] = ()
    """the pods that the drain is waiting for"""
    _has_recorded_losses: bool = False
    _start_seconds: dict[Workload, int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._refusals = Refusals(self.context)
        self._surge = Surge(self.context, falls_back=self.falls_back)
        self._evicted_last = EvictedLast(self.context, self._would_be_evicted)
        # This list is expensive: before v1.31, the API server reads all pods of the cluster from etcd for it.
        read = partial(self.context.cluster.list, "/api/v1/pods", fields=f"spec.nodeName={self.context.node.name}")
        self._on_node = SharedList(self.context.clock, read, every_seconds=0)

    async def remaining(self) -> list[Json]:
        """List the pods that still have to leave the node."""
        pods = [pod for pod in await self._on_node.fresh() if must_move(pod)]
        await self.context.replicas.health.note_drain(pods)
        # Only the pods of the first call count: a replacement that tolerates the cordon would return every time.
        if self._to_evict is None:
            self._to_evict = frozenset(_uid(pod) for pod in pods)
        remaining = [pod for pod in pods if _uid(pod) in self._to_evict]
        if not remaining:
            for pod in pods:
                self._report(f"{namespaced_name(pod)} was placed here despite the cordon, and is not evicted")
        self._awaited_pods = [pod for pod in remaining if _uid(pod) not in self._evicted_last.waiting]
        return remaining

    async def begin(self, *, resumed: bool = False, needs_majority: Callable[[Json], bool] = lambda _: False) -> None:
        """Claim the pods that their workloads can spare now, so that a parallel drain does not count on them.

        Raises UnacceptedLossError if one of them would lose state.
        """
        self._available_seconds = self.limit.seconds_to_cap
        running = [pod for pod in await self.remaining() if not _is_terminating(pod)]
        self._has_recorded_losses = await begin_drain(self.context, running)
        to_evict = [pod for pod in running if not surged_deployment(self.context, pod)]
        quorum_uids = {_uid(pod) for pod in to_evict if needs_majority(pod)}
        await self.context.replicas.begin(self.context.node.name, to_evict, resumed=resumed, members=quorum_uids)

    async def record_stayed(self) -> None:
        """After a failed drain, tell the journal which pods have kept their volumes."""
        if self._has_recorded_losses:
            uids = [_uid(pod) for pod in await self.remaining() if not _is_terminating(pod)]
            await self.context.journal(journal_event.PodsStayed(self.context.node.name, uids=uids))

    async def finish(self) -> None:
        """Evict the pods, and wait until they are gone. Raises StepError on timeout."""
        await self._wait()
        if self._evicted_last.waiting:
            self._evicted_last.release()
            await self._wait()

    async def _wait(self) -> None:
        """Run rounds until the awaited pods are gone, or raise StepError on timeout."""
        name = self.context.node.name
        while True:
            try:
                return await wait_for(self, f"{name} drained", self.limit)
            except StepError as error:
                firm_holds = [hold for hold in self._holds.values() if hold.firm]
                can_end_holds = self._holds and not firm_holds and not self._expired_holds
                if not can_end_holds or self.limit.seconds_to_cap <= self.reserved_seconds():
                    fix = firm_holds[0].fix if firm_holds else _UNBLOCK + self._evicted_last.advice()
                    raise StepError(error.message, fix).with_awaited(self._awaited()) from error
                # The first timeout ends the holds. Wait again, so that their pods get time to leave.
                self._expired_holds = set(self._holds)

    def _awaited(self) -> Awaited:
        """Collect the pods that explain a timeout: those that do not terminate, and replacements that do not start."""
        pods = self.context.replicas.awaited(self.context.node.name)
        for pod in self._awaited_pods:
            if _is_terminating(pod):
                pods.append(AwaitedPod.of(pod))
            else:
                pods += self._surge.awaited.get(_uid(pod), ())
                pods += self._refusals.awaited(pod)
        return Awaited(pods=pods)

    def missing(self) -> int:
        """Count the work that is left, to measure progress. Each pod has to be evicted, and then to terminate."""
        return sum(1 if _is_terminating(pod) else 2 for pod in self._awaited_pods)

    def may_wait_for_other_node(self) -> bool:
        """Whether an eviction may be waiting for a replica that can only run on another node that this run drained."""
        has_unevicted_pods = not all(map(_is_terminating, self._awaited_pods))
        return has_unevicted_pods and self.context.follows_other_node()

    async def declared_seconds(self) -> int:
        """How long the slowest pod may take to leave, according to its own spec."""
        limits = [0]
        for pod in self._awaited_pods:
            workload = identity(pod)[0]
            if _is_terminating(pod):
                limits.append(stop_seconds(pod))
                continue
            # This pod waits for another replica to start, which has the same probes.
            if workload not in self._start_seconds:
                health = self.context.replicas.health
                self._start_seconds[workload] = await health.start_seconds(workload, pod["metadata"]["name"])
            limits.append(self._start_seconds[workload])
        return max(limits)

    def reserved_seconds(self) -> float:
        """The time to reserve for the pods that are evicted last, so that they are not evicted just before the
        timeout.
        """
        return time_to_terminate(self._evicted_last.waiting.values(), self._available_seconds)

    async def round(self) -> str | None:
        """Evict the pods whose turn it is. Returns which pods are left and why, or None if this wait is over."""
        pods = await self.remaining()
        if not pods:
            self._evicted_last.waiting.clear()
            return None
        running = [pod for pod in pods if not _is_terminating(pod)]
        self.require_evictable(running)
        self._holds = await self._find_holds(running)
        await self._evicted_last.choose(running)
        for pod in running:
            uid = _uid(pod)
            if uid in self._holds:
                self._wait_reasons[uid] = self._holds[uid].reason
                self._report(f"waiting for {namespaced_name(pod)}: {self._wait_reasons[uid]}", once=uid)
            elif uid in self._evicted_last.waiting:
                self._wait_reasons.pop(uid, None)
            elif self.context.clock.monotonic() >= self._retry_at.get(uid, 0.0):
                await self._try_to_evict(pod)

        blocked = [pod for pod in running if _uid(pod) in self._wait_reasons]
        refused = [pod for pod in blocked if _uid(pod) not in self._holds]
        blocked_by_controllers = self._refusals.blocked_by_controllers(refused)
        limit_seconds = min(self.limit.seconds, self._available_seconds)
        if await self._evicted_last.is_their_turn(pods, blocked_by_controllers, limit_seconds):
            return None  # `finish` continues with the pods that are evicted last
        reasons = self._describe_blocked(blocked)
        reasons += await self._describe_terminating([pod for pod in pods if _is_terminating(pod)])
        if self._evicted_last.waiting:
            reasons.append(self._evicted_last.describe())
        return f"{several(len(pods), 'pod')} left ({'; '.join(reasons[:_MAX_REASONS_SHOWN]) or 'evicted just now'})"

    async def _find_holds(self, pods: Sequence[Json]) -> dict[str, Hold]:
        """Hold the pods that a rolling restart is replacing, and those that their workload cannot spare yet."""
        # A pod whose hold ends needs time to terminate, and the pods that are evicted last may follow it.
        is_last_chance = self.limit.seconds_to_cap <= 2 * time_to_terminate(pods, self._available_seconds)
        if is_last_chance and not any(hold.firm for hold in self._holds.values()):
            self._expired_holds.update(self._holds)
        holds = await self._surge.held(pods, self._expired_holds)
        others = [pod for pod in pods if _uid(pod) not in holds]
        holds |= await self.context.replicas.held(self.context.node.name, others, self._expired_holds)
        return holds

    async def _try_to_evict(self, pod: Json) -> None:
        uid = _uid(pod)
        try:
            await self.context.cluster.create(*_eviction(pod))
        except NotFoundError:
            return
        except ApiError as error:
            # The API refuses evictions in a namespace that is being deleted. Its pods terminate anyway: wait, as
            # kubectl drain does.
            is_namespace_deleted = "is being terminated" in error.message
            if error.is_forbidden and not is_namespace_deleted:
                raise EvictionRefusedError(error.message, error.fix) from error
            pause = _PAUSE_GROWTH * self._pauses[uid] if uid in self._pauses else _FIRST_PAUSE
            self._pauses[uid] = min(pause, _LONGEST_PAUSE)
            self._retry_at[uid] = self.context.clock.monotonic() + max(self._pauses[uid], error.retry_after)
            self._wait_reasons[uid] = await self._refusals.why(pod, error)
            self._report(f"waiting for {namespaced_name(pod)}: {self._wait_reasons[uid]}", once=self._wait_reasons[uid])
        else:
            await self.context.replicas.health.note_eviction(pod)
            self._wait_reasons.pop(uid, None)
            grace = pod["spec"].get("terminationGracePeriodSeconds", _DEFAULT_GRACE)
            if grace > _LONG_GRACE:
                self._report(f"{namespaced_name(pod)} may take {grace} s to terminate (its grace period)")

    async def _would_be_evicted(self, pod: Json) -> bool:
        try:
            await self.context.cluster.dry_run_create(*_eviction(pod))
        except NotFoundError:
            return True
        except ApiError:
            return False
        return True

    def _report(self, line: str, *, once: str = "") -> None:
        """Print a line once. Of lines with the same `once`, only the first is printed."""
        if (once or line) not in self._reported:
            self._reported.add(once or line)
            self.context.notify(line)

    def _describe_blocked(self, pods: Sequence[Json]) -> list[str]:
        """Describe the pods that are held or refused, with one line for each reason."""
        by_reason: dict[str, list[str]] = {}
        for pod in pods:
            by_reason.setdefault(self._wait_reasons[_uid(pod)], []).append(namespaced_name(pod))
        return [f"{some_of(names)}: {reason}" for reason, names in by_reason.items()]

    async def _describe_terminating(self, pods: Sequence[Json]) -> list[str]:
        """Describe each terminating pod, stuck ones first. Those wait for a finalizer or for a kubelet that is down."""
        overdue = {_uid(pod): self._seconds_overdue(pod) for pod in pods}
        stuck = {uid: seconds for uid, seconds in overdue.items() if seconds > _STUCK_SECONDS}
        is_kubelet_down = bool(stuck) and not is_ready(await read_node(self.context))
        lines = []
        for pod in sorted(pods, key=lambda pod: -stuck.get(_uid(pod), 0)):
            if _uid(pod) not in stuck:
                lines.append(f"{namespaced_name(pod)} is terminating")
                continue
            finalizers = pod["metadata"].get("finalizers") or []
            causes = [f"finalizers {', '.join(finalizers)}"] if finalizers else []
            if is_kubelet_down:
                causes.append(f"the kubelet of {self.context.node.name} does not answer")
            why = f": {'; '.join(causes)}" if causes else ""
            self._report(f"{namespaced_name(pod)} is stuck terminating{why}")
            lines.append(f"{namespaced_name(pod)} should have terminated {stuck[_uid(pod)]:.0f} s ago{why}")
        return lines

    def _seconds_overdue(self, pod: Json) -> float:
        """Seconds past the end of the pod's grace period, which is its deletionTimestamp."""
        end = datetime.fromisoformat(pod["metadata"]["deletionTimestamp"])
        return (self.context.clock.now() - end).total_seconds()


def _uid(pod: Json) -> str:
    return str(pod["metadata"]["uid"])


def _is_terminating(pod: Json) -> bool:
    return bool(pod["metadata"].get("deletionTimestamp"))


def _eviction(pod: Json) -> tuple[str, Json]:
    """Return the path and the body of the request that evicts the pod."""
    metadata = pod["metadata"]
    return f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/eviction", {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]},
        # without gracePeriodSeconds the pod's own applies
        "deleteOptions": {"preconditions": {"uid": metadata["uid"]}},
    }
