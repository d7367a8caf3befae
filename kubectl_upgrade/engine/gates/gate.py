"""Runs the *gate*: the conditions that must hold before the run changes a node. A plan cannot omit it.

A node's `Phase` says how far an earlier apply has taken it: UNTOUCHED, PREPARED, ADMITTED (it has passed its gate),
DISRUPTED (it is cordoned, or something was restarted) or DONE. A half-done node is exempt from some conditions.
"""

from kubectl_upgrade.engine.gates.capacity import node_of, require_nobody_else, wait_for_capacity
from kubectl_upgrade.engine.gates.control_plane_gate import control_plane_may_stop
from kubectl_upgrade.engine.gates.drain_gate import is_drained, require_drain_limit
from kubectl_upgrade.engine.gates.shared_etcd_checks import has_just_settled
from kubectl_upgrade.engine.gates.upgraded_workers import require_healthy_workers
from kubectl_upgrade.engine.gates.windows import require_worker_window
from kubectl_upgrade.engine.health.health_gate import note_target_starts, require_health_before
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.targets import Managed, Worker


async def pass_gate(run: Run, stage_target: StageTarget, phase: Phase) -> None:
    """Wait until the target may be changed, or raise an error with the reason. Non-disruptive stages have no gate."""
    hop, stage, target = stage_target
    if not stage.is_non_disruptive:
        if isinstance(target, ControlPlane):
            await _control_plane_may_begin(run, target, phase)
        elif isinstance(target, Worker):
            await _worker_may_begin(run, hop, stage, target, phase)
        elif isinstance(target, Managed) and phase < Phase.ADMITTED:
            await require_health_before(run, target)
    note_target_starts(run)


async def _control_plane_may_begin(run: Run, target: ControlPlane, phase: Phase) -> None:
    is_half_done = phase >= Phase.ADMITTED and await _has_run_label(run, target)
    # A half-done control plane has to be finished before its pods can recover, so their health is not required.
    if not is_half_done:
        await require_health_before(run, target)
    await control_plane_may_stop(
        run.world,
        run.plan,
        target.name,
        short_run_id=run.short_id,
        disrupted=phase is Phase.DISRUPTED,
        just_verified=has_just_settled(run),
    )


async def _has_run_label(run: Run, target: ControlPlane) -> bool:
    node = await run.api(lambda: read_node(run.world.cluster, target.name))
    return node is not None and node.labels.get(RUN_LABEL) == run.short_id


async def _worker_may_begin(run: Run, hop: Hop, stage: Stage, worker: Worker, phase: Phase) -> None:
    """Wait until the worker may start. Raises StoppedError or StepError if it may not.

    A worker that is already drained is finished even outside the window, because it cannot run pods until then.
    """
    disrupted = phase is Phase.DISRUPTED
    is_already_drained = disrupted and await is_drained(run, hop, stage, worker)
    if not is_already_drained:
        require_worker_window(run, hop, stage)
        require_drain_limit(run, hop, stage)
        await require_healthy_workers(run, hop, stage, worker)
    await wait_for_capacity(run, worker, stage, disrupted=disrupted)
    if not is_already_drained:
        # the wait for capacity may have taken a long time
        require_worker_window(run, hop, stage)


async def may_prepare_ahead(run: Run, stage_target: StageTarget, phase: Phase) -> bool:
    """Whether a node may prepare before its turn. If its gate is likely to reject it, it is left unchanged."""
    hop, stage, worker = stage_target
    if not stage.prepare_ahead or phase > Phase.PREPARED:
        return False
    if not isinstance(worker, Worker):
        return True  # it is a control plane, and the gate of the first one has just checked all of them
    try:
        nodes = await run.node_list.fresh()
        require_worker_window(run, hop, stage, turns=2)  # the worker before it has to finish first
        require_drain_limit(run, hop, stage)
        require_nobody_else(run, worker, nodes)
    except UpgradeError:
        return False
    node = node_of(worker, nodes)
    return node is not None and node.ready
