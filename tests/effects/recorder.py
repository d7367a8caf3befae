"""Prints, as lines of JSON, what the plugin's processes on the lab's nodes execute and which files they change.

It runs outside the nodes, from `python -m tests.effects.recorder DISK`, until its standard input ends. A process is the
plugin's if it descends from one of its shells. The kubelet, the container runtime and the tests therefore never appear.
"""

import json
import os
import re
import select
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from tests.effects import kernel
from tests.effects.programs import PLAIN, SHELLS

READY = '{"ready": true}'
_BATCH_SECONDS = 0.25
_NAMESPACES = ("mnt", "net")
# the directories of a node on the lab's disk (tests/lab/machine.py) → their paths on the node
_MOUNTED_AT = {"upper": "", "kubelet": "/var/lib/kubelet", "containerd": "/var/lib/containerd"}


class Command(NamedTuple):
    id: int
    pid: int
    words: list[str]
    node: str
    own_namespaces: tuple[str, ...]
    """those of the node itself"""


class Recorder:
    def __init__(self, disk: Path) -> None:
        self._disk, self._disk_fd = disk, os.open(disk, os.O_RDONLY)
        self._tasks, self._executions, self._writes = kernel.Tasks(), kernel.Executions(), kernel.Writes()
        self._writes.watch(disk)
        self._executions.watch(disk)  # for binaries in images, such as etcdctl
        self._mounts = Path("/proc/self/mountinfo").open()  # noqa: SIM115 - polled for as long as the recorder runs
        self._roots: set[str] = set()
        self._count = 0
        self._commands: dict[int, Command] = {}
        """by process; one that has only forked has the command of its parent"""
        self._entries: dict[bytes, tuple[bytes, str]] = {}
        """the last known parent and name of directories, which may be deleted before their events are read"""
        self._unresolved: list[tuple[Command, kernel.Write]] = []
        self._exited_at: dict[int, int] = {}
        """for processes that are not the plugin's, by PID, until it is reused"""
        self._predecessor_exited_at: dict[int, int] = {}
        """the same, once the PID has been reused"""
        self._writes_read_at = 0

    def run(self) -> None:
        self._watch_new_roots()
        sys.stdout.write(f"{READY}\n")
        sys.stdout.flush()
        poll, due = select.poll(), 0.0
        poll.register(self._executions.fd, select.POLLIN)
        poll.register(sys.stdin, select.POLLIN)
        poll.register(self._mounts, select.POLLPRI)
        while sys.stdin.fileno() not in (ready := dict(poll.poll(1000 * _BATCH_SECONDS))):
            if self._mounts.fileno() in ready:
                self._watch_new_roots()
            for pid, fd in self._executions.waiting():
                with suppress(OSError):  # it was killed before it could execute anything
                    self._execution(pid, fd)
            if time.monotonic() > due:
                self._read_writes()
                due = time.monotonic() + _BATCH_SECONDS
        self._read_writes()
        self._read_writes()
        for command, write in self._unresolved:
            _print(write=f"(an unknown directory)/{write.name}", by=command.id)

    def _watch_new_roots(self) -> None:
        """Restoring a snapshot mounts them again."""
        self._mounts.seek(0)
        pattern = rf"^\S+ \S+ \S+ / ({re.escape(str(self._disk))}/nodes/[^/]+/root) .* - overlay "
        roots = set(re.findall(pattern, self._mounts.read(), re.MULTILINE))
        for root in roots - self._roots:
            self._executions.watch(Path(root))
        self._roots = roots

    def _follow_forks(self) -> None:
        for task in self._tasks.until_now():
            if not task.parent and task.pid not in self._commands:
                self._exited_at[task.pid] = task.nanoseconds
            elif task.parent and task.pid in self._exited_at:
                self._predecessor_exited_at[task.pid] = self._exited_at.pop(task.pid)
            if task.parent in self._commands:
                self._commands[task.pid] = self._commands[task.parent]
            elif task.parent:
                self._commands.pop(task.pid, None)  # the number has been reused
            elif (command := self._commands.get(task.pid)) and command.pid == task.pid:
                _print(exit=command.id, at=(time.time_ns() - time.monotonic_ns() + task.nanoseconds) / 1e9)

    def _execution(self, pid: int, fd: int) -> None:
        program = Path(f"/proc/self/fd/{fd}").readlink().name
        if program in PLAIN or program.startswith("ld-linux"):
            self._executions.ignore(fd)
            return
        self._follow_forks()
        parent = self._commands.get(pid)
        if parent is None and program not in SHELLS:
            return
        words = kernel.command_line(pid)
        if parent is None and not _is_plugins_shell(words):
            return
        if parent and (parent.pid, parent.words) == (pid, words):
            return  # the same call opens a script's interpreter, or the file below the overlay
        namespaces = tuple(str(Path(f"/proc/{pid}/ns/{name}").readlink()) for name in _NAMESPACES)
        node, own = (parent.node, parent.own_namespaces) if parent else (_node_of(pid), namespaces)
        self._count += 1
        self._commands[pid] = Command(self._count, pid, words, node, own)
        private = [name for name, one, usual in zip(_NAMESPACES, namespaces, own, strict=True) if one != usual]
        _print(
            id=self._count,
            parent=parent.id if parent else 0,
            node=node,
            at=time.time_ns() / 1e9,
            run=words,
            private=private,
        )

    def _read_writes(self) -> None:
        since, self._writes_read_at = self._writes_read_at, time.monotonic_ns()
        writes = list(self._writes.since_last_call())
        self._follow_forks()
        pending, self._unresolved = self._unresolved, []
        for write in writes:
            if write.mask & kernel.ON_DIRECTORY and write.entry:
                self._entries[write.entry] = write.directory, write.name
            # an overlay creates directories whenever a file below them changes, so only a renamed one counts
            counts = write.mask & kernel.MOVED_FROM or not write.mask & kernel.ON_DIRECTORY
            # a write has a PID but no time, so it may be that of another process that had the PID in this batch
            is_ambiguous = self._predecessor_exited_at.get(write.pid, 0) > since
            if counts and not is_ambiguous and write.pid in self._commands:
                pending.append((self._commands[write.pid], write))
        directories = {handle: self._path(handle) for handle in {write.directory for _, write in pending}}
        changed = {}
        for command, write in pending:
            if not directories[write.directory]:
                self._unresolved.append((command, write))
                continue
            path = f"{directories[write.directory]}/{write.name}{'/' if write.mask & kernel.ON_DIRECTORY else ''}"
            _, top, rest = path.removeprefix(f"{self._disk}/nodes/").split("/", 2)
            if top != "work":  # the overlay's own temporary files
                changed[f"{_MOUNTED_AT.get(top, top)}/{rest}", command.id] = None
        for path, command_id in changed:
            _print(write=path, by=command_id)

    def _path(self, directory: bytes) -> str:
        if (path := kernel.path_of(self._disk_fd, directory)) or directory not in self._entries:
            return path
        parent, name = self._entries[directory]
        return f"{above}/{name}" if (above := self._path(parent)) else ""


def _is_plugins_shell(words: list[str]) -> bool:
    """The shell of one of its sessions, which it names `upgrade-cp`, or a script in its directory."""
    is_session = words[1:2] == ["-c"] and words[3:4] == ["upgrade-cp"]
    return is_session or any(word.startswith("/var/lib/upgrade-cp/") for word in words[:2])


def _node_of(pid: int) -> str:
    found = re.search(r"/nodes/([^/\n]+)", Path(f"/proc/{pid}/cgroup").read_text())
    return found[1] if found else ""


def _print(**event: object) -> None:
    sys.stdout.write(f"{json.dumps(event)}\n")


if __name__ == "__main__":
    os.nice(-15)  # processes on the nodes wait for it
    Recorder(Path(sys.argv[1])).run()
