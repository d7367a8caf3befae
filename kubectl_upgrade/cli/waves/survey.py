"""Reads the state of every cluster of a wave."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.waves.counter import QUIET_SECONDS
from kubectl_upgrade.cli.waves.directory import Member, Wave
from kubectl_upgrade.engine.campaigns.cluster_state import ClusterState, cluster_state
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.text import some_of
from kubectl_upgrade.world.kubeconfig import files_read_once

_AT_ONCE = 32


def survey(wave: Wave, connection: Connection, campaign: str = "") -> dict[str, ClusterState]:
    """The state of each cluster, by context. Changes nothing. `campaign`: count only runs of this campaign as ours."""
    with files_read_once():
        return asyncio.run(_survey(wave, connection, campaign))


async def _survey(wave: Wave, connection: Connection, campaign: str) -> dict[str, ClusterState]:
    states: dict[str, ClusterState] = {}
    asking: dict[str, None] = {}
    members = iter(wave.members)

    async def ask_in_turn() -> None:
        for member in members:
            asking[member.context] = None
            states[member.context] = await _state(member, connection, campaign)
            del asking[member.context]
            await asyncio.sleep(0)  # a state may need no request, and the progress must still be printed

    work = asyncio.gather(*(ask_in_turn() for _ in range(_AT_ONCE)))
    while not (await asyncio.wait([work], timeout=QUIET_SECONDS))[0]:
        notify(f"reading clusters: {len(states)} of {len(wave.members)}; waiting for {some_of(list(asking), 3)}")
    await work
    return {member.context: states[member.context] for member in wave.members}


async def _state(member: Member, connection: Connection, campaign: str) -> ClusterState:
    try:
        plan = member.plan()
        world = replace(connection, context=member.context).world()
    except UpgradeError as error:
        return ClusterState(state="invalid", message=str(error))
    try:
        return await cluster_state(world, plan, campaign)
    finally:
        await world.close()
