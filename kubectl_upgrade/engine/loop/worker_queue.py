"""Give the workers of a stage their turns in order, and let the next ones prepare while others are upgraded."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial


@dataclass(frozen=True, slots=True)
class Turn:
    """A worker's place in the queue."""

    come: asyncio.Event
    """set when the worker's turn has come, so that its upgrade may start"""
    let_next_prepare: Callable[[], None]


class WorkerQueue:
    """Lets `at_once` workers upgrade at a time, in the order of `names`. The same number may prepare meanwhile.

    Until `widen` is called, only `at_first` workers upgrade at a time.
    """

    def __init__(self, names: Sequence[str], at_once: int, at_first: int) -> None:
        self._preparing = _Slots(names, at_once)
        self._upgrading = _Slots(names, min(at_first, at_once))
        self._withheld = max(at_once - at_first, 0)

    def widen(self) -> None:
        """Let `at_once` workers upgrade at a time from now on."""
        for _ in range(self._withheld):
            self._upgrading.give_next()
        self._withheld = 0

    @asynccontextmanager
    async def enter(self, name: str) -> AsyncIterator[Turn]:
        """Wait until this worker may prepare. Its turn ends with the block."""
        try:
            await self._preparing.given[name].wait()
            yield Turn(self._upgrading.given[name], partial(self._preparing.leave, name))
        finally:
            self._preparing.leave(name)
            self._upgrading.leave(name)


class _Slots:
    """A semaphore that keeps the order of `names`, in whatever order their tasks arrive."""

    def __init__(self, names: Sequence[str], count: int) -> None:
        self.given = {name: asyncio.Event() for name in names}
        self._waiting = deque(names)
        for _ in names[:count]:
            self.give_next()

    def leave(self, name: str) -> None:
        """Pass this worker's slot on, or end its wait for one. A second call does nothing."""
        given = self.given.pop(name, None)
        if given is not None and given.is_set():
            self.give_next()

    def give_next(self) -> None:
        """Give a slot to the next worker that waits for one."""
        while self._waiting:
            given = self.given.get(self._waiting.popleft())
            if given is not None:
                given.set()
                return
