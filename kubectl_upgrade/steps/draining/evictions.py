"""Evicts a node's pods, round by round, and reports what delays the drain."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial

from kubectl_upgrade.facts.declared_times import stop_seconds
from kubectl_upgrade.facts.pods import must_move, pod_name
from kubectl_upgrade.model.awaited import Awaited, AwaitedPod
from kubectl_upgrade.model.errors import ApiError, NotFoundError, StepError
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.model.wait_limit import WaitLimit
from kubectl_upgrade.steps.api_objects import read_node
from kubectl_upgrade.steps.base import EvictionRefusedError, StepContext
from kubectl_upgrade.steps.draining.evicted_last import EvictedLast
from kubectl_upgrade.steps.draining.refusals import Refusals
from kubectl_upgrade.steps.draining.surge import Surge, surged_deployment
from kubectl_upgrade.steps.draining.waiting import wait_for
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.holds import Hold
from kubectl_upgrade.workloads.replicas import identity
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.world import Json

_FORBIDDEN = 403
_SHOWN = 5
# seconds before an eviction that was refused is tried again; the pause grows each time (kubectl drain: always 5 s)
_FIRST_PAUSE, _LONGEST_PAUSE = 0.5, 15.0
# Most refusals end within seconds, when a replacement becomes Ready. Doubling the pause would idle for as long again.
_PAUSE_GROWTH = 1.3
# seconds that the API gives a pod that sets no grace period
_GRACE = 30
# seconds; a pod with a longer grace period is named once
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
    refuse: Callable[[Sequence[Json]], None]
    """raises EvictionRefusedError for pods that the plan forbids to evict"""
    falls_back: bool = False
    """evict the only pod of a Deployment if its rolling restart fails"""
    _refusals: Refusals = field(init=False)
    _surge: Surge = field(init=False)
    _last: EvictedLast = field(init=False)
    _limit_seconds: int = 0
    _on_node: SharedList[list[Json]] = field(init=False)
    _next: dict[str, float] = field(default_factory=dict)
    """pod's uid → when its eviction may be tried again"""
    _pauses: dict[str, float] = field(default_factory=dict)
    _holding: dict[str, str] = field(default_factory=dict)
    """pod's uid → why its last eviction was refused"""
    _reported: set[str] = field(default_factory=set)
    _to_evict: frozenset[str] | None = None
    """uids of the pods that were on the node at the cordon"""
    _holds: dict[str, Hold] = field(default_factory=dict)
    """pod's uid → why the last round did not try to evict it"""
    _overdue: set[str] = field(default_factory=set)
    """uids of the pods whose hold has ended with the first timeout"""
    _left: Sequence[Json] = ()
    """the pods that the drain is waiting for"""
    _start_seconds: dict[Workload, int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._refusals = Refusals(self.context)
        self._surge = Surge(self.context, falls_back=self.falls_back)
        self._last = EvictedLast(self.context, self._would_be_evicted)
        # before v1.31, the API server reads all pods of the cluster from etcd for this list
        read = partial(self.context.cluster.list, "/api/v1/pods", fields=f"spec.nodeName={self.context.node.name}")
        self._on_node = SharedList(self.context.clock, read, every_seconds=0)

    async def remaining(self) -> list[Json]:
        """The pods that still have to leave. The first call records them, because a replacement that tolerates the
        cordon would come back after every eviction.
        """
        pods = [pod for pod in await self._on_node.fresh() if must_move(pod)]
        await self.context.replicas.health.note_drain(self.context.node.name, pods)
        if self._to_evict is None:
            self._to_evict = frozenset(pod["metadata"]["uid"] for pod in pods)
        left = [pod for pod in pods if pod["metadata"]["uid"] in self._to_evict]
        if not left:
            for pod in pods:
                self._report(f"{pod_name(pod)} was placed here despite the cordon, and is not evicted")
        self._left = [pod for pod in left if pod["metadata"]["uid"] not in self._last.waiting]
        return left

    async def begin(self, *, resumed: bool = False, majority: Callable[[Json], bool] = lambda _: False) -> None:
        """Claim the replicas that may be evicted at once. `majority`: whether a pod's workload has to keep one."""
        staying = [pod for pod in await self.remaining() if not pod["metadata"].get("deletionTimestamp")]
        evicted = [pod for pod in staying if not surged_deployment(self.context, pod)]
        members = {pod["metadata"]["uid"] for pod in evicted if majority(pod)}
        await self.context.replicas.begin(self.context.node.name, evicted, resumed=resumed, members=members)

    async def finish(self, limit: WaitLimit) -> None:
        """Evict the pods, and wait until they are gone. Raises StepError on timeout.

        The pods that are evicted last get the same time again, so that they are not evicted just before the timeout.
        """
        self._limit_seconds = limit.seconds
        await self._wait(limit)
        if self._last.waiting:
            self._last.release()
            await self._wait(limit)

    async def _wait(self, limit: WaitLimit) -> None:
        """Holds that are not firm end at the timeout, and their pods then get the same time again."""
        name = self.context.node.name
        while True:
            try:
                return await wait_for(self, f"{name} drained", replace(limit))
            except StepError as error:
                firm = [hold for hold in self._holds.values() if hold.firm]
                if firm or not self._holds or self._overdue:
                    fix = firm[0].fix if firm else _UNBLOCK + self._last.advice()
                    raise StepError(error.message, fix).with_awaited(self._awaited()) from error
            self._overdue = set(self._holds)

    def _awaited(self) -> Awaited:
        """The replacements that the remaining pods wait for, and the pods that do not terminate."""
        pods = self.context.replicas.awaited(self.context.node.name)
        for pod in self._left:
            if pod["metadata"].get("deletionTimestamp"):
                pods.append(AwaitedPod.of(pod))
            else:
                pods += (*self._surge.awaited.get(pod["metadata"]["uid"], ()), *self._refusals.awaited(pod))
        return Awaited(pods=pods)

    def missing(self) -> int:
        """Each pod has to be evicted, and then to terminate."""
        return sum(1 if pod["metadata"].get("deletionTimestamp") else 2 for pod in self._left)

    def is_behind_own_node(self) -> bool:
        """A pod that may not be evicted yet can depend on a replica that only runs on another drained node."""
        return self.missing() > len(self._left) and self.context.follows_other_node()

    async def declared_seconds(self) -> int:
        """An evicted pod has its grace period. Any other waits for a replica, which has the same probes, to start."""
        limits = [0]
        for pod in self._left:
            workload, metadata = identity(pod)[0], pod["metadata"]
            if metadata.get("deletionTimestamp"):
                limits.append(stop_seconds(pod))
                continue
            if workload not in self._start_seconds:
                health = self.context.replicas.health
                self._start_seconds[workload] = await health.start_seconds(workload, metadata["name"])
            limits.append(self._start_seconds[workload])
        return max(limits)

    async def round(self) -> str | None:
        """Evict the pods whose turn it is. Return which pods are left and why; None if there are none, or if it is the
        turn of those that are evicted last.
        """
        pods = await self.remaining()
        if not pods:
            self._last.waiting.clear()
            return None
        staying = [pod for pod in pods if not pod["metadata"].get("deletionTimestamp")]
        self.refuse(staying)
        holds = await self._surge.held(staying, self._overdue)
        others = [pod for pod in staying if pod["metadata"]["uid"] not in holds]
        holds |= await self.context.replicas.held(self.context.node.name, others, self._overdue)
        self._holds = holds
        await self._last.choose(staying)
        for pod in staying:
            uid = pod["metadata"]["uid"]
            if uid in holds:
                self._holding[uid] = holds[uid].reason
                self._report(f"waiting for {pod_name(pod)}: {holds[uid].reason}", once=uid)
            elif uid in self._last.waiting:
                self._holding.pop(uid, None)
            elif self.context.clock.monotonic() >= self._next.get(uid, 0.0):
                await self._try_to_evict(pod)
        held = [pod for pod in staying if pod["metadata"]["uid"] in self._holding]
        refused = [pod for pod in held if pod["metadata"]["uid"] not in holds]
        if await self._last.is_their_turn(pods, self._refusals.held_by_operators(refused), self._limit_seconds):
            return None
        lines = self._describe_held(held)
        lines += await self._describe_terminating([pod for pod in pods if pod["metadata"].get("deletionTimestamp")])
        if self._last.waiting:
            lines.append(self._last.describe())
        left = "1 pod" if len(pods) == 1 else f"{len(pods)} pods"
        return f"{left} left ({'; '.join(lines[:_SHOWN]) or 'evicted just now'})"

    async def _try_to_evict(self, pod: Json) -> None:
        uid = pod["metadata"]["uid"]
        try:
            await self.context.cluster.create(*_eviction(pod))
        except NotFoundError:
            return
        except ApiError as error:
            # The API refuses evictions in a namespace that is being deleted. Its pods terminate anyway: wait, as
            # kubectl drain does.
            ending = "is being terminated" in error.message
            if error.status == _FORBIDDEN and not error.starting and not ending:
                raise EvictionRefusedError(error.message, error.fix) from error
            self._pauses[uid] = min(_PAUSE_GROWTH * self._pauses.get(uid, _FIRST_PAUSE / _PAUSE_GROWTH), _LONGEST_PAUSE)
            self._next[uid] = self.context.clock.monotonic() + max(self._pauses[uid], error.retry_after)
            self._holding[uid] = await self._refusals.why(pod, error)
            self._report(f"waiting for {pod_name(pod)}: {self._holding[uid]}", once=self._holding[uid])
        else:
            self._holding.pop(uid, None)
            grace = pod["spec"].get("terminationGracePeriodSeconds", _GRACE)
            if grace > _LONG_GRACE:
                self._report(f"{pod_name(pod)} may take {grace} s to terminate (its grace period)")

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

    def _describe_held(self, pods: Sequence[Json]) -> list[str]:
        """Group the pods by the reason for which their eviction was refused."""
        by_reason: dict[str, list[str]] = {}
        for pod in pods:
            by_reason.setdefault(self._holding[pod["metadata"]["uid"]], []).append(pod_name(pod))
        return [f"{some_of(names)}: {reason}" for reason, names in by_reason.items()]

    async def _describe_terminating(self, pods: Sequence[Json]) -> list[str]:
        """Describe each terminating pod. A late one waits for a finalizer, or for a kubelet that is down."""
        late = {pod["metadata"]["uid"]: seconds for pod in pods if (seconds := self._late(pod)) > _STUCK_SECONDS}
        silent = bool(late) and not _is_ready(await read_node(self.context))
        lines = []
        for pod in sorted(pods, key=lambda pod: -late.get(pod["metadata"]["uid"], 0)):
            uid = pod["metadata"]["uid"]
            if uid not in late:
                lines.append(f"{pod_name(pod)} is terminating")
                continue
            seconds = late[uid]
            finalizers = pod["metadata"].get("finalizers") or []
            causes = [f"finalizers {', '.join(finalizers)}"] if finalizers else []
            if silent:
                causes.append(f"the kubelet of {self.context.node.name} does not answer")
            why = f": {'; '.join(causes)}" if causes else ""
            self._report(f"{pod_name(pod)} is stuck terminating{why}")
            lines.append(f"{pod_name(pod)} should have terminated {seconds:.0f} s ago{why}")
        return lines

    def _late(self, pod: Json) -> float:
        """Seconds past the end of the pod's grace period, which is its deletionTimestamp."""
        end = datetime.fromisoformat(pod["metadata"]["deletionTimestamp"])
        return (self.context.clock.now() - end).total_seconds()


def _eviction(pod: Json) -> tuple[str, Json]:
    """The path and the body of the request."""
    metadata = pod["metadata"]
    return f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/eviction", {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": metadata["name"], "namespace": metadata["namespace"]},
        # without gracePeriodSeconds the pod's own applies
        "deleteOptions": {"preconditions": {"uid": metadata["uid"]}},
    }


def _is_ready(node: Json) -> bool:
    conditions = node.get("status", {}).get("conditions") or []
    return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)
