"""Runs the two steps that test whether a node can still start a pod.

take-pod-baseline starts a test pod before the node is changed, and try-pod starts another one afterwards. The step
table calls `run_pod_baseline` and `run_pod_test` for them. Both lead to `_run_with_pod`, in which `PodTestRunner`
creates the pod, has the step's *action* (a script on the node) examine it, and deletes it.
"""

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
    """for each note about a skipped test, the number of workers that it applied to"""


def skips_pod_baseline(call: StepCall[TakePodBaseline]) -> bool:
    """Whether take-pod-baseline skips this target. It skips a control plane unless the plan tests those too."""
    return not (call.step.control_planes or isinstance(call.target, Worker))


async def run_pod_baseline(call: StepCall[TakePodBaseline]) -> None:
    """Run take-pod-baseline, which records on the node whether a pod starts there before any change."""
    async with action_runner(call) as (runner, action):
        await _run_with_pod(call, runner, action)


async def run_pod_test(call: StepCall[TryPod], earlier_taints: Collection[str]) -> None:
    """Run try-pod, and raise StepError if the node fails it.

    Until one worker of the pool has passed in this hop, a failure stops the run even within maxFailures, because the
    next workers would get the same change.

    `earlier_taints` are the keys of the taints that the node had just before its steps in this stage began. Those steps
    have not caused them, so the test pod tolerates them.
    """
    run, passed = call.run, call.run.state(_Outcomes).passed
    # all control planes count as one pool, whose name is empty
    pool = f"{call.id.hop}/{call.target.pool.name if isinstance(call.target, Worker) else ''}"
    try:
        lines = await _try_twice(call, earlier_taints)
    except StepError:
        # A Node that no longer exists says nothing about the others: an autoscaler may have deleted it.
        if pool not in passed and await run.api(lambda: read_node(run.world.cluster, call.target.name)) is not None:
            run.stop.ask(f"stopped because {call.stage_target} failed")
        raise
    if Tag.TRIED.texts(lines):  # the action also succeeds if it has skipped the test
        passed.add(pool)


async def _try_twice(call: StepCall[TryPod], earlier_taints: Collection[str]) -> list[str]:
    """Run try-pod, repeat it once with a new pod if its action fails, and return the action's output lines.

    Among many workers, some pod will fail by chance, so only the second failure counts.
    """
    async with action_runner(call) as (first, action):
        try:
            return await _run_with_pod(call, first, action, earlier_taints)
        except StepError:
            # Do not retry if the action has not exited, as after a timeout, or if the run is stopping.
            if first.exited is None or call.run.stop.applies_to(call.target.name):
                raise
    why = next(iter(Tag.FAILED.texts(first.printed.lines)), "the first one has failed")
    call.run.note(f"{call.target.name}: starting a second test pod: {why}")
    async with action_runner(call) as (second, action):
        # A new runner knows only the attempts that preceded this call. Tell it of the one that has just failed, and
        # allow a retry, which a campaign otherwise limits. It then starts the next attempt.
        second.last, second.may_retry = first.exited, lambda _: True
        return await _run_with_pod(call, second, action, earlier_taints)


async def _run_with_pod(
    call: StepCall[TakePodBaseline | TryPod], runner: ActionRunner, action: Action, earlier_taints: Collection[str] = ()
) -> list[str]:
    """Run either step with a test pod, and return its action's output lines."""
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
    # When the step asks its context to run the action, it gets `pod_test.run`, which provides the pod first.
    context = step_context(run, call.target, call.id, partial(pod_test.run, call.step, action), call.recorded.append)

    def notify(line: str) -> None:
        notes = run.state(_Outcomes).notes
        notes[line] += 1
        if notes[line] <= _MOST_NOTES:
            context.notify(line)

    await call.step.run(replace(context, notify=notify))
    return runner.printed.lines
