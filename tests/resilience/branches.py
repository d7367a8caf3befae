"""Forks a running simulation, so that many cases share the part of a run that precedes their fault."""

import asyncio
import os
from typing import NoReturn


class Branches:
    """Runs one child process at a time."""

    def __init__(self) -> None:
        self._pipe = -1

    def fork(self) -> str | None:
        """Returns None in the child, which must call `finish`. The parent waits, and gets the child's result."""
        running, task = asyncio.get_running_loop(), asyncio.current_task()
        reading, self._pipe = os.pipe()
        child = os.fork()
        if not child:
            # asyncio forgets both in a child process, and has no public way to set them.
            asyncio._set_running_loop(running)  # noqa: SLF001
            asyncio._enter_task(running, task)  # noqa: SLF001
            return None
        os.close(self._pipe)
        with os.fdopen(reading) as pipe:
            result = pipe.read()
        status = os.waitpid(child, 0)[1]
        return result[:-1] if result.endswith("\n") and not status else f"no result; the wait status is {status}"

    def finish(self, result: str) -> NoReturn:
        """Send the result to the parent, and exit without closing the event loop, whose selector both share."""
        with os.fdopen(self._pipe, "w") as pipe:
            pipe.write(f"{result}\n")
        os._exit(0)
