"""Moves between the namespaces of this machine and those of the second lab, which has no route to the internet."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

OWN_NETWORK = Path("/proc/thread-self/ns/net")
# It exists only in the second lab's /run.
MACHINE_NETWORK = Path("/run/upgrade-cp-machine-network")


@contextmanager
def machine_network() -> Iterator[None]:
    """Within this context, the calling thread and the commands that it starts can download, even in the second lab."""
    if not MACHINE_NETWORK.exists():
        yield
        return
    with OWN_NETWORK.open() as own, MACHINE_NETWORK.open() as machine:
        os.setns(machine)
        try:
            yield
        finally:
            os.setns(own)
