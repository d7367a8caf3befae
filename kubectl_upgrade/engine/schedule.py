"""Run the plan's stages in order, and as many targets of a stage at once as the plan allows."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from typing import Literal

from kubectl_upgrade.engine.campaigns.campaign_records import record_stop, state_after
from kubectl_upgrade.engine.gates.gate import is_down, require_supported_kubelets
from kubectl_upgrade.engine.gates.health_gate import ensure_baseline, require_health_at_end
from kubectl_upgrade.engine.gates.rollback_gate import require_older_kubelets
from kubectl_upgrade.engine.gates.upgraded_workers import require_canary
from kubectl_upgrade.engine.gates.windows import require_control_plane_window
from kubectl_upgrade.engine.on_nodes.backups import fetch_backups
from kubectl_upgrade.engine.on_nodes.pod_test import is_baseline_stage
from kubectl_upgrade.engine.one_node import work_on
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.events import StageBegins, TargetBegins, TargetEnds
from kubectl_upgrade.engine.run_state.retry import run_limited
from kubectl_upgrade.engine.run_state.run import Limits, Run
from kubectl_upgrade.engine.worker_queue import Turn, WorkerQueue
from kubectl_upgrade.facts.machines import objects_of_cluster, read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import AccessError, LockedError, PreflightError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.kubeadm_config import LONGEST_EMULATION
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Stage
from kubectl_upgrade.planfile.targets import StageTarget, nodes_at_once, stage_targets, targets_of
from kubectl_upgrade.steps.base import Managed, Target, WholeCluster, Worker
from kubectl_upgrade.steps.emulation import UpgradeAddOns
from kubectl_upgrade.steps.hooks import AfterHop

_SLICE_SECONDS = 5.0


async def run_stages(run: Run, absent: frozenset[str], limits: Limits) -> None:
    """Run everything in the plan that is not done yet, within the limits. `absent`: uids of workers that are skipped.

    After an error, steps in progress are finished and the run ends. StoppedError at a pause, and if `only` leaves
    workers for later.
    """
    for hop in run.plan.hops:
        await require_supported_kubelets(run, hop)
        for stage in hop.stages:
            run.stage = hop, stage
            if stage.steps_of(AfterHop):
                _require_all_workers(run, hop, absent, limits)
            targets = [t for t in targets_of(run.plan, hop, stage) if getattr(t, "uid", "") not in absent]
            await require_older_kubelets(run, hop, stage)
            chosen = [t for t in targets if not (limits.only and _can_be_deferred(t) and t.name not in limits.only)]
            await _run_stage(run, hop, stage, targets if is_baseline_stage(stage) else chosen)
            await fetch_backups(run, hop, stage)
            if len(chosen) == len(targets):
                await _soak_and_pause(run, hop, stage)
            if _is_pause_after(run, hop, stage, limits.pause_after):
                await _pause_on_request(run, hop, stage)
        _require_all_workers(run, hop, absent, limits)
    await require_health_at_end(run)
    await _report_joined(run)


def _require_all_workers(run: Run, hop: Hop, absent: frozenset[str], limits: Limits) -> None:
    """Stop the run if workers of the hop were skipped, or left for later."""
    _require_none_skipped(run, hop, absent)
    left = _unfinished(run, hop, absent) if limits.only else []
    if left:
        raise StoppedError(
            f"the chosen workers are done; {len(left)} are left: {some_of(left)}",
            fix="to continue, run apply again without --only, or with other workers",
        )


def _is_pause_after(run: Run, hop: Hop, stage: Stage, pause_after: str) -> bool:
    """Does `pause_after` name this stage? A name without a hop no longer counts once a later hop with that stage has
    started.
    """
    if pause_after == f"{hop.to}/{stage.stage}":
        return True
    following = run.plan.hops[run.plan.hops.index(hop) + 1 :]
    again = [later for later in following if any(s.stage == pause_after for s in later.stages)]
    return pause_after == stage.stage and not any(run.history.begun_in(later) for later in again)


def _require_none_skipped(run: Run, hop: Hop, absent: frozenset[str]) -> None:
    """StepError if workers could not be drained: they must be done before the next hop. Nodes that left the cluster are
    ignored.
    """
    gone = {node.name for pool in run.plan.pools for node in pool.nodes if node.uid in absent}
    left = [s for s in run.history.skipped if s.startswith(f"{hop.to}/") and s.rpartition("/")[2] not in gone]
    if left:
        told = "\n".join(f"  {subject}: {run.history.skipped[subject]}" for subject in left)
        raise StepError(
            f"{len(left)} workers were skipped and not maintained:\n{told}"
            if hop.is_maintenance
            else f"{len(left)} workers were skipped and not upgraded to {hop.to}:\n{told}",
            fix="make sure that the pods listed above can be evicted, then run apply again to retry these nodes",
        )


def _unfinished(run: Run, hop: Hop, absent: frozenset[str]) -> list[str]:
    """Names of the hop's targets that are not done. They must be done before the next hop starts."""
    left = (
        stage_target.target.name
        for stage_target in stage_targets(run.plan)
        if stage_target.hop is hop
        and not stage_target.stage.steps_of(AfterHop)
        and getattr(stage_target.target, "uid", "") not in absent
        and str(stage_target) not in run.history.targets_done
    )
    return list(dict.fromkeys(left))


