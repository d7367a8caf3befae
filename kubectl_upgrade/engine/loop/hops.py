"""Run the plan's hops and stages in order, and stop where workers are left for later."""

from __future__ import annotations

from collections.abc import Sequence

from kubectl_upgrade.engine.gates.health_gate import require_health_at_end, require_health_at_stop
from kubectl_upgrade.engine.gates.kubelet_skew import require_supported_kubelets
from kubectl_upgrade.engine.loop.next_stage import NextStage
from kubectl_upgrade.engine.loop.pauses import is_pause_after, next_pause_after, pause_on_request, soak_and_pause
from kubectl_upgrade.engine.loop.stage import run_stage
from kubectl_upgrade.engine.loop.step_table import handlings_of
from kubectl_upgrade.engine.run_state.run import Limits, Run
from kubectl_upgrade.engine.try_pod.in_run import is_baseline_stage
from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.read import read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import AccessError, PreflightError, StepError, StoppedError
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.planfile.ids import TargetId
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.targets import stage_targets, targets_of
from kubectl_upgrade.planner.plan_again import plan_again
from kubectl_upgrade.steps.targets import Managed, Target, Worker


async def run_stages(run: Run, absent: frozenset[str], limits: Limits) -> None:
    """Run everything in the plan that is not done yet, within the limits. `absent`: uids of workers that are skipped.

    After an error, steps in progress are finished and the run ends. StoppedError at a pause, and if `only` leaves
    workers for later; but StepError if the run has damaged workloads by then.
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
    await _report_joined(run)


async def _pass_stage(run: Run, hop: Hop, stage: Stage, absent: frozenset[str], limits: Limits) -> None:
    """Run what is left of a stage, with everything that precedes and follows it."""
    run.stage = hop, stage
    if stage.follows_hop:
        _require_all_workers(run, hop, absent, limits)
    targets = _present(run, hop, stage, absent)
    handlings = handlings_of(*(planned.step for planned in stage.steps))
    for before in (one.before_stage for one in handlings if one.before_stage):
        await before(run, hop, stage)
    chosen = _chosen(targets, limits)
    run.state(NextStage).during = None
    following = next(iter(hop.stages[hop.stages.index(stage) + 1 :]), None)
    if following and following.prepare_ahead and not is_pause_after(run, hop, stage, limits.pause_after):
        run.state(NextStage).announce(hop, following, _chosen(_present(run, hop, following, absent), limits))
    await run_stage(run, hop, stage, targets if is_baseline_stage(stage) or stage.ignores_only else chosen)
    for after in (one.after_stage for one in handlings if one.after_stage):
        await after(run, hop, stage)
    is_requested = is_pause_after(run, hop, stage, limits.pause_after)
    try:
        if len(chosen) == len(targets):
            await soak_and_pause(run, hop, stage)
        if is_requested:
            await pause_on_request(run, hop, stage)
    except StoppedError as pause:
        if is_requested and not run.stop.reason:  # also if the plan itself pauses here
            pause.next_pause_after = next_pause_after(run, hop, stage, limits.pause_after)
        raise


def _present(run: Run, hop: Hop, stage: Stage, absent: frozenset[str]) -> list[Target]:
    return [target for target in targets_of(run.plan, hop, stage) if getattr(target, "uid", "") not in absent]


def _chosen(targets: Sequence[Target], limits: Limits) -> list[Target]:
    """The targets that `only` does not leave for a later apply."""
    return [
        one for one in targets if not limits.only or one.name in limits.only or not isinstance(one, Worker | Managed)
    ]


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
    """StepError if workers could not be drained: they must be done before the next hop. Nodes that left the cluster are
    ignored.
    """
    gone = {node.name for pool in run.plan.pools for node in pool.nodes if node.uid in absent}
    skipped = map(TargetId.parse, run.history.skipped)
    left = [str(one) for one in skipped if one.hop == str(hop.to) and one.target not in gone]
    if left:
        told = "\n".join(f"  {subject}: {run.history.skipped[subject]}" for subject in left)
        workers = "1 worker was" if len(left) == 1 else f"{len(left)} workers were"
        work = "maintained" if hop.is_maintenance else f"upgraded to {hop.to}"
        raise StepError(
            f"{workers} skipped and not {work}:\n{told}",
            fix="make sure that the pods listed above can be evicted, then run apply again to retry these nodes",
        )


def _unfinished(run: Run, hop: Hop, absent: frozenset[str]) -> list[str]:
    """Names of the hop's targets that are not done. They must be done before the next hop starts."""
    left = (
        stage_target.target.name
        for stage_target in stage_targets(run.plan)
        if stage_target.hop is hop
        and not stage_target.stage.follows_hop
        and getattr(stage_target.target, "uid", "") not in absent
        and str(stage_target) not in run.history.targets_done
    )
    return list(dict.fromkeys(left))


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
        later = f"to upgrade them: {plan_again(run.plan, reached=run.plan.cluster.to, all_workers=True)}"
        run.note(f"not in the plan, so not upgraded: {some_of(joined)}; {later}")
    kept = [f"{node.name} ({node.kubelet}, {owned[node.name].owner})" for node in old if node.name in owned]
    if kept:
        run.note(f"warning: these Machines were not replaced, and still run an older kubelet: {some_of(kept)}")
