"""Which workers run the test pod, and what its failure means for the others."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from kubectl_upgrade.engine.on_nodes.actions import Attempt
from kubectl_upgrade.engine.on_nodes.printed import Printed
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planfile.plan import PlannedStep, Stage
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Worker
from kubectl_upgrade.steps.pod_test import PASSED, TakePodBaseline, TryPod

# if this many workers of a pool cannot start a test pod, the cause is the same on the others
_MOST_UNTESTED = 3


def is_baseline_stage(stage: Stage) -> bool:
    """Whether the stage only records the baseline.

    Such a stage precedes a hop that may not otherwise touch workers. It therefore covers all workers despite `--only`,
    and a skipped worker does not leave that hop unfinished.
    """
    return all(isinstance(planned.step, TakePodBaseline) for planned in stage.steps)


def skips_pod_test(
    run: Run, stage_target: StageTarget, planned: PlannedStep, attempt: Callable[[PlannedStep], Attempt | None]
) -> bool:
    """Whether this is a test pod step that the target can skip.

    A worker with an earlier `attempt` has to pass the test, regardless of the results on other workers.
    """
    if not isinstance(planned.step, TakePodBaseline | TryPod):
        return False
    if not isinstance(stage_target.target, Worker):
        return True
    if isinstance(planned.step, TakePodBaseline) or attempt(planned) is not None:
        return False
    outcomes = run.pod_tests[_pool_in_hop(stage_target, stage_target.target)]
    return any(outcomes) or len(outcomes) >= _MOST_UNTESTED


@contextmanager
def judging_pod_test(run: Run, stage_target: StageTarget, planned: PlannedStep, printed: Printed) -> Iterator[None]:
    """Remember whether try-pod could test this worker. Its failure stops the run even within maxFailures, because the
    next workers of the pool would get the same change.
    """
    if not isinstance(planned.step, TryPod) or not isinstance(stage_target.target, Worker):
        yield
        return
    try:
        yield
    except StepError:
        run.stop.ask(f"stopped because {stage_target} failed")
        raise
    run.pod_tests[_pool_in_hop(stage_target, stage_target.target)].append(
        any(line.startswith(PASSED) for line in printed.lines)
    )


def _pool_in_hop(stage_target: StageTarget, worker: Worker) -> str:
    return f"{stage_target.hop.to}/{worker.pool.name}"
