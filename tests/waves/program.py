"""The plugin's command line, connected to a simulated fleet: `FLEET=SOCKET python -m tests.waves.program apply DIR`.

Processes, signals, locks, kubeconfig and settings are real. Only the World is replaced: its calls go to the process
that holds the simulated clusters (fleet.py), so the clusters outlive every client.
"""

import asyncio
import os
from dataclasses import dataclass, field
from datetime import timedelta
from functools import cache, partial
from itertools import count
from multiprocessing.connection import Client
from typing import Any

from kubectl_upgrade.cli.connecting import connection
from kubectl_upgrade.cli.main import main
from kubectl_upgrade.world import World
from kubectl_upgrade.world.api.list_page import reduce_to_shape

_numbers = count()
# sessions with unanswered calls
_busy: dict[Session, None] = {}


@cache
def _channel(pid):
    """One connection per process, so that the fleet sees each process exit."""
    channel = Client(os.environ["FLEET"])
    channel.send(pid)
    return channel


@dataclass(eq=False)
class Session:
    """The calls of one World. Virtual time passes only while the event loop has nothing else to do."""

    context: str
    number: int = field(default_factory=lambda: next(_numbers))
    unsent: list = field(default_factory=list)
    cancelled: list = field(default_factory=list)
    unanswered: dict = field(default_factory=dict)

    def __post_init__(self):
        self._exchange()

    async def call(self, part, method, *args, **kwargs):
        loop, number = asyncio.get_running_loop(), next(_numbers)
        self.unanswered[number] = loop.create_future()
        self.unsent.append((number, part, method, args, kwargs))
        if not _busy:
            loop.call_soon(_exchange_when_idle, loop)
        _busy[self] = None
        try:
            return await self.unanswered[number]
        except asyncio.CancelledError:
            self.cancelled.append(number)
            raise
        finally:
            del self.unanswered[number]

    def _exchange(self):
        """Send the new calls, and wait until one call has ended."""
        channel = _channel(os.getpid())
        channel.send((self.number, self.context, self.unsent, self.cancelled))
        self.unsent, self.cancelled = [], []
        self.epoch, self.seconds, answers = channel.recv()
        for number, error, value in answers:
            future = self.unanswered.get(number)
            if future is not None and not future.done():
                future.set_exception(error) if error else future.set_result(value)


def _exchange_when_idle(loop):
    if not loop._ready:  # noqa: SLF001 - asyncio has no public way to ask whether it is idle
        for session in list(_busy):
            if session.unanswered:
                session._exchange()  # noqa: SLF001
            else:
                del _busy[session]
    if _busy:
        loop.call_soon(_exchange_when_idle, loop)


class Remote:
    """A part of the World, all of whose methods run in the fleet's process."""

    def __init__(self, session, part, real=None):
        self._session, self._part, self._real = session, part, real

    def __getattr__(self, method):
        return partial(self._call, method)

    async def _call(self, method, *args, **kwargs):
        value = await self._session.call(self._part, method, *args, **kwargs)
        if self._part == "state" and isinstance(value, dict):
            journal = Remote(self._session, value.pop("part"))
            vars(journal).update(value)
            return journal
        return value

    async def list_mapped(self, path, keep, *, shape: Any = dict, **selectors):
        made = (keep(reduce_to_shape(item, shape)) for item in await self.list(path, **selectors))
        return tuple(one for one in made if one is not None)

    async def close(self):
        if self._real is not None:
            await self._real.close()
        await self._call("close")

    def monotonic(self):
        return self._session.seconds

    def now(self):
        return self._session.epoch + timedelta(seconds=self._session.seconds)


class SimulatedConnection(connection.Connection):
    """Builds the real World, which reads the kubeconfig and contacts nothing, but uses the simulated one."""

    def world(self) -> World:
        real, session = super().world(), Session(self.context)
        return World(
            nodes=Remote(session, "nodes", real.nodes),
            cluster=Remote(session, "cluster", real.cluster),
            clock=Remote(session, "clock"),
            state=Remote(session, "state"),
            hooks=Remote(session, "hooks"),
            context=real.context,
        )


def run():
    connection.Connection = SimulatedConnection  # the one place where commands get their World
    main()


if __name__ == "__main__":
    run()
