"""The user's sudo password. It exists only in memory, and a wrong one is tried once."""

import asyncio
import fcntl
import mmap
import os
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from enum import IntEnum

# bytes; sudo itself truncates a longer password
LONGEST_PASSWORD = 1023
_POLL_SECONDS = 0.05


class Status(IntEnum):
    """What is known about the password."""

    NOT_ASKED = 0
    MISSING = 1
    UNTRIED = 2
    ACCEPTED = 3
    REJECTED = 4


class SudoPassword:
    """One password for all nodes and clusters of a command."""

    def __init__(self, password: bytes = b"", ask: Callable[[str], Awaitable[bytes]] | None = None) -> None:
        """Without `password`, `ask` is called at most once, with the name of the first node that needs one."""
        self._ask = ask
        # the status, and the password with a newline; forked processes share anonymous memory
        self._memory = mmap.mmap(-1, LONGEST_PASSWORD + 2)
        self._lock_file: int | None = None
        self._locked = False
        if password:
            self._store(password)

    def share_with_children(self) -> None:
        """Let processes that are forked after this call take turns. The file is empty, and serves only as a lock."""
        self._lock_file, path = tempfile.mkstemp(prefix="upgrade-cp-")
        os.unlink(path)  # noqa: PTH108 - mkstemp returns a string

    @property
    def status(self) -> Status:
        return Status(self._memory[0])

    @property
    def is_obtainable(self) -> bool:
        """Whether the user has given a password, or can still be asked for one."""
        return self._ask is not None if self.status is Status.NOT_ASKED else self.status is not Status.MISSING

    @property
    def line(self) -> bytes:
        """The password as sudo reads it."""
        return self._memory[1 : self._memory.find(b"\n", 1) + 1]

    def record(self, *, accepted: bool) -> None:
        """Record sudo's answer. Only the first counts: a node that disagrees later has a password of its own."""
        if self.status is Status.UNTRIED:
            self._memory[0] = Status.ACCEPTED if accepted else Status.REJECTED

    @asynccontextmanager
    async def turn(self, node: str) -> AsyncIterator[None]:
        """Ask for the password if necessary. Until sudo has accepted or rejected it, one caller enters at a time."""
        async with self._lock():
            if self.status is Status.NOT_ASKED:
                self._store(await self._ask(node) if self._ask else b"")
            if self.status is Status.UNTRIED:
                yield
                return
        yield

    def _store(self, password: bytes) -> None:
        line = password[:LONGEST_PASSWORD] + b"\n"
        self._memory[1 : 1 + len(line)] = line
        self._memory[0] = Status.UNTRIED if password else Status.MISSING

    @asynccontextmanager
    async def _lock(self) -> AsyncIterator[None]:
        while self._locked or not self._set_file_lock(fcntl.LOCK_EX | fcntl.LOCK_NB):  # noqa: ASYNC110 - no event spans processes
            await asyncio.sleep(_POLL_SECONDS)
        self._locked = True
        try:
            yield
        finally:
            self._locked = False
            self._set_file_lock(fcntl.LOCK_UN)

    def _set_file_lock(self, operation: int) -> bool:
        try:
            if self._lock_file is not None:
                fcntl.lockf(self._lock_file, operation)
        except BlockingIOError, PermissionError:
            return False
        return True
