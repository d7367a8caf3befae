"""Shares one expensive list between many callers, to reduce the load on the API server of a large cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

from kubectl_upgrade.world import Clock

T = TypeVar("T")
# callers within this time share one list
_SHARE_SECONDS = 1.0
# list for at most a quarter of the time: the API server has other clients
_PAUSE_FACTOR = 4


class SharedList(Generic[T]):
    """Shares the result of `read` between callers. The list is never older than the call."""

    def __init__(self, clock: Clock, read: Callable[[], Awaitable[T]]) -> None:
        self._clock, self._read = clock, read
        self._one_at_a_time = asyncio.Lock()
        self._open_list: asyncio.Future[tuple[T] | None] | None = None
        self._not_before = float("-inf")

    async def fresh(self) -> T:
        """A list that was requested after this call. If that fails, every caller that shares it gets the error."""
        while True:
            shared = self._open_list
            if shared is None:
                return await self._list_for_all()
            found = await asyncio.shield(shared)
            if found is not None:
                return found[0]

    async def _list_for_all(self) -> T:
        """List for all callers that join before the request starts. If cancelled, another caller takes
        over.
        """
        shared_list = self._open_list = asyncio.get_running_loop().create_future()
        try:
            async with self._one_at_a_time:
                found = await self._list(shared_list)
        except asyncio.CancelledError:
            shared_list.set_result(None)
            raise
        except BaseException as error:
            shared_list.set_exception(error)
            shared_list.exception()  # mark it as read: asyncio warns about errors that nobody has read
            raise
        finally:
            self._close(shared_list)
        shared_list.set_result((found,))
        return found

    async def _list(self, shared_list: asyncio.Future[tuple[T] | None]) -> T:
        clock = self._clock
        await asyncio.sleep(0)  # let callers of the same moment join
        wait = self._not_before - clock.monotonic()
        if wait > 0:
            await clock.sleep(wait)
        self._close(shared_list)
        began = clock.monotonic()
        try:
            return await self._read()
        finally:
            took = clock.monotonic() - began
            self._not_before = began + max(_SHARE_SECONDS, _PAUSE_FACTOR * took)

    def _close(self, shared_list: asyncio.Future[tuple[T] | None]) -> None:
        """The request starts: later callers have to wait for the next list."""
        if self._open_list is shared_list:
            self._open_list = None
