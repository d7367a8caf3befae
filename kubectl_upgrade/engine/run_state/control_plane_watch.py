"""A long wait looks at the control plane first: what it waits for may only be a symptom of a broken component."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from math import inf

from kubectl_upgrade.causes import Cause, first_cause
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.health import STATIC_PODS
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.world import Machine, World

# before a wait's first look, and between two looks of any waits
_LOOK_SECONDS = 40


async def broken_control_planes(world: World, control_planes: Iterable[Machine]) -> dict[str, Cause]:
    """The nodes on which a component does not work, each with the cause."""
    causes = {}
    for name, host in (await probe_hosts(world.nodes, list(control_planes), ("health",))).items():
        health = host if isinstance(host, Unknown) else host.health
        if isinstance(health, Unknown) or not any(failure.link in STATIC_PODS for failure in health.failures):
            continue
        if cause := first_cause(name, health):
            causes[name] = cause
    return causes


def nodes_in_progress(history: History, own_step: StepId | None) -> set[str]:
    """The targets of the other running steps, which may have stopped a node's components on purpose."""
    return {StepId.parse(step).target for step in history.steps_open if step != str(own_step)}


@dataclass(slots=True)
class ControlPlaneWatch:
    """It only reports, because a component may recover by itself."""

    world: World
    history: History
    control_planes: Sequence[Machine]
    note: Callable[[str], None]
    _looked_at: float = -inf
    _reported: set[tuple[str, str]] = field(default_factory=set)

    def during[T](self, poll: Callable[[], Awaitable[T]], step: StepId | None = None) -> Callable[[], Awaitable[T]]:
        """The poll of a wait that begins now, with a look at the control plane whenever one is due."""
        clock = self.world.clock
        began = clock.monotonic()

        async def look_and_poll() -> T:
            if clock.monotonic() >= max(began, self._looked_at) + _LOOK_SECONDS:
                await self._look(step)
            return await poll()

        return look_and_poll

    async def _look(self, step: StepId | None) -> None:
        self._looked_at = self.world.clock.monotonic()
        busy = nodes_in_progress(self.history, step)
        causes = await broken_control_planes(
            self.world, (node for node in self.control_planes if node.name not in busy)
        )
        self._looked_at = self.world.clock.monotonic()
        for name, cause in causes.items():
            if (name, cause.link) not in self._reported:
                self.note(f"this wait may be due to the control plane on {name}: {cause.message}; {cause.fix}")
        self._reported = {(name, cause.link) for name, cause in causes.items()}
