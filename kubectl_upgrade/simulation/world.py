"""The World of a simulated cluster. Start here: `simulated_world(sample())`."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime, timedelta

from kubectl_upgrade.simulation.client.api import SimulatedApi
from kubectl_upgrade.simulation.client.hooks import SimulatedHooks
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.client.ssh import SimulatedNodes
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Point
from kubectl_upgrade.simulation.state import Folder, MemoryState
from kubectl_upgrade.world import World


def simulated_world(
    cluster: ModelCluster, folder: Folder | None = None, hooks: Mapping[str, str] | None = None
) -> World:
    """Return the World of a new process of the tool.

    Another World for the same cluster and state directory continues where the first was killed. `folder` is the state
    directory, by default the cluster's own. For `hooks`, see SimulatedHooks. It must run on a `VirtualLoop` (loop.run).
    """
    client = Client(cluster)
    return World(
        nodes=SimulatedNodes(client),
        cluster=SimulatedApi(client),
        clock=VirtualClock(client),
        state=MemoryState(client, folder or cluster.folder),
        hooks=SimulatedHooks(client, hooks),
    )


class VirtualClock:
    """The virtual time of the loop."""

    def __init__(self, client: Client) -> None:
        self._client, self._last_read = client, 0.0

    def monotonic(self) -> float:
        with suppress(RuntimeError):  # the time stands still after a command's loop has ended
            self._last_read = asyncio.get_running_loop().time()
        return self._last_read

    def now(self) -> datetime:
        return self._client.cluster.epoch + timedelta(seconds=self.monotonic())

    async def sleep(self, seconds: float) -> None:
        # a rounding error must not stop the virtual time in a loop that sleeps for what is left until a deadline
        async with self._client.call(Point(call="clock.sleep"), max(seconds, 1e-6) if seconds > 0 else 0):
            pass
