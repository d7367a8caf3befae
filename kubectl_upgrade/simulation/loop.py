"""An asyncio loop with virtual time. The same seed always gives the same order of events."""

import asyncio
import selectors
from collections import deque
from collections.abc import Coroutine
from random import Random
from typing import Any, NoReturn

# Seconds. A real sleep takes up to 1 ms longer than asked for: thousands of tiny ones would double a paced run's time.
_SHORTEST_SLEEP = 0.02


class DeadlockError(RuntimeError):
    """Nothing can run and no timer is set: the run would wait forever."""


def run[T](main: Coroutine[Any, Any, T], *, seed: int = 0, pace: float = 0) -> T:
    """Run a coroutine to its end on a fresh loop.

    `pace` is the number of virtual seconds per real second; 0 runs as fast as possible.
    DeadlockError when the coroutine waits for something that cannot happen.
    """
    with asyncio.Runner(loop_factory=lambda: VirtualLoop(seed=seed, pace=pace)) as runner:
        return runner.run(main)


class VirtualLoop(asyncio.SelectorEventLoop):
    """Time does not advance while any task can run, and then jumps to the next timer.

    Tasks that are ready at the same time run in an order drawn from the seed. There are no threads and no sockets.
    """

    _ready: deque[asyncio.Handle]

    def __init__(self, *, seed: int = 0, pace: float = 0) -> None:
        self._virtual = _VirtualSelector(self, pace)
        self._order = Random(seed)  # noqa: S311 - a reproducible order, no secret
        self._tasks_made = 0
        super().__init__(self._virtual)
        self.set_task_factory(self._make_task)

    def time(self) -> float:
        return self._virtual.now

    def run_in_executor(self, *_: object, **__: object) -> NoReturn:
        """Refuse threads, which would make the order of events depend on the real world."""
        raise RuntimeError("no threads under virtual time")

    def _run_once(self) -> None:
        if len(self._ready) > 1:
            handles = list(self._ready)
            self._order.shuffle(handles)
            self._ready.clear()
            self._ready.extend(handles)
        # asyncio's one turn of the loop; the stubs leave it out
        super()._run_once()  # type: ignore[misc]  # asyncio's type stubs leave it out

    def _make_task[T](
        self, loop: asyncio.AbstractEventLoop, coro: Coroutine[Any, Any, T], **options: Any
    ) -> asyncio.Task[T]:
        self._tasks_made += 1
        return _NumberedTask(self._tasks_made, coro, loop=loop, **options)


class _NumberedTask[T](asyncio.Task[T]):
    """A task with a fixed hash. asyncio keeps tasks in sets, whose order would otherwise depend on memory addresses."""

    def __init__(self, number: int, coro: Coroutine[Any, Any, T], **options: Any) -> None:
        self._number = number
        super().__init__(coro, **options)

    def __hash__(self) -> int:
        return self._number


class _VirtualSelector(selectors.DefaultSelector):
    """Advances the virtual time where a real loop would sleep. Signals still arrive at each jump."""

    def __init__(self, loop: VirtualLoop, pace: float) -> None:
        super().__init__()
        self.now = 0.0
        self._loop = loop
        self._pace = pace
        self._owed = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is None:
            raise DeadlockError(_stuck(self._loop))
        if timeout <= 0:
            return []
        owed = self._owed + (timeout / self._pace if self._pace else 0)
        sleep = owed if owed >= _SHORTEST_SLEEP else 0
        events = super().select(sleep)
        if not events:
            self.now += timeout
            self._owed = owed - sleep
        return events


def _stuck(loop: VirtualLoop) -> str:
    waiting = sorted(_position(task) for task in asyncio.all_tasks(loop))
    return f"at {loop.time():.3f} s nothing is ready and no timer is set; waiting: {'; '.join(waiting) or 'nothing'}"


def _position(task: asyncio.Task[Any]) -> str:
    frames = task.get_stack()
    if not frames:
        return f"{task.get_name()} not started"
    code = frames[-1].f_code
    return f"{task.get_name()} in {code.co_qualname} ({code.co_filename}:{frames[-1].f_lineno})"
