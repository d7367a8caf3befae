"""Runs one plan of a directory in its cluster's child process, and returns the cluster's state for the parent."""

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack, suppress
from dataclasses import replace

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal.output import notify, print_error
from kubectl_upgrade.cli.terminal.suggested import complete_commands
from kubectl_upgrade.cli.waves.directory import Member
from kubectl_upgrade.engine.campaigns.campaign import ClusterState, State, read_campaign_state
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.model.errors import (
    AccessError,
    AlreadyDoneError,
    LockedError,
    OutageError,
    PlanError,
    PreflightError,
    StoppedError,
    UpgradeError,
    WindowClosedError,
)
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.world import World

# Runs one plan, as the command does for a single file. For `apply`, it returns a sentence about the health of the
# workloads; for `prepare`, None.
type Work = Callable[[World, Plan], str | None]

# the state after each kind of error, if the run has not changed any node
_UNCHANGED: dict[type[UpgradeError], State] = {
    PreflightError: "blocked",
    AccessError: "unreachable",
    PlanError: "stale",
}


def run_cluster(connection: Connection, work: Work, success: State, member: Member) -> ClusterState:
    """Run one plan, print any error, and return the cluster's state. `success` is the state if the plan finishes."""
    try:
        plan = member.plan()
        world = replace(connection, context=member.context).world()
    except UpgradeError as error:
        print_error(error)
        return ClusterState(state="invalid", message=error.message)
    try:
        return ClusterState(state=success, health=work(world, plan) or "")
    except AlreadyDoneError as error:
        notify(error.message)
    except UpgradeError as error:
        print_error(error)
        state = _state_after(error, world, plan)
        return replace(state, message=complete_commands(state.message))
    return ClusterState(state=success)


def unless_in_campaign(work: Work, world: World, plan: Plan) -> str | None:
    """Run the plan without a campaign, but raise LockedError if it belongs to one.

    The parent skips such clusters, but this one may have been unreachable then, or have joined a campaign since.
    """
    asyncio.run(_require_no_campaign(world, plan))
    return work(world, plan)


async def _require_no_campaign(world: World, plan: Plan) -> None:
    async with AsyncExitStack() as on_error:
        on_error.push_async_callback(world.close)
        if name := (await read_campaign_state(world, plan)).campaign:
            raise LockedError(f"this plan belongs to campaign {name}; nothing was changed", fix="add --campaign NAME")
        on_error.pop_all()


def _state_after(error: UpgradeError, world: World, plan: Plan) -> ClusterState:
    """Return the state of a cluster whose run has ended with this error.

    This reads only the local journal: the parent must learn of a failure at once, also if the API server is down.
    """
    if isinstance(error, LockedError):
        return ClusterState(state="locked", message=error.message)
    cluster = ClusterState(state="failed", message=error.message, approval=error.approval, health=error.downtime)
    if isinstance(error, OutageError):
        return replace(cluster, state="outage", changed=True)
    with suppress(UpgradeError):
        cluster = asyncio.run(_with_journal(cluster, world, plan))
    if isinstance(error, WindowClosedError):
        return replace(cluster, state="waiting", opens=error.opens, message="")
    if isinstance(error, StoppedError):
        return replace(
            cluster, state="paused" if error.approval else "stopped", next_pause_after=error.next_pause_after
        )
    if cluster.changed or cluster.approval:
        return cluster
    return replace(
        cluster, state=next((state for kind, state in _UNCHANGED.items() if isinstance(error, kind)), "failed")
    )


async def _with_journal(cluster: ClusterState, world: World, plan: Plan) -> ClusterState:
    """Add the ID of the unfinished run, its stage, and whether it has changed a node, from the local journal."""
    journal = await world.state.resume(plan.cluster.uid)
    if journal is None:
        return cluster
    try:
        history = await History.load(journal, world.clock)
    finally:
        await journal.close()
    return replace(cluster, run=journal.run, at=history.stage_reached, changed=bool(history.changed_nodes(plan)))
