"""Hooks: each runs at the point that its name describes, and each name refers to one file."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.hooks import AfterHop, BeforeHop, Hook, NodeHook


def hooks_run_at_their_moment(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A hook runs only where its name says, because that is what its author has written it for."""
    yield from _around_hops(resolved)
    for stage in resolved.stages:
        steps = [planned.step for planned in stage.stage.steps]
        for index, hook in stage.steps(NodeHook):
            where, kind = hook.PLACE
            neighbor = index + 1 if where == "before" else index - 1
            in_place = 0 <= neighbor < len(steps) and isinstance(steps[neighbor], kind)
            if not in_place:
                yield Problem(stage.at(index), f"{hook.NAME} is not directly {where} {kind.NAME}", "move it there")
            elif not stage.stage.steps_of(DrainNode):
                yield Problem(stage.at(index), f"{hook.NAME} is in a stage without drain-node", "remove it")


def _around_hops(resolved: ResolvedPlan) -> Iterator[Problem]:
    for hop in resolved.hops:
        changing = [stage for stage in hop.stages if not stage.stage.is_non_disruptive]
        for stage in changing:
            for index, hook in stage.steps(BeforeHop, AfterHop):
                if isinstance(hook, BeforeHop):
                    position, required_stage = "first", changing[0]
                else:
                    position, required_stage = "last", changing[-1]
                if stage is not required_stage or len(stage.stage.steps) > 1:
                    message = f"{hook.NAME} is not alone in the {position} stage that changes anything"
                    yield Problem(stage.at(index), message, "move it there")


def hooks_have_one_file(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A hooks directory has one file per hook, so all steps of a hook must have the same hash."""
    files = resolved.plan.hooks
    for stage, index, hook in resolved.steps(Hook):
        if hook.file != files[hook.NAME]:
            yield Problem(
                stage.at(index, "with", "file"), f"the hook {hook.NAME} has two different hashes", "plan again"
            )
