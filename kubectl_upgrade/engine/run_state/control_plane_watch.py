"""Probes the control plane during long waits, and tells the operator about components that are broken.

A wait for a pod or a Node may drag on only because kube-scheduler, for example, is crash-looping. Without this, the
operator would learn that only at the timeout.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.causes import Cause, first_cause
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.host.health import STATIC_PODS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.world import Machine, World

# how long a wait lasts before the first probe, and the minimum time between two probes
_PROBE_SECONDS = 40


async def broken_control_planes(world: World, control_planes: Iterable[Machine]) -> dict[str, Cause]:
    """Probe these nodes over ssh. Returns the cause for each node on which one of the static pods does not work."""
    causes = {}
    for name, host in (await probe_hosts(world.nodes, list(control_planes), ("health",))).items():
        health = host if isinstance(host, Unknown) else host.health
        if isinstance(health, Unknown) or not any(failure.link in STATIC_PODS for failure in health.failures):
            continue
        if cause := first_cause(name, health):
            causes[name] = cause
    return causes


def nodes_in_progress(history: History, own_step: StepId | None) -> set[str]:
    """The nodes that steps other than `own_step` are working on. Their components may be stopped on purpose."""
    return {StepId.parse(step).target for step in history.steps_open if step != str(own_step)}


@dataclass(slots=True)
class ControlPlaneWatch:
    """Adds probes of the control plane to a run's waits. All waits share one instance, and so its rate limit.

    It never ends a wait, because a component may recover by itself.
    """

    world: World
    history: History
    control_planes: Sequence[Machine]
    note: Callable[[str], None]
    """prints a line for the operator"""
    _probed_at: float = -inf
    _reported: set[tuple[str, str]] = field(default_factory=set)
    """the node and the broken part (`Cause.link`) of each fault at the last probe, so that none is reported twice"""

    def during[T](self, poll: Callable[[], Awaitable[T]], step: StepId | None = None) -> Callable[[], Awaitable[T]]:
        """Wrap the condition of a wait that begins now, so that it first probes the control plane whenever that is due.

        `step` is the step that waits. Its own node is probed too, unlike those of other running steps.
        """
        clock = self.world.clock
        began = clock.monotonic()

        async def probe_and_poll() -> T:
            if clock.monotonic() >= max(began, self._probed_at) + _PROBE_SECONDS:
                await self._probe_and_report(step)
            return await poll()

        return probe_and_poll

    async def _probe_and_report(self, step: StepId | None) -> None:
        self._probed_at = self.world.clock.monotonic()
        busy = nodes_in_progress(self.history, step)
        causes = await broken_control_planes(
            self.world, (node for node in self.control_planes if node.name not in busy)
        )
        self._probed_at = self.world.clock.monotonic()
        for name, cause in causes.items():
            if (name, cause.link) not in self._reported:
                self.note(f"this wait may be due to the control plane on {name}: {cause.message}; {cause.fix}")
        self._reported = {(name, cause.link) for name, cause in causes.items()}