def _can_be_deferred(target: Target) -> bool:
    """Can `only` leave the target for a later apply?"""
    return isinstance(target, Worker | Managed)


async def _run_stage(run: Run, hop: Hop, stage: Stage, targets: Sequence[Target]) -> None:
    places_of_stage = (StageTarget(hop, stage, target) for target in targets)
    left = [stage_target for stage_target in places_of_stage if str(stage_target) not in run.history.targets_done]
    if not left:
        return
    await require_control_plane_window(run, hop, stage)
    alone = len(run.plan.control_planes) == 1 and isinstance(left[0].target, ControlPlane)
    if alone and not stage.is_harmless and not stage.steps_of(UpgradeAddOns):
        run.note("there is only one control plane: the API is unavailable while it restarts")
    run.watch(StageBegins(str(hop.to), stage.stage, tuple(stage_target.target.name for stage_target in left)))
    if not stage.is_harmless:
        await ensure_baseline(run)
    _raise_errors(run, stage, left, await _run_targets(run, stage, await _unavailable_first(run, stage, left)))


async def _unavailable_first(run: Run, stage: Stage, left: Sequence[StageTarget]) -> Sequence[StageTarget]:
    """Start with workers that an earlier apply left cordoned or down: until they recover, maxUnavailable may
    allow no others.
    """
    if stage.is_harmless or not any(isinstance(p.target, Worker) and run.history.has_begun(p) for p in left):
        return left
    nodes = await run.api(run.node_list.fresh)

    def serves(stage_target: StageTarget) -> bool:
        target = stage_target.target
        return not (isinstance(target, Worker) and run.history.has_begun(stage_target) and is_down(run, target, nodes))

    return sorted(left, key=serves)


