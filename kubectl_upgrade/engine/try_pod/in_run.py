"""Runs the test pod's steps, and decides what a failure means for the other workers."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from functools import partial

from kubectl_upgrade.engine.handlers.step_call import StepCall, action_runner
from kubectl_upgrade.engine.remote.actions import ActionRunner
from kubectl_upgrade.engine.run_state.run import step_context
from kubectl_upgrade.engine.try_pod.pod_start import PodStarts
from kubectl_upgrade.engine.try_pod.runner import PodTestRunner
from kubectl_upgrade.engine.try_pod.scheduling import PodScheduling
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod

# the same note is printed for this many workers; the run's report has all of them
_MOST_NOTES = 3


def is_baseline_stage(stage: Stage) -> bool:
    """Whether the stage only records the baseline.

    Such a stage precedes a hop that may not otherwise touch workers. It therefore covers all workers despite `--only`,
    and a skipped worker does not leave that hop unfinished.
    """
    return all(isinstance(planned.step, TakePodBaseline) for planned in stage.steps)


@dataclass(slots=True)
class _Outcomes:
    """The results of try-pod in this apply."""

    passed: set[str] = field(default_factory=set)
    """each `hop/pool` in which a node has started the pod"""
    notes: Counter[str] = field(default_factory=Counter)
    """what was skipped and why → on how many workers"""


def skips_pod_baseline(call: StepCall[TakePodBaseline]) -> bool:
    """Control planes record a baseline only if the plan tests them."""
    return not (call.step.control_planes or isinstance(call.target, Worker))


async def run_pod_baseline(call: StepCall[TakePodBaseline]) -> None:
    """Run take-pod-baseline."""
    async with action_runner(call) as (runner, action):
        await _run_with_pod(call, runner, action)


async def run_pod_test(call: StepCall[TryPod], earlier_taints: Collection[str]) -> None:
    """Run try-pod, and remember whether it could test this worker. Until a worker of the pool has passed, a failure
    stops the run even within maxFailures, because the next workers would get the same change.
    """
    run, passed = call.run, call.run.state(_Outcomes).passed
    pool = f"{call.id.hop}/{call.target.pool.name if isinstance(call.target, Worker) else ''}"
    try:
        lines = await _try_twice(call, earlier_taints)
    except StepError:
        # an autoscaler may have deleted the drained node
        if pool not in passed and await run.api(lambda: read_node(run.world.cluster, call.target.name)) is not None:
            run.stop.ask(f"stopped because {call.stage_target} failed")
        raise
    if Tag.TRIED.texts(lines):
        passed.add(pool)


async def _try_twice(call: StepCall[TryPod], earlier_taints: Collection[str]) -> list[str]:
    """Among many workers, some pod will fail by chance, so only the failure of a second pod counts."""
    async with action_runner(call) as (first, action):
        try:
            return await _run_with_pod(call, first, action, earlier_taints)
        except StepError:
            if first.exited is None or call.run.stop.applies_to(call.target.name):
                raise
    why = next(iter(Tag.FAILED.texts(first.printed.lines)), "the first one has failed")
    call.run.note(f"{call.target.name}: starting a second test pod: {why}")
    async with action_runner(call) as (second, action):
        second.last, second.may_retry = first.exited, lambda _: True
        return await _run_with_pod(call, second, action, earlier_taints)


async def _run_with_pod(
    call: StepCall[TakePodBaseline | TryPod], runner: ActionRunner, action: Action, earlier_taints: Collection[str] = ()
) -> list[str]:
    """Run the step with a new pod, and return its action's output."""
    run = call.run
    scheduling = PodScheduling(
        cluster=run.cluster,
        clock=run.world.clock,
        short_run_id=run.short_id,
        node=call.target.name,
        progress=runner.progress,
    )
    pod_test = PodTestRunner(
        nodes=runner.nodes,
        machine=runner.machine,
        scheduling=scheduling,
        act=runner,
        last=runner.last,
        warn=run.notify_once,
        on_start=lambda start: run.state(PodStarts).by_node.update({call.target.name: start}),
        earlier_taints=earlier_taints,
    )
    context = step_context(run, call.target, call.id, partial(pod_test.run, call.step, action), call.recorded.append)

    def notify(line: str) -> None:
        notes = run.state(_Outcomes).notes
        notes[line] += 1
        if notes[line] <= _MOST_NOTES:
            context.notify(line)

    await call.step.run(replace(context, notify=notify))
    return runner.printed.lines
