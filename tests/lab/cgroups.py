"""The lab's cgroups. They contain all of its processes, and no others."""

import os
import signal
from collections.abc import Sequence
from pathlib import Path

from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.until import until

MOUNTS = Path("/sys/fs/cgroup")
# a second lab on this machine needs a name of its own
NAME = os.environ.get("UPGRADE_CP_LAB_CGROUP", "upgrade-cp-lab")
KILL_LIMIT = 20
# a new cpuset accepts no processes before it has CPUs and memory nodes
INHERITED = ("cpuset.cpus", "cpuset.mems")
# The process joins its cgroups before it executes the command, so `remove` always finds it.
ENTER = """
log=$1; shift
while [ "$1" != -- ]; do echo $$ > "$1/cgroup.procs"; shift; done
shift
setsid "$@" >> "$log" 2>&1 < /dev/null &
"""


def node(name: str) -> str:
    """The cgroup of a node, as runc needs it."""
    return f"/{NAME}/nodes/{name}"


def service(name: str) -> str:
    """The cgroup of one of the lab's services."""
    return f"/{NAME}/services/{name}"


def create(group: str) -> list[Path]:
    """Create a group in every hierarchy. Returns its directories."""
    folders = []
    for hierarchy in _hierarchies():
        folder = hierarchy
        for part in Path(group.lstrip("/")).parts:
            parent, folder = folder, folder / part
            folder.mkdir(exist_ok=True)
            for file in INHERITED:
                if (folder / file).exists() and not (folder / file).read_text().strip():
                    (folder / file).write_text((parent / file).read_text())
        folders.append(folder)
    return folders


def start(group: str, log: Path, argv: Sequence[str]) -> None:
    """Start a command in a new cgroup, and leave it running. Its output goes to the log."""
    folders = [str(folder) for folder in create(group)]
    run(["/bin/sh", "-c", ENTER, "sh", log, *folders, "--", *argv])


def limit_cpu(group: str, *, cores: float) -> None:
    """Throttle a group and its subgroups, until it is removed."""
    directory = MOUNTS / "cpu" / group.lstrip("/")
    period = int((directory / "cpu.cfs_period_us").read_text())
    (directory / "cpu.cfs_quota_us").write_text(str(round(cores * period)))


def processes(group: str = f"/{NAME}") -> set[int]:
    """All processes in a group and in its subgroups."""
    found: set[int] = set()
    for folder in folders(group):
        for directory, _, _ in os.walk(folder):
            try:
                found.update(int(word) for word in Path(directory, "cgroup.procs").read_text().split())
            except OSError:  # the group was removed after it was listed
                continue
    return found


def folders(group: str = f"/{NAME}") -> list[Path]:
    """The directories of a group in all hierarchies."""
    places = (hierarchy / group.lstrip("/") for hierarchy in _hierarchies())
    return [place for place in places if place.is_dir()]


def remove(group: str = f"/{NAME}") -> None:
    """Kill all processes of a group and remove it."""
    until(f"end of every process in {group}", KILL_LIMIT, lambda: _kill(group), every=0.05)
    until(f"removal of {group}", KILL_LIMIT, lambda: _remove(group), every=0.05)


def _hierarchies() -> list[Path]:
    found = [folder for folder in MOUNTS.iterdir() if (folder / "cgroup.procs").exists() and not folder.is_symlink()]
    if not found:
        raise LabError(f"no cgroup v1 hierarchies under {MOUNTS}; the lab knows no other kind")
    return found


def _kill(group: str) -> str:
    """Suspend all processes before killing them, so that none sees another one exit, as in a power failure."""
    alive = processes(group)
    for what in (signal.SIGSTOP, signal.SIGKILL):
        for pid in alive:
            try:
                os.kill(pid, what)
            except ProcessLookupError:
                continue
    return f"alive: {sorted(alive)}" if alive else ""


def _remove(group: str) -> str:
    for top in folders(group):
        for folder in sorted(top.rglob("*/"), key=lambda path: len(path.parts), reverse=True):
            folder.rmdir()
        top.rmdir()
    return ""
