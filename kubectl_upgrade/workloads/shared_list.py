"""Shares one expensive list between many callers, to reduce the load on the API server of a large cluster."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Collection

from kubectl_upgrade.world import Clock

# callers within this time share one list
_SHARE_SECONDS = 1.0
# list for at most a quarter of the time: the API server has other clients
_PAUSE_FACTOR = 4
# a list that is this quick has spent its time in the network
_QUICK_SECONDS = 0.1
# a list also seems slow if the client was suspended meanwhile
_LONGEST_PAUSE = 60


class SharedList[T]:
    """Shares the result of `read` between callers. The list is never older than the call."""

    def __init__(self, clock: Clock, read: Callable[[], Awaitable[T]], every_seconds: float = _SHARE_SECONDS) -> None:
        """`every_seconds`: the shortest time between the starts of two lists. Slow lists are further apart."""
        self._clock, self._read, self._every_seconds = clock, read, every_seconds
        self._one_at_a_time = asyncio.Lock()
        # The next list, which callers may still join. Its result is wrapped in a tuple, because the result None means
        # that the caller who was to send it has been cancelled.
        self._open_list: asyncio.Future[tuple[T] | None] | None = None
        self._not_before = float("-inf")

    async def fresh(self) -> T:
        """A list that was requested after this call. If that fails, every caller that shares it gets the error."""
        while True:
            shared = self._open_list
            if shared is None:
                return await self._list_for_all()
            outcome = await asyncio.shield(shared)
            if outcome is not None:
                return outcome[0]

    async def _list_for_all(self) -> T:
        """List for all callers that join before the request starts. If this is cancelled, one of them takes over."""
        shared_list = self._open_list = asyncio.get_running_loop().create_future()
        try:
            async with self._one_at_a_time:
                listed = await self._list(shared_list)
        except asyncio.CancelledError:
            shared_list.set_result(None)
            raise
        except BaseException as error:
            shared_list.set_exception(error)
            shared_list.exception()  # mark it as read: asyncio warns about errors that nobody has read
            raise
        finally:
            self._close(shared_list)
        shared_list.set_result((listed,))
        return listed

    async def _list(self, shared_list: asyncio.Future[tuple[T] | None]) -> T:
        """Wait until the pause after the previous list is over, send the request, and compute the next pause."""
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
            paced = min(_PAUSE_FACTOR * took, took + _LONGEST_PAUSE) if took > _QUICK_SECONDS else 0
            self._not_before = began + max(self._every_seconds, paced)

    def _close(self, shared_list: asyncio.Future[tuple[T] | None]) -> None:
        """Stop callers from joining this list, because its request starts. They have to wait for the next one."""
        if self._open_list is shared_list:
            self._open_list = None


class SharedSelection[K, T]:
    """A SharedList of only what its current callers ask for."""

    def __init__(
        self, clock: Clock, read: Callable[[Collection[K]], Awaitable[T]], every_seconds: float = _SHARE_SECONDS
    ) -> None:
        self._wanted: Counter[K] = Counter()
        self._list = SharedList(clock, lambda: read(list(self._wanted)), every_seconds)

    async def fresh(self, keys: Collection[K]) -> T:
        """A list that was requested after this call, and covers at least these keys."""
        self._wanted.update(iter(keys))
        try:
            return await self._list.fresh()
        finally:
            self._wanted -= Counter(iter(keys))
