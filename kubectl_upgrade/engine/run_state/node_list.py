"""Shares one list of all Nodes between many callers, to reduce the load on the API server of a large cluster."""

from __future__ import annotations

import asyncio

from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.world import World

# callers within this time share one list
_SHARE_SECONDS = 1.0
# list for at most a quarter of the time: the API server has other clients
_PAUSE_FACTOR = 4


class SharedNodeList:
    """Shares one Node list between callers. The list is never older than the call."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._one_at_a_time = asyncio.Lock()
        self._open_list: asyncio.Future[tuple[NodeObject, ...] | None] | None = None
        self._not_before = float("-inf")

    async def fresh(self) -> tuple[NodeObject, ...]:
        """All Nodes, listed after this call. If read_nodes fails, every caller that shares the list gets its error."""
        while True:
            shared = self._open_list
            if shared is None:
                return await self._list_for_all()
            found = await asyncio.shield(shared)
            if found is not None:
                return found

    async def _list_for_all(self) -> tuple[NodeObject, ...]:
        """List the Nodes for all callers that join before the request starts. If cancelled, another caller takes
        over.
        """
        shared_list = self._open_list = asyncio.get_running_loop().create_future()
        try:
            async with self._one_at_a_time:
                found = await self._list_nodes(shared_list)
        except asyncio.CancelledError:
            shared_list.set_result(None)
            raise
        except BaseException as error:
            shared_list.set_exception(error)
            shared_list.exception()  # mark it as read: asyncio warns about errors that nobody has read
            raise
        finally:
            self._close(shared_list)
        shared_list.set_result(found)
        return found

    async def _list_nodes(self, shared_list: asyncio.Future[tuple[NodeObject, ...] | None]) -> tuple[NodeObject, ...]:
        clock = self._world.clock
        await asyncio.sleep(0)  # let callers of the same moment join
        wait = self._not_before - clock.monotonic()
        if wait > 0:
            await clock.sleep(wait)
        self._close(shared_list)
        began = clock.monotonic()
        try:
            return await read_nodes(self._world.cluster)
        finally:
            took = clock.monotonic() - began
            self._not_before = began + max(_SHARE_SECONDS, _PAUSE_FACTOR * took)

    def _close(self, shared_list: asyncio.Future[tuple[NodeObject, ...] | None]) -> None:
        """The request starts: later callers have to wait for the next list."""
        if self._open_list is shared_list:
            self._open_list = None
