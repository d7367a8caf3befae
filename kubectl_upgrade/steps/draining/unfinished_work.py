"""Waits for the pods of a cordoned node whose work an eviction would lose.

No other pod is evicted meanwhile. A pod that can only run on this node is therefore not down during the wait, and a
node whose work does not finish in time is uncordoned with all its pods.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from kubectl_upgrade.decisions.wait_limit import WaitLimit
from kubectl_upgrade.facts.pods.controllers import read_controller
from kubectl_upgrade.facts.pods.declared_times import run_seconds
from kubectl_upgrade.facts.pods.read import PdbMatcher, moving_pod
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.cluster.workloads import JOB, RUNNER, Controllers
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.steps.draining.waiting import time_to_terminate, wait_for
from kubectl_upgrade.text.formatting import duration, some_of
from kubectl_upgrade.workloads.evictions.holds import Hold, unfinished_work
from kubectl_upgrade.world import Json

_POLL_SECONDS = 3.0
# how long a controller is cached while one of its pods is held
_CACHE_SECONDS = 30.0


class UnfinishedWorkError(StepError):
    """Pods have not finished within the drain's timeout, and the plan does not allow their eviction."""


@dataclass(slots=True)
class UnfinishedWork:
    """The first phase of one drain. It implements `DrainPart` of waiting.py, which explains the public methods."""

    context: StepContext
    pdbs: Mapping[str, Sequence[PdbMatcher]]
    """by namespace"""
    pods: Callable[[], Awaitable[Sequence[Json]]]
    """lists the pods that the drain still has to evict"""
    may_lose: Callable[[MovingPod], bool]
    """whether the plan allows evicting this pod at the timeout"""
    limit: WaitLimit
    _listed: Sequence[Json] = ()
    _held: dict[MovingPod, Hold] = field(default_factory=dict)
    _declared: int = 0
    """the longest time that a held pod may run after this wait began, by its own deadline or its Job's"""
    _reported: set[str] = field(default_factory=set)
    _controllers: dict[str, tuple[float, Controllers]] = field(default_factory=dict)
    """a Job or runner → when it was read, and the result"""
    _began: datetime = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.context.clock.now()

    async def wait(self) -> None:
        """Return when the node's pods may be evicted. Raises UnfinishedWorkError if some must stay."""
        try:
            await wait_for(self, "pods to finish", self.limit, _POLL_SECONDS)
        except StepError:
            # The API may have been unavailable, so decide on current pods.
            await self.round()
            self._time_out(duration(min(int(self.limit.waited), self.limit.cap_seconds)))

    def missing(self) -> int:
        return len(self._held)

    def may_wait_for_other_node(self) -> bool:
        return False

    async def declared_seconds(self) -> int:
        return self._declared

    def reserved_seconds(self) -> float:
        """The time to reserve for the two eviction phases: most pods, and then those that are evicted last."""
        return 2 * time_to_terminate(self._listed, self.limit.cap_seconds)

    async def round(self) -> str | None:
        """Name the pods that still have to finish, if any."""
        held, declared = {}, 0
        self._listed = await self.pods()
        for raw in self._listed:
            pod = moving_pod(raw, self.pdbs.get(raw["metadata"]["namespace"], ()))
            if raw["metadata"].get("deletionTimestamp"):
                continue
            controllers = await self._controller(pod)
            if not (hold := unfinished_work(pod, controllers)):
                continue
            if self.context.replicas.is_ignored(pod.workload_name):
                self._report_eviction(pod, hold, "because of --ignore-workload")
            elif not hold.waits:
                self._report_eviction(pod, hold, "because it may never finish")
            else:
                held[pod] = hold
                declared = max(declared, run_seconds(raw, pod.workload_name, controllers, self._began))
                self._report(f"waiting for {pod} to finish: {hold.reason}")
        self._held, self._declared = held, declared
        return f"{some_of([str(pod) for pod in held])} still running" if held else None

    def _time_out(self, waited: str) -> None:
        """Raise UnfinishedWorkError if a held pod must not be evicted. Otherwise report that the held pods are
        evicted.
        """
        staying = {pod: hold for pod, hold in self._held.items() if hold.firm and not self.may_lose(pod)}
        if staying:
            names = ",".join(dict.fromkeys(pod.workload_name for pod in staying))
            pods = some_of([f"{pod} ({hold.reason})" for pod, hold in staying.items()])
            raise UnfinishedWorkError(
                f"no pod was evicted, because these have not finished after {waited}: {pods}",
                fix=f"run apply again when they have finished; to evict them anyway, add `--ignore-workload {names}`",
            )
        for pod, hold in self._held.items():
            self._report_eviction(pod, hold, f"after waiting for {waited}")

    async def _controller(self, pod: MovingPod) -> Controllers:
        """Read the pod's Job or GitHub runner, with a cache. The result is empty for other kinds."""
        if pod.kind not in {JOB, RUNNER}:
            return Controllers()
        now, cached = self.context.clock.monotonic(), self._controllers.get(pod.workload)
        is_held = any(other.workload == pod.workload for other in self._held)
        if cached is None or now - cached[0] >= (_CACHE_SECONDS if is_held else _POLL_SECONDS / 2):
            controller = await read_controller(self.context.cluster, pod.kind, pod.namespace, pod.owner)
            cached = self._controllers[pod.workload] = now, controller
        return cached[1]

    def _report_eviction(self, pod: MovingPod, hold: Hold, why: str) -> None:
        if self._report(line := f"evicting {pod} {why}, although {hold.reason}"):
            self.context.record(line)

    def _report(self, line: str) -> bool:
        """Print a line once. Returns whether it was new."""
        if line in self._reported:
            return False
        self._reported.add(line)
        self.context.notify(line)
        return True
