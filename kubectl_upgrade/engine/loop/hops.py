"""The outer loop of `apply`: runs the plan's hops, and the stages of each hop, in order.

A *hop* takes the cluster to one version, and a *stage* runs a list of steps on some nodes. In this file, `absent` has
the uids of the plan's workers that are skipped as gone, and `limits` has the flags `--only` and `--pause-after`.
"""

from collections.abc import Sequence

from kubectl_upgrade.engine.gates.kubelet_skew import require_supported_kubelets
from kubectl_upgrade.engine.health.health_gate import require_health_at_end, require_health_at_stop
from kubectl_upgrade.engine.loop.next_stage import NextStage
from kubectl_upgrade.engine.loop.pauses import is_pause_after, next_pause_after, pause_on_request, soak_and_pause
from kubectl_upgrade.engine.loop.stage import run_stage
from kubectl_upgrade.engine.loop.step_table import handlings_of
from kubectl_upgrade.engine.result.unplanned_workers import record_unplanned_workers
from kubectl_upgrade.engine.run_state.run import Limits, Run
from kubectl_upgrade.engine.try_pod.in_run import is_baseline_stage
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.planfile.ids import TargetId
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import stage_targets, targets_of
from kubectl_upgrade.steps.targets import Managed, Target, Worker
from kubectl_upgrade.text.formatting import some_of


async def run_stages(run: Run, absent: frozenset[str], limits: Limits) -> None:
    """Run everything in the plan that is not done yet, within the limits.

    After an error, steps in progress are finished and the run ends. A pause raises StoppedError, and so does `--only`
    if it leaves workers for later. If the run has damaged workloads by then, StepError is raised instead.
    """
    try:
        for hop in run.plan.hops:
            await require_supported_kubelets(run, hop)
            for stage in hop.stages:
                await _pass_stage(run, hop, stage, absent, limits)
            _require_all_workers(run, hop, absent, limits)
    except StoppedError:
        if not run.stop.reason:  # a signal must end the run promptly
            await require_health_at_stop(run)
        raise
    await require_health_at_end(run)
    await record_unplanned_workers(run)


async def _pass_stage(run: Run, hop: Hop, stage: Stage, absent: frozenset[str], limits: Limits) -> None:
    """Run what is left of a stage, with everything that precedes and follows it."""
    run.stage = hop, stage
    if stage.follows_hop:
        _require_all_workers(run, hop, absent, limits)
    targets = _present(run, hop, stage, absent)
    # The step table says what the engine does before and after a stage that contains certain steps.
    handlings = handlings_of(*(planned.step for planned in stage.steps))
    for handling in handlings:
        if handling.before_stage:
            await handling.before_stage(run, hop, stage)
    chosen = _chosen(targets, limits)
    _let_next_stage_prepare(run, hop, stage, absent, limits)
    ignores_only_flag = is_baseline_stage(stage) or stage.ignores_only
    await run_stage(run, hop, stage, targets if ignores_only_flag else chosen)
    for handling in handlings:
        if handling.after_stage:
            await handling.after_stage(run, hop, stage)

    is_pause_requested = is_pause_after(run, hop, stage, limits.pause_after)
    try:
        if len(chosen) == len(targets):  # the plan's own soak and pause only follow a complete stage
            await soak_and_pause(run, hop, stage)
        if is_pause_requested:
            await pause_on_request(run, hop, stage)
    except StoppedError as pause:
        if is_pause_requested and not run.stop.reason:  # also if the plan itself pauses here
            pause.next_pause_after = next_pause_after(run, hop, stage, limits.pause_after)
        raise


def _let_next_stage_prepare(run: Run, hop: Hop, stage: Stage, absent: frozenset[str], limits: Limits) -> None:
    """Let nodes of the next stage run their non-disruptive first steps during this one, unless a pause lies between."""
    run.state(NextStage).during = None
    later_stages = hop.stages[hop.stages.index(stage) + 1 :]
    next_stage = later_stages[0] if later_stages else None
    if next_stage and next_stage.prepare_ahead and not is_pause_after(run, hop, stage, limits.pause_after):
        targets = _present(run, hop, next_stage, absent)
        run.state(NextStage).announce(hop, next_stage, _chosen(targets, limits))


def _present(run: Run, hop: Hop, stage: Stage, absent: frozenset[str]) -> list[Target]:
    """Return the stage's targets that are still in the cluster. Not every kind of target has a uid."""
    return [target for target in targets_of(run.plan, hop, stage) if getattr(target, "uid", "") not in absent]


def _chosen(targets: Sequence[Target], limits: Limits) -> list[Target]:
    """Return the targets that `--only` allows. It restricts only workers and Cluster API objects."""
    if not limits.only:
        return list(targets)
    return [target for target in targets if target.name in limits.only or not isinstance(target, Worker | Managed)]


def _require_all_workers(run: Run, hop: Hop, absent: frozenset[str], limits: Limits) -> None:
    """Stop the run if workers of the hop were skipped, or left for later."""
    _require_none_skipped(run, hop, absent)
    left = _unfinished(run, hop, absent) if limits.only else []
    if left:
        stop = StoppedError(
            f"the chosen workers are done; {len(left)} {'is' if len(left) == 1 else 'are'} left: {some_of(left)}",
            fix="to continue, run apply again without --only, or with other workers",
        )
        stop.only_is_done = True
        raise stop


def _require_none_skipped(run: Run, hop: Hop, absent: frozenset[str]) -> None:
    """Raise StepError if workers of the hop were skipped, unless they have left the cluster since."""
    gone = {node.name for pool in run.plan.pools for node in pool.nodes if node.uid in absent}
    skipped = map(TargetId.parse, run.history.skipped)
    in_hop = (target_id for target_id in skipped if target_id.hop == str(hop.to))
    to_retry = [str(target_id) for target_id in in_hop if target_id.target not in gone]
    if to_retry:
        reasons = "\n".join(f"  {target_id}: {run.history.skipped[target_id]}" for target_id in to_retry)
        workers = "1 worker was" if len(to_retry) == 1 else f"{len(to_retry)} workers were"
        work = "maintained" if hop.is_maintenance else f"upgraded to {hop.to}"
        raise StepError(
            f"{workers} skipped and not {work}:\n{reasons}",
            fix="fix the causes listed above, then run apply again to retry these nodes",
        )


def _unfinished(run: Run, hop: Hop, absent: frozenset[str]) -> list[str]:
    """Return the names of the targets that have yet to finish the hop, each once."""
    names = []
    for stage_target in stage_targets(run.plan):
        if stage_target.hop is not hop or stage_target.stage.follows_hop:
            continue
        is_present = getattr(stage_target.target, "uid", "") not in absent
        if is_present and str(stage_target) not in run.history.targets_done:
            names.append(stage_target.target.name)
    return list(dict.fromkeys(names))