async def _run_targets(run: Run, stage: Stage, left: Sequence[StageTarget]) -> list[UpgradeError]:
    """Run the targets, several at once if the stage allows it, and return their errors. After more failures than
    maxFailures no further target starts; those in progress finish their step.

    Control planes always run alone. If several unpack images on a shared disk, all etcd members and API servers slow
    down together, and a load balancer may drop every one of them.
    """
    errors: list[UpgradeError] = []
    targets = [stage_target.target for stage_target in left]
    by_name = {stage_target.target.name: stage_target for stage_target in left}
    queue = WorkerQueue(list(by_name), nodes_at_once(stage, targets)) if stage.prepare_ahead else None

    async def perform(stage_target: StageTarget) -> None:
        try:
            async with queue.enter(stage_target.target.name) if queue else nullcontext() as turn:
                await _run_target(run, stage_target, turn)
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
    return stage_target.stage.is_harmless and bool(run.history.changed_nodes(run.plan, stage_target.hop))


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
        done = sum(str(stage_target) in history.targets_done for stage_target in left)
        raise StepError(
            f"{len(failures)} of {len(left)} targets of {stage.stage} failed, {done} are done:\n{told}",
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


async def _soak_and_pause(run: Run, hop: Hop, stage: Stage) -> None:
    """Soak and pause after a stage, if the plan says so. The next apply ends the pause."""
    if stage.after is None:
        return
    subject = f"{hop.to}/{stage.stage}"
    if subject in run.history.pauses:
        return
    if not await require_canary(run, hop, stage):
        return
    if stage.after.soak_seconds:
        run.note(f"{stage.stage} is done; soaking for {stage.after.soak_seconds} s")
        await _soak(run, stage.after.soak_seconds)
        await require_canary(run, hop, stage)
    await _record_pause(run, subject, _pause(hop, stage) if stage.after.pause else None)


async def _pause_on_request(run: Run, hop: Hop, stage: Stage) -> None:
    """Stop for --pause-after. A campaign repeats its command with that flag, so it stops only once after a stage."""
    subject = f"{hop.to}/{stage.stage}"
    pause = StoppedError(f"stopped after {subject}, as requested", fix="run apply again to continue")
    if run.campaign is None or run.campaign.state == "manual":
        raise pause
    paused_by_plan = stage.after is not None and stage.after.pause and subject in run.history.pauses
    # another subject than the plan's own pause and soak, which --only may have left for later
    requested = f"{subject}/requested"
    if not paused_by_plan and requested not in run.history.pauses:
        await _record_pause(run, requested, pause)


async def _record_pause(run: Run, subject: str, pause: StoppedError | None) -> None:
    """Record in the lock and the journal that the run has reached this point, then raise `pause` if there is one."""
    state = state_after(run, pause) if pause is not None else None
    run.campaign = state or run.campaign
    await run.api(lambda: lock.note_pause(run.world.cluster, run.fence, subject, state))
    await run.history.record("pause", subject)
    if pause is not None:
        raise pause


def _pause(hop: Hop, stage: Stage) -> StoppedError:
    emulated = hop.emulated_after(stage)
    if emulated:
        return StoppedError(
            f"the first step is done: control planes run {hop.to} and behave as {emulated}",
            fix=f"check the cluster for at most {LONGEST_EMULATION.days} days, then run apply again to make the "
            "upgrade final; to roll back instead: `kubectl upgrade-cp abort`, `kubectl upgrade-cp rollback -o "
            "rollback.yaml`, then `kubectl upgrade-cp apply rollback.yaml`",
        )
    return StoppedError(
        f"the plan pauses after {hop.to}/{stage.stage}", fix="check the cluster, then run apply again to continue"
    )


async def _soak(run: Run, seconds: int) -> None:
    """Sleep in short slices, to notice a stop request. After a stop, the next apply starts the soak again."""
    end = run.world.clock.monotonic() + seconds
    while (left := end - run.world.clock.monotonic()) > 0:
        run.raise_if_stopped("soaking")
        await run.world.clock.sleep(min(left, _SLICE_SECONDS))


async def _report_joined(run: Run) -> None:
    """At the end, name older workers that are not in the plan. Nodes of Machines are upgraded by their controllers."""
    if run.plan.is_maintenance:
        return
    known = {node.uid for pool in run.plan.pools for node in pool.nodes}
    try:
        found = await run.api(lambda: read_nodes(run.world.cluster))
        others = [node for node in found if not node.control_plane and not node.windows and node.uid not in known]
        old = [node for node in others if node.kubelet < run.plan.cluster.to]
        owned = objects_of_cluster(await read_machines(run.world.cluster), found).owners if old else {}
    except (AccessError, PreflightError):
        return  # not worth a failure: the plan is done
    joined = [f"{node.name} ({node.kubelet})" for node in old if node.name not in owned]
    if joined:
        run.note(f"not in the plan, so not upgraded: {some_of(joined)}; make a new plan for them")
