"""Run the operator's hooks: around a planned drain or hop, and when a node is uncordoned otherwise."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from kubectl_upgrade.engine.handlers.step_call import StepCall, named_in_lock, require_lock
from kubectl_upgrade.engine.remote.output import Printed
from kubectl_upgrade.engine.resume.evidence import read_current_phase
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.events import StepSays
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.errors import StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import digest
from kubectl_upgrade.planfile.stages.targets import StageTarget, stages_of
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.hooks import AfterUncordon, Hook
from kubectl_upgrade.steps.targets import NodeTarget, Target, WholeCluster, Worker
from kubectl_upgrade.world import HookCall


def has_run(call: StepCall[Hook]) -> bool:
    """Whether the journal has this hook as done. Unlike other steps without an action, a hook only runs once."""
    return str(call.id) in call.run.history.steps_done


async def run_planned_hook(call: StepCall[Hook]) -> None:
    """Run a hook as a step of its stage."""
    await require_lock(call.run, call.target)
    async with named_in_lock(call):
        await _run_hook(call.run, call.target, call.id, call.step)


async def _run_hook(run: Run, target: Target, step_id: StepId, hook: Hook) -> None:
    """Run a hook for a node or a hop. StepError unless it exits 0 in time."""
    printed = Printed(lambda line: run.watch(StepSays(step_id, line)))
    values = {"MOMENT": hook.NAME, "RUN": run.fence.run, "PLAN": digest(run.plan), "CONTEXT": run.world.context}
    if isinstance(target, WholeCluster):
        hop = next(hop for hop in run.plan.hops if str(hop.to) == step_id.hop)
        values |= {"HOP_FROM": str(hop.from_), "HOP_TO": str(hop.to)}
    else:
        pool = target.pool.name if isinstance(target, Worker) else "control-plane"
        values |= {"NODE": target.name, "ADDRESS": target.address, "POOL": pool}
    call = HookCall(
        name=hook.NAME,
        file=hook.file,
        node=target.name,
        environment={f"UPGRADE_CP_{name}": value for name, value in values.items()},
        limit_seconds=hook.timeout_seconds,
    )
    exit_code = await run.world.hooks.run(call, printed.add)
    kept = await _keep(run, step_id, printed)
    if exit_code != 0:
        how = f"exited {exit_code}" if exit_code is not None else f"timed out after {hook.timeout_seconds} s"
        raise StepError(
            f"{step_id}: your hook {hook.NAME} {how}. Last lines of its output:\n{printed.tail}",
            fix="fix the cause, then run apply again, which starts the hook again",
        ).with_output(printed.text, kept)


async def _keep(run: Run, step_id: StepId, printed: Printed) -> str:
    """Save the output in the run's directory and return the file's path; empty if there is none."""
    try:
        return await run.history.journal.keep(step_id.output_file, printed.text) if printed.lines else ""
    except StepError as error:  # what the hook has done matters more
        run.note(f"the output of {step_id} could not be saved: {error.message}")
        return ""


@asynccontextmanager
async def returning_to_service(call: StepCall[Step]) -> AsyncIterator[None]:
    """Undo a node's hooks if its drain fails or is refused."""
    try:
        yield
    except (StepError, StoppedError) as error:
        await _return_to_service(call.run, call.stage_target, error)
        raise


async def _return_to_service(run: Run, stage_target: StageTarget, why: UpgradeError) -> None:
    """Run after-uncordon when a drain has failed or was refused (`why`), because other nodes may be drained next. The
    next attempt runs all hooks again. StepError if the hook fails.
    """
    _, stage, target = stage_target
    own = [planned for planned in stage.steps if isinstance(planned.step, Hook)]
    done = [
        stage_target.id_of(planned) for planned in own if str(stage_target.id_of(planned)) in run.history.steps_done
    ]
    if isinstance(target, WholeCluster) or not own or not (done or isinstance(why, StepError)):
        return
    if isinstance(why, StoppedError) and run.stop.reason:
        return  # somebody has stopped the run, which leaves every node as it is
    node = await run.api(lambda: run.world.cluster.get(f"/api/v1/nodes/{target.name}"))
    if node["metadata"].get("annotations", {}).get(CORDON_ANNOTATION) == run.short_id:
        return  # it is partly drained, and the next apply continues there
    for step_id in done:
        await run.history.record(journal_event.StepUndone(str(step_id)))
    hook = _planned_hook(run, target, AfterUncordon)
    try:
        if hook is not None:
            await _run_outside(run, target, hook)
    except StepError as error:
        raise StepError(f"{why}\n{error.message}", error.fix) from why


async def run_before_undo(run: Run, target: NodeTarget, kind: type[Hook]) -> None:
    """Run the hook before a node is uncordoned or unlabelled outside the plan. A failure is only reported.

    It is skipped for a node that is down: a load balancer would send it requests, and storage would wait for it.
    """
    hook = _planned_hook(run, target, kind)
    if hook is None:
        return
    try:
        node = await run.api(lambda: read_node(run.world.cluster, target.name))
        if node is not None and not node.ready:
            run.note(f"{target.name} is not Ready: run your hook {hook.NAME} manually when it is back")
            return
        await _run_outside(run, target, hook)
    except UpgradeError as error:
        run.note(f"{target.name}: {error.message}\n  run this hook manually")


async def has_hooks_to_undo(run: Run, target: NodeTarget) -> bool:
    """Whether hooks may have taken the node out of service. Ask this before the run's marks are removed."""
    if _planned_hook(run, target, Hook) is None:
        return False
    if await read_current_phase(run, target) >= Phase.ADMITTED:
        return True
    if not run.history.is_complete:
        run.note(f"{target.name}: not running its hooks, because there is no sign that its turn had started")
    return False


def _planned_hook(run: Run, target: NodeTarget, kind: type[Hook]) -> Hook | None:
    """The hook of this kind that the plan has for the node, if there is one."""
    stages = (stage for _, stage, targets in stages_of(run.plan) if target in targets)
    return next((hook for stage in stages for hook in stage.steps_of(kind)), None)


async def _run_outside(run: Run, target: NodeTarget, hook: Hook) -> None:
    """Run a hook of the plan outside its stage."""
    run.note(f"{target.name}: {hook.TITLE}")
    await _run_hook(run, target, StepId("abort", "abort", target.name, hook.NAME), hook)
