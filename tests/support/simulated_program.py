"""Runs the whole program on a simulated cluster, in virtual time and with a real state directory."""

import asyncio
from contextlib import contextmanager
from dataclasses import replace

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.simulation.loop import VirtualLoop
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world.state.directory import DirectoryState, default_root
from tests.support import following


class _Loop(VirtualLoop):
    """Starts at the given time, and writes the state directory without threads."""

    def __init__(self, start, settle_seconds):
        super().__init__()
        self._virtual.now = start
        self._settle_seconds = settle_seconds

    def run_until_complete(self, future):
        """Then let the cluster's controllers finish, because their tasks end with the loop."""
        try:
            return super().run_until_complete(future)
        finally:
            super().run_until_complete(asyncio.sleep(self._settle_seconds))

    def run_in_executor(self, _, function, *arguments):
        done = self.create_future()
        done.set_result(function(*arguments))
        return done


class _Timeline:
    """Each command's loop continues at the time at which the previous one ended."""

    def __init__(self, start, settle_seconds):
        self._start, self._last = start, None
        self._settle_seconds = settle_seconds

    def run(self, coroutine):
        self._last = _Loop(self.time(), self._settle_seconds)
        with asyncio.Runner(loop_factory=lambda: self._last) as runner:
            return runner.run(coroutine)

    def time(self):
        return self._last.time() if self._last else self._start


@contextmanager
def connected_to(model, monkeypatch, world=None, *, start=0, settle_seconds=120):
    """Connect every command to the cluster. $XDG_STATE_HOME decides which operator's machine it runs on."""
    world = world or (lambda: replace(simulated_world(model), state=DirectoryState(default_root())))
    monkeypatch.setattr(Connection, "world", lambda _: world())
    timeline = _Timeline(start, settle_seconds)
    following.CONNECTED.append(following.Scene(model, world, timeline.time))
    try:
        with monkeypatch.context() as clock:
            clock.setattr(asyncio, "run", timeline.run)
            yield model
    finally:
        following.CONNECTED.pop()
