"""Which workers run the test pod, and what its failure means for the others."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.on_nodes.step_call import StepCall, action_runner
from kubectl_upgrade.engine.pod_test.runner import PodTestRunner
from kubectl_upgrade.engine.pod_test.scheduling import PodScheduling
from kubectl_upgrade.engine.run_state.run import step_context
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.tagged_lines import Tag
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps.base import Worker
from kubectl_upgrade.steps.pod_test import TakePodBaseline, TryPod

# if this many workers of a pool cannot start a test pod, the cause is the same on the others
_MOST_UNTESTED = 3


def is_baseline_stage(stage: Stage) -> bool:
    """Whether the stage only records the baseline.

    Such a stage precedes a hop that may not otherwise touch workers. It therefore covers all workers despite `--only`,
    and a skipped worker does not leave that hop unfinished.
    """
    return all(isinstance(planned.step, TakePodBaseline) for planned in stage.steps)


@dataclass(slots=True)
class _Outcomes:
    """The results of try-pod in this apply."""

    by_pool: defaultdict[str, list[bool]] = field(default_factory=lambda: defaultdict(list))
    """`hop/pool` → for each worker that finished the step, whether it could start the pod"""


def skips_pod_baseline(call: StepCall[TakePodBaseline]) -> bool:
    """Only workers record a baseline."""
    return not isinstance(call.target, Worker)


def skips_pod_test(call: StepCall[TryPod]) -> bool:
    """Whether the target can skip the test.

    A worker with an earlier attempt has to pass the test, regardless of the results on other workers.
    """
    if not isinstance(call.target, Worker):
        return True
    if call.past.attempt(call.planned) is not None:
        return False
    outcomes = _outcomes_in_pool(call)
    return any(outcomes) or len(outcomes) >= _MOST_UNTESTED


async def run_pod_baseline(call: StepCall[TakePodBaseline]) -> None:
    """Run take-pod-baseline."""
    await _run_with_pod(call)


async def run_pod_test(call: StepCall[TryPod]) -> None:
    """Run try-pod, and remember whether it could test this worker. Its failure stops the run even within maxFailures,
    because the next workers of the pool would get the same change.
    """
    try:
        lines = await _run_with_pod(call)
    except StepError:
        call.run.stop.ask(f"stopped because {call.stage_target} failed")
        raise
    _outcomes_in_pool(call).append(bool(Tag.TRIED.texts(lines)))


async def _run_with_pod(call: StepCall[TakePodBaseline | TryPod]) -> list[str]:
    """Run the step, and return its action's output."""
    run = call.run
    async with action_runner(call) as (runner, action):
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
        )
        act = partial(pod_test.run, call.step, action)
        await call.step.run(step_context(run, call.target, call.id, act, call.recorded.append))
    return runner.printed.lines


def _outcomes_in_pool(call: StepCall[TryPod]) -> list[bool]:
    pool = call.target.pool.name if isinstance(call.target, Worker) else ""
    return call.run.state(_Outcomes).by_pool[f"{call.id.hop}/{pool}"]
