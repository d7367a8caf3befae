"""Measures the CPUs and the disk that all nodes share. Their load explains slow upgrades and gaps between writes."""

import os
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

EVERY = 0.25


@dataclass
class Load:
    """The load on the machine during an upgrade."""

    busy: float = 0.0
    """CPU utilization, as a fraction"""
    stolen: float = 0.0
    """the fraction of the CPUs' time that the hypervisor gave to other machines; `busy` includes it"""
    cpu_seconds: float = 0.0
    """the CPU time of the client, the nodes and everything else on the machine, without what was stolen"""
    longest_sync: float = 0.0
    """seconds of the slowest small write to the nodes' disk; etcd waits for such a write before each response"""
    sync_after: float = 0.0
    """when that write began, counted from the start"""


@contextmanager
def measuring(disk: Path) -> Iterator[Load]:
    """Measure within this context. The figures are complete after it."""
    load, ended = Load(), threading.Event()
    idle_before, stolen_before, all_before = _ticks()
    with ThreadPoolExecutor(1) as pool:
        syncs = pool.submit(lambda: max(_syncs(disk, ended)))
        try:
            yield load
        finally:
            ended.set()
    load.longest_sync, load.sync_after = syncs.result()
    idle, stolen, all_ticks = _ticks()
    load.busy = 1 - (idle - idle_before) / max(1, all_ticks - all_before)
    used = (all_ticks - all_before) - (idle - idle_before) - (stolen - stolen_before)
    load.cpu_seconds = used / os.sysconf("SC_CLK_TCK")
    load.stolen = (stolen - stolen_before) / max(1, all_ticks - all_before)


def _syncs(disk: Path, ended: threading.Event) -> Iterator[tuple[float, float]]:
    """How long each write took, and when it began."""
    start = time.monotonic()
    with tempfile.TemporaryFile(dir=disk) as file:
        while True:
            began = time.monotonic()
            os.pwrite(file.fileno(), b"x", 0)
            os.fdatasync(file.fileno())
            yield time.monotonic() - began, began - start
            if ended.wait(EVERY):
                return


def _ticks() -> tuple[int, int, int]:
    """Ticks since boot that the CPUs spent idle or waiting for I/O, stolen ticks, and total ticks."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], ticks[7], sum(ticks)
