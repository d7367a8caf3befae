"""Closes this machine's record of a run that another client has finished or aborted, and says so."""

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.names import NAMESPACE

if TYPE_CHECKING:
    from kubectl_upgrade.world import World

# a command that works without the API, such as `status`, must not wait long only to close a record
_API_SECONDS = 3


async def close_ended_run(world: World, cluster_uid: str = "") -> None:
    """Close the local record of an unfinished run if the cluster shows that it has ended.

    Without such a record, this sends no request. It ignores errors, so that it never fails a command.
    """
    with suppress(TimeoutError, UpgradeError):
        if await world.state.unfinished(cluster_uid):
            await asyncio.wait_for(world.cluster.get(NAMESPACE), _API_SECONDS)
            from kubectl_upgrade.engine.remote import ended_elsewhere

            notify_closed(await ended_elsewhere.close_ended_run(world, cluster_uid))


def notify_closed(run: str) -> None:
    """Say that the record of this run was closed, unless its ID is empty."""
    if run:
        notify(f"run {run[:8]} has already ended, so this machine's record of it is now closed")
