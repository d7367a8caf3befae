"""Asks for a password on the terminal, also on behalf of the processes that run a directory of plans."""

import asyncio
import mmap
import os
import select
import termios
import time
from contextlib import suppress

# as sudo's own passwd_timeout: a run that nobody watches must end
_TIMEOUT_SECONDS = 300
_POLL_SECONDS = 0.05
_LOCAL_MODES = 3
# shared with forked processes
_prompting = mmap.mmap(-1, 1)


def is_prompting() -> bool:
    """Whether the prompt is on the screen. Progress is not printed meanwhile."""
    return bool(_prompting[0])


def open_terminal() -> int | None:
    """The terminal, unless the command has none or runs in the background."""
    with suppress(OSError):
        if any(os.isatty(stream) and os.tcgetpgrp(stream) == os.getpgrp() for stream in (0, 2)):
            return os.open("/dev/tty", os.O_RDWR)
    return None


async def read_password(terminal: int, prompt: str) -> bytes:
    """Read one line without showing it. It is empty if nobody answers. Signals can interrupt the wait."""
    with suppress(OSError, termios.error):
        before = termios.tcgetattr(terminal)
        hidden = list(before)
        hidden[_LOCAL_MODES] &= ~termios.ECHO
        termios.tcsetattr(terminal, termios.TCSAFLUSH, hidden)
        _prompting[0] = 1
        try:
            os.write(terminal, prompt.encode())
            end = time.monotonic() + _TIMEOUT_SECONDS
            # on macOS, the event loop cannot watch /dev/tty
            while time.monotonic() < end:
                if select.select([terminal], [], [], 0)[0]:
                    return os.read(terminal, 4096).rstrip(b"\r\n")
                await asyncio.sleep(_POLL_SECONDS)
        finally:
            _prompting[0] = 0
            # this also discards a half-typed password, which the user's shell would read otherwise
            termios.tcsetattr(terminal, termios.TCSAFLUSH, before)
            os.write(terminal, b"\n")
    return b""
