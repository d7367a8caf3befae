"""Runs the targets of one stage, as many at once as the plan allows, and decides which of their errors stop the run.

A *stage* is a list of steps, and a *target* is what they run on: usually a node, or else the whole cluster or a
MachineDeployment. A `StageTarget` is one target in one stage; as a string, it is that pair's key in the run's history.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from typing import Literal

from kubectl_upgrade.engine.campaigns.campaign_records import record_stop
from kubectl_upgrade.engine.gates.capacity import is_down
from kubectl_upgrade.engine.gates.windows import require_control_plane_window
from kubectl_upgrade.engine.health.health_gate import ensure_baseline
from kubectl_upgrade.engine.loop.target import work_on
from kubectl_upgrade.engine.loop.worker_queue import Turn, WorkerQueue
from kubectl_upgrade.engine.remote.failure_causes import FailureCauses
from kubectl_upgrade.engine.resume.evidence import read_phase
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.events import StageBegins, TargetBegins, TargetEnds
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import LockedError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, nodes_at_once
from kubectl_upgrade.steps.targets import Target, WholeCluster, Worker


async def run_stage(run: Run, hop: Hop, stage: Stage, targets: Sequence[Target]) -> None:
    """Run those of the targets that are not done yet. Raises the errors that stop the run."""
    of_stage = (StageTarget(hop, stage, target) for target in targets)
    pending = [stage_target for stage_target in of_stage if str(stage_target) not in run.history.targets_done]
    if not pending:
        return
    await require_control_plane_window(run, hop, stage)
    is_only_control_plane = len(run.plan.control_planes) == 1 and isinstance(pending[0].target, ControlPlane)
    if is_only_control_plane and stage.restarts_components:
        run.note(f"there is only one control plane: {_effect_of_restart(run, stage)} while it restarts")
    run.watch(StageBegins(str(hop.to), stage.stage, tuple(stage_target.target.name for stage_target in pending)))
    if not stage.is_non_disruptive:
        await ensure_baseline(run)
    # Workers that an earlier apply left cordoned or down go first, because they may use up maxUnavailable.
    unavailable = await _left_unavailable(run, stage, pending)
    ordered = sorted(pending, key=lambda stage_target: stage_target.target.name not in unavailable)
    errors = await _run_targets(run, stage, ordered, _queue(run, ordered, len(unavailable)))
    _raise_errors(run, stage, pending, errors)


def _effect_of_restart(run: Run, stage: Stage) -> str:
    """Describe what clients notice while the only API server restarts."""
    if not stage.holds_connections or stage.may_reboot:
        return "the API is unavailable"
    if run.plan.holds_local_pods:
        return "API requests wait"
    return "its pods' API requests fail, and all others wait"


async def _left_unavailable(run: Run, stage: Stage, pending: Sequence[StageTarget]) -> set[str]:
    """Return the names of the workers that an earlier apply left cordoned or down."""
    if stage.is_non_disruptive:
        return set()
    changed_names = run.history.changed_nodes(run.plan)
    workers = [target for _, _, target in pending if isinstance(target, Worker)]
    changed = [worker for worker in workers if worker.name in changed_names]
    nodes = await run.api(run.node_list.fresh) if changed else ()
    unavailable = set()
    for worker in changed:
        stage_target = StageTarget(pending[0].hop, stage, worker)
        if is_down(run, worker, nodes) and await read_phase(run, stage_target) is Phase.DISRUPTED:
            unavailable.add(worker.name)
    return unavailable


def _queue(run: Run, pending: Sequence[StageTarget], unavailable: int) -> WorkerQueue | None:
    """Build the queue that gives the workers of a pool their turns. Other stages need none."""
    hop, stage, first = pending[0]
    if not (stage.works_on_pool or stage.prepare_ahead) or not isinstance(first, Worker):
        return None
    targets = [stage_target.target for stage_target in pending]
    names = [target.name for target in targets]
    at_once = nodes_at_once(stage, targets)
    pool_stages = [other.stage for other in hop.stages if other.works_on_pool]
    history_keys = (f"{hop.to}/{name}/{node.name}" for node in first.pool.nodes for name in pool_stages)
    if any(_is_finished(run, key) for key in history_keys):
        return WorkerQueue(names, at_once, at_first=at_once)
    # The pool's first worker finishes alone, so that a fault of the whole pool damages only one node. But those that
    # are already unavailable continue together, because the pods of one may be waiting for another.
    return WorkerQueue(names, at_once, at_first=max(unavailable, 1))


def _is_finished(run: Run, subject: str) -> bool:
    """Whether the target was upgraded, and not skipped."""
    return subject in run.history.targets_done and subject not in run.history.left


async def _run_targets(
    run: Run, stage: Stage, pending: Sequence[StageTarget], queue: WorkerQueue | None
) -> list[UpgradeError]:
    """Run the targets and return their errors. Beyond maxFailures, those in progress stop after their current step."""
    errors: list[UpgradeError] = []
    targets = [stage_target.target for stage_target in pending]
    by_name = {stage_target.target.name: stage_target for stage_target in pending}

    async def perform(stage_target: StageTarget) -> None:
        try:
            async with queue.enter(stage_target.target.name) if queue else nullcontext() as turn:
                await _run_target(run, stage_target, turn)
                if queue and _is_finished(run, str(stage_target)):
                    queue.widen()  # one worker has succeeded, so the others may run several at a time
        except UpgradeError as error:
            if _can_be_prepared_later(run, stage_target, error):
                run.note(f"{stage_target.target.name} is not prepared; this is retried during its upgrade: {error}")
                return
            errors.append(error)
            is_failure = not isinstance(error, StoppedError)
            if is_failure:
                run.failed.add(stage_target.target.name)
            if len(_failures(errors)) > stage.max_failures:
                run.stop.ask(f"stopped because {stage_target} failed")
            if is_failure:
                # record it now: this client may be killed while other targets finish
                await record_stop(run, error)
            if isinstance(error, StepError):  # this takes time, so other targets are stopped first
                await FailureCauses.of(run).explain(error)
        except BaseException:
            # after a bug, start no other node
            run.stop.ask(f"stopped because {stage_target} failed")
            raise

    await for_each_target(lambda target: perform(by_name[target.name]), stage, targets)
    return errors


def _failures(errors: Sequence[UpgradeError]) -> list[UpgradeError]:
    """Leave out the errors of targets that were only stopped, for example by Ctrl-C or a maintenance window."""
    return [error for error in errors if not isinstance(error, StoppedError)]


async def for_each_target(do: Callable[[Target], Awaitable[object]], stage: Stage, targets: Sequence[Target]) -> None:
    """Call `do` for each target, for as many at once as the stage allows."""

    async def run_lane(lane: tuple[Sequence[Target], int]) -> None:
        lane_targets, at_once = lane
        await run_limited(do, lane_targets, at_once=at_once)

    await run_limited(run_lane, _lanes(stage, targets))


def _lanes(stage: Stage, targets: Sequence[Target]) -> list[tuple[Sequence[Target], int]]:
    """Split the targets into lanes that run side by side. Each comes with the number of its targets that run at once.

    Control planes run one at a time, even in a parallel stage. If several unpack images on a shared disk, all etcd
    members and API servers slow down together, and a load balancer may drop every one of them.
    """
    if stage.workers_in_parallel:
        control_planes = [target for target in targets if isinstance(target, ControlPlane)]
        others = [target for target in targets if not isinstance(target, ControlPlane)]
        return [(control_planes, 1), (others, stage.workers_at_once or PARALLEL)]
    if any(isinstance(target, ControlPlane | WholeCluster) for target in targets):
        return [(targets, 1)]
    # Start twice as many workers if half of them may prepare. The WorkerQueue holds those back until their turn.
    return [(targets, nodes_at_once(stage, targets) * (2 if stage.prepare_ahead else 1))]


async def _run_target(run: Run, stage_target: StageTarget, turn: Turn | None) -> None:
    """Work on one target, and report its start and its end. After a stop request it does not start."""
    run.raise_if_stopped(str(stage_target))
    names = str(stage_target.hop.to), stage_target.stage.stage, stage_target.target.name
    outcome: Literal["done", "skipped", "failed", "stopped"] = "stopped"  # also if the client detaches
    run.watch(TargetBegins(*names))
    try:
        await work_on(run, stage_target, turn)
        outcome = "skipped" if str(stage_target) in run.history.skipped else "done"
    except StoppedError:
        raise
    except Exception:
        outcome = "failed"
        raise
    finally:
        run.watch(TargetEnds(*names, outcome))


def _can_be_prepared_later(run: Run, stage_target: StageTarget, error: UpgradeError) -> bool:
    """Whether the run may continue although this worker could not be prepared."""
    if isinstance(error, StoppedError | LockedError) or not isinstance(stage_target.target, Worker):
        return False
    # Once the hop has changed nodes, stopping is worse: the worker can download what it lacks during its upgrade.
    return stage_target.stage.is_non_disruptive and bool(run.history.changed_nodes(run.plan, stage_target.hop))


def _raise_errors(run: Run, stage: Stage, pending: Sequence[StageTarget], errors: Sequence[UpgradeError]) -> None:
    """Raise the error that best explains why the run stops after this stage, if it does."""
    history = run.history
    failures = _failures(errors)
    stops = [error for error in errors if isinstance(error, StoppedError)]
    for failure in failures:
        if isinstance(failure, LockedError):
            raise failure  # losing the lock has stopped everything else as well
    if failures and (stage.max_failures or len(failures) > 1):
        # If the failures were too few to stop the stage, also say what did, such as a maintenance window.
        shown = failures if run.stop.reason else [*failures, *stops[:1]]
        details = "\n".join(f"  {error}" for error in shown)
        not_failed = [stage_target for stage_target in pending if stage_target.target.name not in run.failed]
        done = sum(str(stage_target) in history.targets_done for stage_target in not_failed)
        raise StepError(
            f"{len(failures)} of {len(pending)} targets of {stage.stage} failed, "
            f"{done} {'is' if done == 1 else 'are'} done:\n{details}",
            fix=failures[0].fix,
            resumable=failures[0].resumable,
        )
    if errors:
        raise failures[0] if failures else stops[0]
    # `after` is the observation period or pause that follows a canary stage. It needs at least one upgraded node.
    if stage.after is not None and all(str(stage_target) in history.skipped for stage_target in pending):
        raise StepError(
            f"every node of {stage.stage} was skipped, so there is nothing to check before others are upgraded",
            fix="fix the causes listed above, then run apply again",
        )
