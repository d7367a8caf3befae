"""Keeps the number of unavailable workers of a pool within maxUnavailable."""

from bisect import bisect_left
from collections.abc import Sequence
from functools import partial
from operator import attrgetter

from kubectl_upgrade.advice.lost_nodes import DELETE_NODE
from kubectl_upgrade.checks.earlier_runs.other_upgrades import mark_of_others
from kubectl_upgrade.engine.health.leaving_workers import wait_while_leaving, watch_nodes
from kubectl_upgrade.engine.health.node_records import NodeRecords
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import StepError, awaiting
from kubectl_upgrade.planfile.plan import Stage
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.world.polling import Polls

_CAPACITY_SECONDS = 300
_CAPACITY_POLL_SECONDS = 2.0


async def wait_for_capacity(run: Run, worker: Worker, stage: Stage, *, disrupted: bool) -> None:
    """Wait until the pool's maxUnavailable allows another node to go down, then add this one to `run.working_on`.

    A node counts as unavailable if it is not Ready for any reason, or if this run could not finish it.
    Raises StepError if such nodes use up the limit for too long, or if someone else is upgrading this node.

    A `disrupted` worker that is still unavailable may continue regardless of other nodes that this run left cordoned,
    because finishing it may make it available again. If it was uncordoned in the meantime, it counts as a new one.
    """
    world, working_on = run.world, run.working_on
    max_unavailable = stage.most_unavailable(len(worker.pool.nodes))
    polls = Polls(world.clock, _CAPACITY_POLL_SECONDS)
    async for _ in polls:
        run.raise_if_stopped(f"{worker.name} was not started")
        nodes = await run.api(run.node_list.fresh)
        require_nobody_else(run, worker, nodes)
        down = _down(run, worker, nodes, disrupted=disrupted)
        if len(down) >= max_unavailable:
            run.notify_once(
                f"not starting more workers of pool {worker.pool.name}: "
                f"{_missing_capacity(down, worker, max_unavailable)}"
            )

            async def missing_capacity() -> str | None:
                nonlocal down
                run.raise_if_stopped(f"{worker.name} was not started")
                nodes = await run.api(run.node_list.fresh)
                down = _down(run, worker, nodes, disrupted=disrupted)
                return _missing_capacity(down, worker, max_unavailable)

            what = f"enough available nodes in pool {worker.pool.name}"
            with awaiting(lambda: Awaited(nodes=down)):  # noqa: B023 - it is called before the next iteration
                wait = partial(until, world.clock, what, condition=missing_capacity)
                await wait_while_leaving(run, wait, _CAPACITY_SECONDS, lambda: down)  # noqa: B023 - as above
            polls.again_soon()
        elif len(down) + len(working_on) < max_unavailable:
            working_on.add(worker.name)
            return


def _missing_capacity(down: Sequence[str], worker: Worker, max_unavailable: int) -> str | None:
    """Say that the nodes that are `down` use up maxUnavailable, or return None if they do not."""
    if len(down) < max_unavailable:
        return None
    return (
        f"{len(down)} of its {len(worker.pool.nodes)} nodes {'is' if len(down) == 1 else 'are'} not Ready or left "
        f"unfinished by this run ({', '.join(down[:5])}), and maxUnavailable is {max_unavailable}: repair them, or "
        f"abort the run and plan again with --exclude NODE; {DELETE_NODE}"
    )


def require_nobody_else(run: Run, worker: Worker, nodes: Sequence[NodeObject]) -> None:
    """Raise StepError if someone else is upgrading the worker, or has upgraded it beyond the target version."""
    node = node_of(worker, nodes)
    if node is None:
        return
    if node.kubelet > run.plan.highest:
        raise StepError(
            f"{worker.name} is at {node.kubelet}, which is newer than the target version",
            fix="create a new plan",
            resumable=False,
        )
    if run.plan.waives("no-upgrade-in-process"):
        return
    if marked := mark_of_others(node, run.short_id):
        raise StepError(
            f"{node.name} {marked}",
            fix="wait for that upgrade to finish, or remove its leftover labels, then run apply again",
        )


def node_of(worker: Worker, nodes: Sequence[NodeObject]) -> NodeObject | None:
    """The worker's Node, unless it was deleted or replaced. `nodes` is sorted by name, as `read_nodes` returns it."""
    index = bisect_left(nodes, worker.name, key=attrgetter("name"))
    return next((node for node in nodes[index : index + 1] if node.uid == worker.uid), None)


def _down(run: Run, worker: Worker, nodes: Sequence[NodeObject], *, disrupted: bool) -> list[str]:
    """Return the names of the pool's nodes that count as unavailable, except those that this run is working on.

    If the `worker` that wants to start is `disrupted` and still down, only other nodes that are not Ready count.
    """
    watch_nodes(run, (node for node in nodes if node.cordoned or not node.ready))
    disrupted = disrupted and is_down(run, worker, nodes)
    excused = run.working_on | ({worker.name} if disrupted else set())
    unrecovered = run.state(NodeRecords).recovering
    down = (
        node
        for node in nodes
        if not node.ready or (not disrupted and (node.is_cordoned_by(run.short_id) or node.name in unrecovered))
    )
    pool = worker.pool.name
    return [node.name for node in down if run.pool_of.get(node.uid) == pool and node.name not in excused]


def is_down(run: Run, worker: Worker, nodes: Sequence[NodeObject]) -> bool:
    """Is the worker not Ready, or cordoned by this run?"""
    node = node_of(worker, nodes)
    return node is not None and (not node.ready or node.is_cordoned_by(run.short_id))
