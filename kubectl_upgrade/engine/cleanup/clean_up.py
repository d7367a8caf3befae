"""Remove what a run has set: cordons and labels, and at its end also fences, records, scripts and its lock."""

from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from kubectl_upgrade.advice.lost_nodes import abort_without
from kubectl_upgrade.engine.campaigns.campaign_records import record_result
from kubectl_upgrade.engine.handlers.hooks import has_hooks_to_undo, run_before_undo
from kubectl_upgrade.engine.health.leaving_workers import wait_while_not_ready
from kubectl_upgrade.engine.health.node_records import remove_records
from kubectl_upgrade.engine.remote.fences import is_fenced, require_identity, worked_on
from kubectl_upgrade.engine.resume.evidence import read_current_phase
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.engine.try_pod.scheduling import delete_test_pods
from kubectl_upgrade.facts.nodes import node_object, read_node, read_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import AccessError, ApiError, ConflictError, NotFoundError
from kubectl_upgrade.model.names import BASELINE_NAME, LOCK_COLLECTION, PROBE_NAME
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.draining.surge import cancel_restarts
from kubectl_upgrade.steps.hooks import AfterUncordon, BeforeUncordon, Hook
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.targets import NodeTarget, Target, Worker, machine
from kubectl_upgrade.workloads.excuses.uncounted import deleted_too_late

_LEFT = "{} has left the cluster; if it comes back: rm -r /var/lib/upgrade-cp there"
# as long as the health gate waits for a Node that is NotReady
_SHUTDOWN_SECONDS = 300


async def announce_ending(run: Run, how: str) -> None:
    """Record in the lock and the journal that the run is ending (`how`: `done` or `aborted`). From now on the nodes'
    records disappear, so nobody may resume the plan's steps.
    """
    cluster = run.world.cluster
    if await run.api(lambda: lock.holder(cluster)) is not None:
        await run.api(lambda: lock.note_ending(cluster, run.fence, how))
    await run.history.record(journal_event.RunEnding(how))


async def clean_up(run: Run, without: frozenset[str] = frozenset()) -> None:
    """Clean up the nodes, then release the lock. The lock goes last, so that no other run meets half-cleaned nodes.

    `without`: names of nodes to leave alone. The lock stays if a node does not answer (AccessError) or another machine
    answers for it (StepError). LockedError if this run has lost the lock.
    """
    # Files that stay on an unreachable node include the fence, which blocks later runs.
    end = f"kubectl upgrade-cp abort --run {run.short_id} PLAN"
    stays = f"; this run's files remain in /var/lib/upgrade-cp there. If it comes back: {end}"

    async def release(target: NodeTarget, *, may_wait: bool = True) -> None:
        host = machine(target)
        try:
            if not is_fenced(run, target):  # fenced by an earlier apply: its address may be another machine's now
                await retry_ssh(run.world.clock, lambda: require_identity(run.world, host, run.plan.cluster.ca_hash))
            await retry_ssh(run.world.clock, lambda: run.world.nodes.release(host, run.fence))
        except AccessError as error:
            if await _has_just_left(run, target):
                return
            if await may_end_without(run, target):
                run.note(f"{target.name} does not answer{stays}")
                return
            if may_wait and await _returns_or_leaves(run, target):
                if not await _has_just_left(run, target):
                    await release(target, may_wait=False)
                return
            raise AccessError(
                f"{target.name} cannot be cleaned up: {error.message}",
                fix=f"run apply again when it answers; {abort_without(target.name)}",
            ) from error

    await run_limited(release, [target for target in await remaining_nodes(run) if target.name not in without])
    for name in sorted(without):
        run.note(f"{name} was not contacted over ssh{stays}")
    await remove_records(run)
    await delete_test_pods(run.cluster, run.world.clock, run.note)
    if run.plan.availability:
        await _remove_lease(run, PROBE_NAME)
    await record_result(run)  # first: without the baseline, another client could not repeat the comparison
    await _remove_lease(run, BASELINE_NAME)
    await run.api(lambda: lock.release(run.world.cluster, run.fence))
    await run.history.record(journal_event.RunEnds(run.fence.run))
    await run.history.journal.finish()


async def _has_just_left(run: Run, target: NodeTarget) -> bool:
    """Whether an unreachable worker's Node was deleted during the cleanup. If so, add that to the run's result."""
    if not isinstance(target, Worker) or await run.api(lambda: read_node(run.world.cluster, target.name)) is not None:
        return False
    run.note(_LEFT.format(target.name))
    if health := run.history.health:
        excuses = [*health.excuses, deleted_too_late(target.name).as_stored()]
        await run.history.record(replace(health, excuses=excuses))
    return True


