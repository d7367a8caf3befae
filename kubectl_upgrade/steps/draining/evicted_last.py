"""Delays the evictions that take a workload down until the uncordon, so that they come after all others.

An *operator* is an application's own controller, which may refuse evictions with a PodDisruptionBudget or a webhook.
"""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.facts.pods.read import controller, moving_pod, qualified_kind
from kubectl_upgrade.facts.raw_objects import is_ready, namespaced_name
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.last_replicas import Loss
from kubectl_upgrade.workloads.replicas import identity, runs_to_completion
from kubectl_upgrade.world import Json

# An operator that only has to switch over needs about this long. One that waits for these pods would take forever.
_OPERATOR_SECONDS = 30


@dataclass(slots=True)
class EvictedLast:
    """The last pods of one drain. All keys are the uids of pods."""

    context: StepContext
    would_be_evicted: Callable[[Json], Awaitable[bool]]
    """asks the API server, without evicting the pod"""
    waiting: dict[str, Json] = field(default_factory=dict)
    """the pods that stay although they could be evicted"""
    _losses: dict[str, Loss] = field(default_factory=dict)
    """what the eviction costs its workload, for each pod that is or was in `waiting`"""
    _judged: set[str] = field(default_factory=set)
    """the pods about which `choose` has decided"""
    _only_operators_since: float | None = None
    """since when operators have been blocking all other pods that are left; None if they are not"""
    _has_unknown_volumes: bool = False
    """the volumes of a last replica are unknown. If it cannot move either, any wait would extend its outage"""
    _is_released: bool = False

    async def choose(self, staying: Sequence[Json]) -> None:
        """Update `waiting` from the pods that are still on the node.

        Each pod is judged once, as soon as its workload has no other replica to lose.
        """
        replicas = self.context.replicas
        losses = replicas.losses(self.context.node.name)
        for pod in staying:
            uid = pod["metadata"]["uid"]
            if uid in self._judged or self._is_released or not (loss := losses.get(uid) or self._of_operator(pod)):
                continue
            moving = moving_pod(pod, ())
            if loss.is_certain or await replicas.immovable.cannot_move(moving):
                self.waiting[uid], self._losses[uid] = pod, loss
            elif replicas.immovable.lacks_volumes_of(moving):
                self._has_unknown_volumes = True
            self._judged.add(uid)
        uids = {pod["metadata"]["uid"] for pod in staying}
        self.waiting = {uid: pod for uid, pod in self.waiting.items() if uid in uids}

    def _of_operator(self, pod: Json) -> Loss | None:
        """The loss from evicting a Ready pod of a custom resource that runs to completion; None for other pods.

        Such a pod, for example a virtual machine, may serve clients although it is never restarted.
        """
        owner, workload = controller(pod), identity(pod)[0]
        is_custom = owner is not None and "." in qualified_kind(owner) and runs_to_completion(pod)
        if is_custom and is_ready(pod) and not self.context.replicas.is_ignored(workload.name):
            return Loss(workload)
        return None

    async def is_their_turn(
        self, left: Sequence[Json], blocked_by_controllers: Collection[str], limit_seconds: float
    ) -> bool:
        """Whether the waiting pods may be evicted now. `left`: all pods that still have to leave the node.

        They wait for all other pods, but only briefly for those in `blocked_by_controllers`, because an operator may
        itself be waiting for them to leave.
        """
        if self._has_unknown_volumes:
            return bool(self.waiting)
        others = {
            pod["metadata"]["uid"]
            for pod in left
            if pod["metadata"]["uid"] not in self.waiting
            and not (pod["metadata"]["uid"] in self._losses and pod["metadata"].get("deletionTimestamp"))
        }
        if not self.waiting or not others.issubset(blocked_by_controllers):
            self._only_operators_since = None
            return False
        if others:
            now = self.context.clock.monotonic()
            if self._only_operators_since is None:
                self._only_operators_since = now
            if now - self._only_operators_since < min(_OPERATOR_SECONDS, limit_seconds / 3):
                return False
        return await self._can_all_leave()

    async def _can_all_leave(self) -> bool:
        """Whether the API would allow the eviction of every waiting pod.

        A pod that it would refuse is removed from `waiting`, so that it is tried first and the rest wait for it.
        """
        refused = [uid for uid, pod in self.waiting.items() if not await self.would_be_evicted(pod)]
        for uid in refused:
            del self.waiting[uid]
        return not refused

    def release(self) -> None:
        """Let the waiting pods be evicted, and say what that costs."""
        for uid in self.waiting:
            loss = self._losses[uid]
            self.context.notify(
                f"{loss.workload} {loss.state} until {self.context.node.name} is uncordoned: "
                "no other node can take its pods"
            )
        self.waiting, self._is_released = {}, True

    def describe(self) -> str:
        return (
            f"{some_of([namespaced_name(pod) for pod in self.waiting.values()])}: cannot move, and will be evicted last"
        )

    def advice(self) -> str:
        """A sentence to append to a timeout's fix; empty if no pod is waiting.

        It covers a storage operator that waits for these pods, with a PodDisruptionBudget that looks like a user's.
        """
        names = sorted({self._losses[uid].workload.name for uid in self.waiting})
        flags = " ".join(f"--ignore-workload {name}" for name in names)
        if not names:
            return ""
        return f". If a storage operator waits for {some_of(names)} to leave, accept that downtime with `{flags}`"
