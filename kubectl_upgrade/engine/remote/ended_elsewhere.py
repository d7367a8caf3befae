"""Recognizes that another client has ended a run of this machine, and closes this machine's record of it.

A missing lock is no evidence by itself, because anybody can delete a Lease. A run has only ended once every control
plane node has answered that it no longer has the run's fence.
"""

from collections.abc import Sequence
from contextlib import suppress
from enum import Enum, auto

from kubectl_upgrade.engine.remote.fences import read_run_records, worked_on
from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.history import History, JournalState
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.names import NAMESPACE, REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.world import KnownRun, Machine, World


class Remains(Enum):
    """What is left of a run in the cluster."""

    LOCK_OR_FENCE = auto()
    MARKS = auto()
    """only labels or cordons, which `abort` removes"""
    NOTHING = auto()


async def remains_of(world: World, run: str, held: lock.Holder | None) -> Remains:
    """Find out what is left of this run. `held` is the lock, as it was just read.

    Raises AccessError if a control plane node does not answer.
    """
    if held is not None and held.run in {run, ""}:
        return Remains.LOCK_OR_FENCE
    nodes = await retry_api(world.clock, lambda: read_nodes(world.cluster), PREFLIGHT_RETRY_SECONDS)
    machines = [Machine(node.name, node.internal_ip) for node in nodes if node.control_plane]
    fences = {record.run for record in (await read_run_records(world, machines)).values()}
    # a repair's fence may hide that of a run which it has suspended
    if not fences or any(fence == run or fence.endswith(REPAIR_RUN_SUFFIX) for fence in fences):
        return Remains.LOCK_OR_FENCE
    return Remains.MARKS if any(worked_on(node, run[:8]) for node in nodes) else Remains.NOTHING


async def close_record(history: History) -> None:
    """Record that the run has ended elsewhere, so that no command resumes it."""
    await history.record(journal_event.RunEnds("elsewhere"))
    await history.journal.finish()


async def close_ended_run(world: World, cluster_uid: str = "", *, unless_plan: str = "") -> str:
    """Close this machine's unfinished run of the cluster if nothing is left of it. Returns its ID, or an empty string.

    An error only means that there is no evidence. `unless_plan`: the digest of a plan whose run is left alone.
    Without `cluster_uid`, the journals of all clusters are read, which is too slow for each cluster of a fleet.
    """
    with suppress(UpgradeError):
        if known := await world.state.unfinished(cluster_uid):
            uid = (await world.cluster.get(NAMESPACE))["metadata"]["uid"]
            own = next((run for run in known if run.cluster_uid == uid), None)
            if own is None or (unless_plan and JournalState.of(own.entries).digest in {unless_plan, ""}):
                return ""
            if await remains_of(world, own.run, await lock.holder(world.cluster)) is Remains.NOTHING:
                return await _close_if_unchanged(world, own)
    return ""


async def close_ended_repair(world: World, key: str, machines: Sequence[Machine]) -> str:
    """Close this machine's unfinished repair if none of its nodes has its fence. Returns its ID, or an empty string.

    `key` names the cluster in the state directory, and `machines` are the repair's nodes.
    """
    with suppress(UpgradeError):
        own = next(iter(await world.state.unfinished(key)), None)
        if own and all(record.run != own.run for record in (await read_run_records(world, machines)).values()):
            return await _close_if_unchanged(world, own)
    return ""


async def _close_if_unchanged(world: World, known: KnownRun) -> str:
    """Close the run's record and return its ID, or return "" if its journal has changed since `known` was read.

    The evidence is gathered without locking the state directory, so an `apply` may have come in between. Raises
    LockedError if that is still running.
    """
    journal = await world.state.resume(known.cluster_uid)
    if journal is None:
        return ""
    try:
        if (journal.run, journal.nonce, len(await journal.entries())) != (known.run, known.nonce, len(known.entries)):
            return ""
        await close_record(await History.load(journal, world.clock))
        return known.run
    finally:
        await journal.close()
