"""Run the targets of one stage, as many at once as the plan allows."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from typing import Literal

from kubectl_upgrade.engine.campaigns.campaign_records import record_stop
from kubectl_upgrade.engine.gates.capacity import is_down
from kubectl_upgrade.engine.gates.health_gate import ensure_baseline
from kubectl_upgrade.engine.gates.windows import require_control_plane_window
from kubectl_upgrade.engine.loop.target import work_on
from kubectl_upgrade.engine.loop.worker_queue import Turn, WorkerQueue
from kubectl_upgrade.engine.remote.failure_causes import FailureCauses
from kubectl_upgrade.engine.resume.evidence import read_phase
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.events import StageBegins, TargetBegins, TargetEnds
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import LockedError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Stage
from kubectl_upgrade.planfile.targets import StageTarget, nodes_at_once
from kubectl_upgrade.steps.targets import Target, WholeCluster, Worker


async def run_stage(run: Run, hop: Hop, stage: Stage, targets: Sequence[Target]) -> None:
    """Run those of the targets that are not done yet. Raises the errors that stop the run."""
    of_stage = (StageTarget(hop, stage, target) for target in targets)
    left = [stage_target for stage_target in of_stage if str(stage_target) not in run.history.targets_done]
    if not left:
        return
    await require_control_plane_window(run, hop, stage)
    alone = len(run.plan.control_planes) == 1 and isinstance(left[0].target, ControlPlane)
    if alone and stage.restarts_components:
        held = stage.holds_connections and not stage.may_reboot
        requests = "API requests" if run.plan.holds_local_pods else "its pods' API requests fail, and all others"
        effect = f"{requests} wait" if held else "the API is unavailable"
        run.note(f"there is only one control plane: {effect} while it restarts")
    run.watch(StageBegins(str(hop.to), stage.stage, tuple(stage_target.target.name for stage_target in left)))
    if not stage.is_non_disruptive:
        await ensure_baseline(run)
    # until workers that an earlier apply left cordoned or down recover, maxUnavailable may allow no others
    unavailable = await _left_unavailable(run, stage, left)
    ordered = sorted(left, key=lambda stage_target: stage_target.target.name not in unavailable)
    _raise_errors(run, stage, left, await _run_targets(run, stage, ordered, _queue(run, ordered, len(unavailable))))


async def _left_unavailable(run: Run, stage: Stage, left: Sequence[StageTarget]) -> set[str]:
    """Names of the workers that an earlier apply left cordoned or down."""
    changed = frozenset() if stage.is_non_disruptive else run.history.changed_nodes(run.plan)
    workers = [(one, one.target) for one in left if isinstance(one.target, Worker) and one.target.name in changed]
    nodes = await run.api(run.node_list.fresh) if workers else ()
    return {
        worker.name
        for one, worker in workers
        if is_down(run, worker, nodes) and await read_phase(run, one) is Phase.DISRUPTED
    }


def _queue(run: Run, left: Sequence[StageTarget], unavailable: int) -> WorkerQueue | None:
    """The queue of a pool's workers. Its first worker finishes alone, so a fault of the whole pool damages one node.

    Those that are already `unavailable` continue together, because the pods of one may be waiting for another.
    """
    hop, stage, first = left[0]
    if not (stage.works_on_pool or stage.prepare_ahead) or not isinstance(first, Worker):
        return None
    targets = [stage_target.target for stage_target in left]
    at_once = nodes_at_once(stage, targets)
    stages = [other.stage for other in hop.stages if other.works_on_pool]
    proven = any(_is_finished(run, f"{hop.to}/{name}/{node.name}") for node in first.pool.nodes for name in stages)
    return WorkerQueue([target.name for target in targets], at_once, at_once if proven else max(unavailable, 1))


def _is_finished(run: Run, subject: str) -> bool:
    """Whether the target was upgraded, and not skipped."""
    return subject in run.history.targets_done and subject not in run.history.left


async def _run_targets(
    run: Run, stage: Stage, left: Sequence[StageTarget], queue: WorkerQueue | None
) -> list[UpgradeError]:
    """Run the targets, several at once if the stage allows it, and return their errors. After more failures than
    maxFailures no further target starts; those in progress finish their step.

    Control planes always run alone. If several unpack images on a shared disk, all etcd members and API servers slow
    down together, and a load balancer may drop every one of them.
    """
    errors: list[UpgradeError] = []
    targets = [stage_target.target for stage_target in left]
    by_name = {stage_target.target.name: stage_target for stage_target in left}

    async def perform(stage_target: StageTarget) -> None:
        try:
            async with queue.enter(stage_target.target.name) if queue else nullcontext() as turn:
                await _run_target(run, stage_target, turn)
                if queue and _is_finished(run, str(stage_target)):
                    queue.widen()
        except UpgradeError as error:
            if _can_be_prepared_later(run, stage_target, error):
                run.note(f"{stage_target.target.name} is not prepared; this is retried during its upgrade: {error}")
                return
            errors.append(error)
            if not isinstance(error, StoppedError):
                run.failed.add(stage_target.target.name)
            failed = sum(not isinstance(e, StoppedError) for e in errors)
            if failed > stage.max_failures:
                run.stop.ask(f"stopped because {stage_target} failed")
            if not isinstance(error, StoppedError):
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


async def for_each_target(do: Callable[[Target], Awaitable[object]], stage: Stage, targets: Sequence[Target]) -> None:
    """Call `do` for each target, for as many at once as the stage allows."""

    async def for_each(lane: tuple[Sequence[Target], int]) -> None:
        await run_limited(do, lane[0], at_once=lane[1])

    await run_limited(for_each, _lanes(stage, targets))


def _lanes(stage: Stage, targets: Sequence[Target]) -> list[tuple[Sequence[Target], int]]:
    """Groups of targets that run side by side, each with the number of its targets that run at once.

    Parallel stages change nothing on nodes, but downloads and unpacking load the disks, so their control planes run one
    at a time, too.
    """
    if stage.parallel:
        control_planes = [target for target in targets if isinstance(target, ControlPlane)]
        others = [target for target in targets if not isinstance(target, ControlPlane)]
        return [(control_planes, 1), (others, stage.at_once or PARALLEL)]
    if any(isinstance(target, ControlPlane | WholeCluster) for target in targets):
        return [(targets, 1)]
    # the WorkerQueue holds back those that only prepare
    return [(targets, nodes_at_once(stage, targets) * (2 if stage.prepare_ahead else 1))]


async def _run_target(run: Run, stage_target: StageTarget, turn: Turn | None) -> None:
    """Work on one target, and report its start and its end. After a stop request it does not start."""
    run.raise_if_stopped(str(stage_target))
    names = str(stage_target.hop.to), stage_target.stage.stage, stage_target.target.name
    how: Literal["done", "skipped", "failed", "stopped"] = "failed"
    run.watch(TargetBegins(*names))
    try:
        await work_on(run, stage_target, turn)
        how = "skipped" if str(stage_target) in run.history.skipped else "done"
    except StoppedError:
        how = "stopped"
        raise
    finally:
        run.watch(TargetEnds(*names, how))


def _can_be_prepared_later(run: Run, stage_target: StageTarget, error: UpgradeError) -> bool:
    """May the run continue although this worker could not be prepared? Yes, if the hop has changed nodes already: a
    half-done hop is worse, and what is missing is downloaded during installation.
    """
    if isinstance(error, StoppedError | LockedError) or not isinstance(stage_target.target, Worker):
        return False
    return stage_target.stage.is_non_disruptive and bool(run.history.changed_nodes(run.plan, stage_target.hop))


def _raise_errors(run: Run, stage: Stage, left: Sequence[StageTarget], errors: Sequence[UpgradeError]) -> None:
    """Raise the errors of a stage that stop the run."""
    history = run.history
    failures = [error for error in errors if not isinstance(error, StoppedError)]
    lost = next((error for error in failures if isinstance(error, LockedError)), None)
    if lost:
        raise lost  # it has stopped everything else as well
    if failures and (stage.max_failures or len(failures) > 1):
        # too few failures to stop the stage: say what else stopped it, such as a window
        further = [] if run.stop.reason else [error for error in errors if isinstance(error, StoppedError)][:1]
        told = "\n".join(f"  {error}" for error in [*failures, *further])
        done = sum(str(one) in history.targets_done and one.target.name not in run.failed for one in left)
        raise StepError(
            f"{len(failures)} of {len(left)} targets of {stage.stage} failed, "
            f"{done} {'is' if done == 1 else 'are'} done:\n{told}",
            fix=failures[0].fix,
            resumable=failures[0].resumable,
        )
    if errors:
        raise (failures or errors)[0]
    if stage.after is not None and all(str(stage_target) in history.skipped for stage_target in left):
        raise StepError(
            f"every node of {stage.stage} was skipped, so there is nothing to check before others are upgraded",
            fix="make sure that the pods listed above can be evicted, then run apply again",
        )
