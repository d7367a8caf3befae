"""Puts the operator's hooks around each drain and each hop of a plan."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from kubectl_upgrade.planfile.plan import Hop, PlannedStep, Stage
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.hooks import MOMENTS, AfterHop, BeforeHop, Hook, NodeHook


def with_hooks(hops: tuple[Hop, ...], files: Mapping[str, str]) -> tuple[Hop, ...]:
    """Add the operator's hooks to a plan's hops. `files`: name of each hook → hash of its file."""
    return tuple(replace(hop, stages=_stages(hop, files)) for hop in hops)


def _stages(hop: Hop, files: Mapping[str, str]) -> tuple[Stage, ...]:
    stages = [
        replace(stage, steps=tuple(_hooked(stage.steps, files))) if stage.steps_of(DrainNode) else stage
        for stage in hop.stages
    ]
    if hop.to <= hop.from_:
        return tuple(stages)  # a script that upgrades add-ons must not run in a rollback or a maintenance

    def own_stage(hook: type[Hook]) -> list[Stage]:
        if hook.NAME not in files:
            return []
        return [Stage(stage=hook.NAME, targets="cluster", steps=(PlannedStep(hook(file=files[hook.NAME])),))]

    first = next((index for index, stage in enumerate(stages) if not stage.is_non_disruptive), len(stages))
    return (*stages[:first], *own_stage(BeforeHop), *stages[first:], *own_stage(AfterHop))


def _hooked(steps: tuple[PlannedStep, ...], files: Mapping[str, str]) -> Iterator[PlannedStep]:
    hooks = {hook.PLACE: hook for hook in MOMENTS if issubclass(hook, NodeHook) and hook.NAME in files}
    for planned in steps:
        if before := hooks.get(("before", type(planned.step))):
            yield PlannedStep(before(file=files[before.NAME]))
        yield planned
        if after := hooks.get(("after", type(planned.step))):
            yield PlannedStep(after(file=files[after.NAME]))
