"""Lets the first worker of a pool finish before the others start, so a fault of the whole pool damages one node."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from kubectl_upgrade.engine.gates.drain_gate import is_drained
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.planfile.plan import Hop
from kubectl_upgrade.planfile.targets import StageTarget
from kubectl_upgrade.steps.base import Worker


@dataclass(slots=True)
class _Pool:
    proven: bool
    """one of its workers has finished the hop"""
    first: asyncio.Lock = field(default_factory=asyncio.Lock)


@dataclass(slots=True)
class _Pools:
    by_hop_and_name: dict[tuple[str, str], _Pool] = field(default_factory=dict)


@asynccontextmanager
async def first_worker_alone(run: Run, stage_target: StageTarget, *, begun: bool) -> AsyncIterator[None]:
    """Wait until a worker of the pool has finished, or be the first one. If that fails, the next one is the first."""
    hop, stage, worker = stage_target
    if not isinstance(worker, Worker) or stage.is_harmless:
        yield
        return
    pools, key = run.state(_Pools).by_hop_and_name, (str(hop.to), worker.pool.name)
    if key not in pools:
        pools[key] = _Pool(proven=_has_finished_one(run, hop, worker))
    pool = pools[key]
    # the first worker's pods may be waiting for one that an earlier apply has drained
    if not pool.proven and not (pool.first.locked() and begun and await is_drained(run, hop, stage, worker)):
        async with pool.first:
            run.raise_if_stopped(str(stage_target))
            if not pool.proven:
                yield
                pool.proven = _is_done(run, str(stage_target))
                return
    yield


def _has_finished_one(run: Run, hop: Hop, worker: Worker) -> bool:
    stages = [stage.stage for stage in hop.stages if not stage.is_harmless]
    return any(_is_done(run, f"{hop.to}/{stage}/{node.name}") for node in worker.pool.nodes for stage in stages)


def _is_done(run: Run, subject: str) -> bool:
    return subject in run.history.targets_done and subject not in run.history.left
