"""Observes the trials of control planes from this machine, because a node in trouble may not accept a login."""

import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from tests.lab import cgroups, memory
from tests.lab.until import until

ACTION = b"/actions/try-control-plane.sh"
START_LIMIT = 900
# the machine's, the node's and the trial's
PID_NAMESPACES = 3


@dataclass(frozen=True)
class Process:
    name: str
    anonymous_mib: int


class Trials:
    """The trials of one node."""

    def __init__(self, lab, node):
        self.lab, self.node = lab, node
        self.units = {}
        """the cgroup of each trial so far, by the name of its unit"""
        self.peak_mib = 0
        self.least_available_mib = lab.spec.memory_limits.get(node, 0)

    def sample(self):
        root = cgroups.MOUNTS / "systemd" / cgroups.node(self.node).lstrip("/")
        for group in root.glob("*.slice/upgrade-cp-*.service"):
            if group.stem not in self.units and any(ACTION in _read(pid / "cmdline") for pid in _members(group)):
                self.units[group.stem] = group
        self.peak_mib = max(self.peak_mib, self.anonymous_mib())
        if self.node in self.lab.spec.memory_limits:
            self.least_available_mib = min(self.least_available_mib, memory.available_mib(self.lab.place, self.node))

    def processes(self):
        """Those in a trial's PID namespace. One that was killed does not count, even if it still waits for a disk."""
        found = []
        for group in tuple(self.units.values()):
            for pid in _members(group):
                status = dict(re.findall(r"(\w+):\t(.*)", _read(pid / "status").decode()))
                if "RssAnon" not in status or len(status["NSpid"].split()) < PID_NAMESPACES:
                    continue
                pending = int(status["SigPnd"], 16) | int(status["ShdPnd"], 16)
                if not pending & 1 << (signal.SIGKILL - 1):
                    found.append(Process(status["Name"], int(status["RssAnon"].split()[0]) // 1024))
        return found

    def anonymous_mib(self):
        return sum(process.anonymous_mib for process in self.processes())

    def running(self):
        """The names of the processes, or an empty string."""
        return " ".join(process.name for process in self.processes())

    def await_process(self, name, client):
        """Wait until a trial runs this binary. Fails at once if the client exits."""

        def missing():
            assert client.process.poll() is None, f"the client exited before a trial started {name}:\n{client.output}"
            return "" if name in self.running().split() else f"running: {self.running()}"

        until(f"a trial's {name} on {self.node}", START_LIMIT, missing, every=0.1)

    def await_end(self):
        """Wait until no trial runs, and return the seconds that this took."""
        began = time.monotonic()
        until(f"the end of the trial on {self.node}", 60, self.running, every=0.1)
        return round(time.monotonic() - began, 1)

    def result(self):
        """The last trial's exit code and output. The node keeps them until a client releases it."""
        record = f"/var/lib/upgrade-cp/units/{list(self.units)[-1]}"
        code = self.lab.run(self.node, f"until cat {record}/exit; do sleep 0.2; done").out
        return int(code), self.lab.run(self.node, f"cat {record}/output").out


@contextmanager
def watching_trials(lab, node):
    """Sample a node's trials five times a second within this context."""
    trials, ended = Trials(lab, node), threading.Event()

    def watch():
        while not ended.wait(0.2):
            trials.sample()

    with ThreadPoolExecutor(1) as pool:
        watching = pool.submit(watch)
        try:
            yield trials
        finally:
            ended.set()
            watching.result()


def _members(group):
    return [Path("/proc", pid) for pid in _read(group / "cgroup.procs").decode().split()]


def _read(file):
    with suppress(OSError):  # processes and cgroups disappear at any time
        return file.read_bytes()
    return b""
