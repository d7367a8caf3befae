"""Verifies the upgraded workers before more start: they exist, are Ready, and pass the health gate."""

import asyncio
from collections.abc import Collection
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.health.health_gate import require_health_before, require_healthy_nodes
from kubectl_upgrade.engine.health.leaving_workers import wait_while_leaving, watch_nodes
from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.awaited import Awaited
from kubectl_upgrade.model.errors import StepError, awaiting
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.targets import Managed, Worker
from kubectl_upgrade.text.formatting import several, some_of

_SETTLE_SECONDS = 300
_POLL_SECONDS = 5.0
# the approximate maximum number of checks per pool; each one lists all pods of the cluster
_CHECKS_PER_POOL = 10


@dataclass(slots=True)
class _Batches:
    """What the checks between batches of workers remember during one apply."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    done_at_last_check: dict[str, int] = field(default_factory=dict)
    """`hop/stage` → how many workers of the hop were done at its last check"""


async def require_healthy_workers(run: Run, hop: Hop, stage: Stage, worker: Worker) -> None:
    """Before the next batch, wait until the upgraded workers and all workloads are healthy.

    Raises StepError if they remain unhealthy, and no more workers start. A batch is the number of workers that the
    stage upgrades at once, or more in a large pool. Within such a batch, only the upgraded nodes are compared.
    """
    size = len(worker.pool.nodes)
    at_once = stage.most_unavailable(size)
    batch = max(at_once, size // _CHECKS_PER_POOL)
    subject = str(hop.id_of(stage))
    batches = run.state(_Batches)
    async with batches.lock:
        run.raise_if_stopped()
        done = sum(run.history.done_in[str(hop.id_of(worker_stage))] for worker_stage in _worker_stages(hop))
        before = batches.done_at_last_check.get(subject)
        # the whole cluster is compared once per batch; in between, only the nodes, after each `at_once` workers
        is_due = before is None or done >= before + batch
        if not is_due and done < (before or 0) + at_once:
            return

        not_ready: list[str] = []

        async def problem() -> str | None:
            return None if run.stop.reason else await _problem(run, hop, stage, not_ready)

        what = f"{several(done, 'upgraded worker')} to be healthy before starting {worker.name}"
        wait = partial(until, run.world.clock, what, condition=problem, every_seconds=_POLL_SECONDS, at_first=1)
        try:
            if done and is_due:
                with awaiting(lambda: Awaited(nodes=not_ready)):
                    await wait_while_leaving(run, wait, _SETTLE_SECONDS, lambda: not_ready)
            await (require_health_before(run, worker) if is_due else require_healthy_nodes(run))
        except StepError:
            run.stop.ask("stopped because upgraded workers or workloads are not healthy")
            raise
        run.raise_if_stopped()
        if is_due:
            batches.done_at_last_check[subject] = done


async def _problem(run: Run, hop: Hop, stage: Stage, not_ready: list[str]) -> str | None:
    """Describe a problem with the upgraded workers, or return None.

    Overwrites the caller's list `not_ready` with those that are not Ready. They count against maxFailures.
    """
    done = _upgraded(run, hop)
    nodes = {node.uid: node for node in await read_nodes(run.world.cluster)}
    watch_nodes(run, nodes.values())
    not_ready[:] = [worker.name for uid, worker in done.items() if uid in nodes and not nodes[uid].ready]
    if not_ready and len(not_ready) + len(run.failed) > stage.max_failures:
        return f"not Ready after the upgrade: {some_of(not_ready)}"
    old = [
        w.name
        for uid, w in done.items()
        if uid in nodes and nodes[uid].ready and not hop.is_reached(nodes[uid].kubelet)
    ]
    if old:
        return f"the kubelet is older than {hop.to} again on {some_of(old)}"
    return None


def _upgraded(run: Run, hop: Hop) -> dict[str, Worker]:
    """The hop's finished workers, by uid."""
    return {
        target.uid: target
        for stage in _worker_stages(hop)
        for target in targets_of(run.plan, hop, stage)
        if isinstance(target, Worker) and str(StageTarget(hop, stage, target)) in run.history.targets_done
    }


def _worker_stages(hop: Hop) -> list[Stage]:
    """The hop's stages that upgrade workers."""
    return [stage for stage in hop.stages if stage.works_on_pool]


async def require_canary(run: Run, hop: Hop, stage: Stage) -> bool:
    """Verify that a canary stage has left an upgraded worker to observe, and return whether to soak and pause.

    Returns False if its workers are gone and no other nodes would start without a pause. If some would, raises
    StepError: a canary that was deleted, replaced or upgraded further proves nothing.
    """
    canaries = [target for target in targets_of(run.plan, hop, stage) if isinstance(target, Worker)]
    if not canaries or not stage.works_on_pool:
        return True
    nodes = await run.api(lambda: read_nodes(run.world.cluster))
    existing = {node.uid for node in nodes if hop.is_maintenance or node.kubelet == hop.to}
    if any(canary.uid in existing for canary in canaries):
        return True
    if not _others_follow(run, hop, stage, {node.uid for node in nodes}):
        return False
    raise StepError(
        f"no node of {hop.id_of(stage)} ({some_of([c.name for c in canaries])}) is in the cluster at {hop.to}, "
        "so there is nothing to check before the other nodes are upgraded",
        fix="end this run with `kubectl upgrade-cp abort`, then create a new plan, which chooses a canary from the "
        "existing nodes",
        resumable=False,
    )


def _others_follow(run: Run, hop: Hop, stage: Stage, existing: Collection[str]) -> bool:
    """Whether the next stage that still has nodes starts without its own pause. `existing` has the Nodes' uids."""
    for later in hop.stages[hop.stages.index(stage) + 1 :]:
        targets = targets_of(run.plan, hop, later)
        if any(
            isinstance(target, Managed) or (isinstance(target, Worker) and target.uid in existing) for target in targets
        ):
            return later.after is None
    return False