async def _returns_or_leaves(run: Run, target: NodeTarget) -> bool:
    """Wait for an unreachable worker that may be rebooting or shutting down. Returns whether it is back or deleted.

    A cloud controller only deletes a Node when its machine has shut down, which can take minutes.
    """
    # an abort has no final health comparison, and does not wait
    if not isinstance(target, Worker) or run.history.health is None:
        return False
    return await wait_while_not_ready(run, target.name, _SHUTDOWN_SECONDS)


async def _remove_lease(run: Run, name: str) -> None:
    """Delete a Lease of the run. Do it while the lock is held, so that it cannot be another run's."""
    cluster, path = run.world.cluster, f"{LOCK_COLLECTION}/{name}"
    try:
        there = await run.api(lambda: cluster.get(path))
        held = await run.api(lambda: lock.holder(cluster))
        owner = cluster if held is None else run.cluster
        await run.api(lambda: owner.delete(path, uid=there["metadata"]["uid"]))
    except NotFoundError, ConflictError:
        return
    except ApiError as error:
        if name != BASELINE_NAME:  # the lock owns that one, so it is garbage-collected
            run.note(f"Lease kube-system/{name} could not be deleted: {error.message}")


async def may_end_without(run: Run, target: NodeTarget) -> bool:
    """Whether the run may end although this node is unreachable: it is a worker whose turn has never come."""
    if not isinstance(target, Worker) or target.name in run.history.nodes_done(run.plan):
        return False
    return await read_current_phase(run, target) <= Phase.PREPARED


async def remaining_nodes(run: Run) -> tuple[NodeTarget, ...]:
    """The nodes of this run that are still in the cluster."""
    nodes = await run.api(lambda: read_nodes(run.world.cluster))
    uids = {node.uid for node in nodes}
    for target in _touched(run):
        if target.uid not in uids:
            run.note(_LEFT.format(target.name))
    return tuple(target for target in _touched(run) if target.uid in uids)


def _touched(run: Run) -> tuple[NodeTarget, ...]:
    """All control planes, and the workers that this run has started or prepared."""
    visited = run.history.nodes_visited() | {node.name for node in run.plan.control_planes}
    return tuple(target for target in node_targets(run.plan) if target.name in visited)


async def remove_marks(run: Run, target: NodeTarget) -> None:
    """Undo the run's cordon and label on a node, with the hooks that belong to that, and report it."""
    drain = step_context(run, target, StepId("abort", "abort", target.name, DrainNode.NAME))
    await run.api(partial(cancel_restarts, drain))
    steps: tuple[tuple[type[Hook], Step], ...] = ((BeforeUncordon, UncordonNode()), (AfterUncordon, UnmarkNode()))
    with_hooks = None
    for hook, step in steps:
        context = step_context(run, target, StepId("abort", "abort", target.name, step.NAME))
        try:
            if await run.api(partial(step.done, context)):
                continue
            if with_hooks is None:
                with_hooks = await has_hooks_to_undo(run, target)
            if with_hooks:
                await run_before_undo(run, target, hook)
            await run.api(partial(step.run, context))
        except NotFoundError:
            return
        run.note(f"{target.name}: {step.TITLE}: done")


async def remove_marks_of_absent(run: Run, absent: frozenset[str]) -> None:
    """Remove the run's cordon and label from the skipped workers, given by uid, that are still in the cluster."""
    if absent:
        nodes = await run.api(lambda: read_nodes(run.world.cluster))
        await _remove_marks_of(run, (t for t in node_targets(run.plan) if t.uid in absent), nodes)


async def remove_marks_of_skipped(run: Run, target: Target) -> None:
    """Remove the run's cordon and label from a worker that was skipped after the run had started it."""
    if not isinstance(target, Worker):
        return
    path = f"/api/v1/nodes/{target.name}"
    try:
        node = node_object(await run.api(lambda: run.world.cluster.get(path)))
    except NotFoundError:
        return
    await _remove_marks_of(run, (target,), (node,))


async def _remove_marks_of(run: Run, targets: Iterable[NodeTarget], nodes: Iterable[NodeObject]) -> None:
    """Call `remove_marks` for the targets whose Node this run has marked.

    They match by uid, as a name can be reused.
    """
    ours = {node.uid for node in nodes if worked_on(node, run.short_id)}
    for target in targets:
        if target.uid in ours:
            await remove_marks(run, target)
