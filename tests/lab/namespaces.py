"""Moves between the namespaces of this machine and those of the second lab, which has no route to the internet."""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.lab.errors import LabError

# CLONE_NEWNS and CLONE_NEWNET. Python has them, and the two system calls, only from 3.12.
MOUNT, NETWORK = 0x20000, 0x40000000
OWN_NETWORK = Path("/proc/thread-self/ns/net")
# It exists only in the second lab's /run.
MACHINE_NETWORK = Path("/run/upgrade-cp-machine-network")


def unshare(kind: int) -> None:
    """Move the calling thread into a new namespace."""
    _call("unshare", kind)


def join(descriptor: int) -> None:
    """Move the calling thread into the namespace whose file is open."""
    _call("setns", descriptor, 0)


@contextmanager
def machine_network() -> Iterator[None]:
    """Within this context, the calling thread and the commands that it starts can download, even in the second lab."""
    if not MACHINE_NETWORK.exists():
        yield
        return
    with OWN_NETWORK.open() as own, MACHINE_NETWORK.open() as machine:
        join(machine.fileno())
        try:
            yield
        finally:
            join(own.fileno())


def _call(name: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) != 0:
        raise LabError(f"{name} failed: {os.strerror(ctypes.get_errno())}; the second lab needs root")
