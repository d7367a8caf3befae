"""Keeps two commands on one machine from running the same directory, which would exceed `--parallel`."""

import fcntl
import os
import select
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import LockedError, UsageError

# the children of a killed parent need a moment to close their connections
_WAIT_SECONDS = 30
_RETRY_SECONDS = 0.1


@contextmanager
def directory_lock(directory: Path) -> Iterator[None]:
    """Hold flock(2) on the directory itself, which may be read-only. Raises LockedError if it stays locked.

    Forked children share the lock, so it is released only when the parent and all of its children have exited.
    """
    opened = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if not _try_lock(opened, directory):
            notify(f"waiting up to {_WAIT_SECONDS} s for another command on this machine to finish with {directory}")
            _wait_for_lock(opened, directory)
        yield
    finally:
        os.close(opened)


def _wait_for_lock(opened: int, directory: Path) -> None:
    deadline = time.monotonic() + _WAIT_SECONDS
    while not _try_lock(opened, directory):
        if time.monotonic() > deadline:
            raise LockedError(
                f"another command on this machine is running the plans in {directory}; nothing was changed",
                fix="wait until it has finished; `kubectl upgrade-cp status DIR` shows its progress",
            )
        select.select([], [], [], _RETRY_SECONDS)


def _try_lock(opened: int, directory: Path) -> bool:
    try:
        fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError as error:
        raise UsageError(
            f"cannot lock the directory {directory}: {error.strerror}", fix="copy the plans to a local file system"
        ) from error
    return True
