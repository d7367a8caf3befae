"""Estimates the durations of a plan's steps, and adds them up for targets and stages.

A stage runs its steps on each of its *targets*, which are usually nodes. The *gate* is the safety check before a target
is changed, and a *soak* is a wait after a stage. Control planes and other targets have separate figures.
"""

from collections.abc import Mapping, Sequence
from math import ceil

from kubectl_upgrade.engine.health.final_observation import observation_seconds
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import PARALLEL, Plan, PlannedStep, PoolTargets, Stage
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Target, Worker

# stands for the time that a target spends outside its steps, in a stage that changes it
GATE = "gate"
# seconds for a step that the plan renames with `as`, and outside the steps of a non-disruptive stage
_SHORT = 1.0
# a drain or a gate that took this much longer than the others was stuck, and says nothing about the next one
_STUCK_SECONDS = 120


class DurationEstimate:
    """Expects a step to take as long as it did on average, or else as long as `expect` or its declaration says."""

    def __init__(self, plan: Plan) -> None:
        self._control_planes = frozenset(node.name for node in plan.control_planes)
        self._pools = {pool.name: len(pool.nodes) for pool in plan.pools}
        # (step, on a control plane) → the total seconds, the number of measurements, and the longest one
        self._measured: dict[tuple[str, bool], tuple[float, int, float]] = {}
        self._expected: dict[tuple[str, bool], float] = {(GATE, True): 3.0}
        stages = [stage for hop in plan.hops for stage in hop.stages]
        self._last_disruptive = next((stage for stage in reversed(stages) if _is_disruptive(stage)), None)

    def expect(self, seconds: Mapping[str, float], *, control_plane: bool) -> None:
        """Replace the declared durations of these steps, on control planes or on the other targets."""
        self._expected |= {(step, control_plane): expected for step, expected in seconds.items()}

    def learn(self, target: str, step: str, seconds: float) -> None:
        """Record how long a step took on a target."""
        key = step, target in self._control_planes
        total, count, longest = self._measured.get(key, (0.0, 0, 0.0))
        self._measured[key] = total + seconds, count + 1, max(longest, seconds)

    def measured(self, step: str, *, control_plane: bool) -> float | None:
        """Return the average of what `learn` has recorded, without a stuck drain or gate. None if there is nothing."""
        total, count, longest = self._measured.get((step, control_plane), (0.0, 0, 0.0))
        others = (total - longest) / max(count - 1, 1)
        if step in {DrainNode.NAME, GATE} and longest > others + _STUCK_SECONDS:
            total, count = total - longest, count - 1
        return total / count if count else None

    def step(self, target: str, step: str) -> float:
        """Expected seconds for a step on a target."""
        return self._step(step, control_plane=target in self._control_planes)

    def _step(self, step: str, *, control_plane: bool) -> float:
        if (measured := self.measured(step, control_plane=control_plane)) is not None:
            return measured
        declared = STEPS[step].SECONDS[not control_plane] if step in STEPS else _SHORT
        return self._expected.get((step, control_plane), declared)

    def target(self, stage: Stage, *, control_plane: bool) -> float:
        """Expected seconds for one target of a stage, from its gate to its last step."""
        gate = _SHORT if stage.is_non_disruptive else self._step(GATE, control_plane=control_plane)
        return gate + self._steps(stage.steps, control_plane=control_plane)

    def stage(self, stage: Stage, targets: Sequence[Target]) -> float:
        """Expected seconds for these targets of a stage, with its parallelism and the waits after it."""
        control_planes = sum(isinstance(target, ControlPlane) for target in targets)
        first = control_planes * self.target(stage, control_plane=True)
        others, each = len(targets) - control_planes, self.target(stage, control_plane=False)
        soak: float = stage.after.soak_seconds or 0 if stage.after else 0
        if stage is self._last_disruptive and targets:
            soak = max(soak, self._final_wait(stage, control_plane=not others))
        if stage.workers_in_parallel:
            return max(first, each * ceil(others / (stage.workers_at_once or PARALLEL))) + soak
        if isinstance(stage.targets, PoolTargets) and any(isinstance(target, Worker) for target in targets):
            size = self._pools.get(stage.targets.pool, 1)
            alone = int(others == size)  # the first worker of a pool
            turns = alone + ceil((others - alone) / stage.most_unavailable(size))
            # all but the first workers prepare while others are upgraded
            saved = min(self._steps(steps, control_plane=False) for steps in (stage.steps_ahead, stage.steps_in_turn))
            return turns * each - (turns - 1) * saved + soak
        return first + others * each + soak

    def _final_wait(self, stage: Stage, *, control_plane: bool) -> float:
        """Return how long the run still watches the workloads after this stage, which is its last disruptive one.

        Each disruptive step must be observed for some time, and the steps that follow it use up a part of that.
        """
        left = 0.0
        for planned in stage.steps:
            left -= self._step(planned.step.NAME, control_plane=control_plane)
            left = max(left, observation_seconds(planned.step, control_plane=control_plane))
        return left

    def _steps(self, steps: Sequence[PlannedStep], *, control_plane: bool) -> float:
        return sum(self._step(planned.step.NAME, control_plane=control_plane) for planned in steps)


def _is_disruptive(stage: Stage) -> bool:
    return any(observation_seconds(planned.step, control_plane=False) for planned in stage.steps)
