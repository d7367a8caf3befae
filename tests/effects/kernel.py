"""The kernel interfaces of the recorder: fanotify(7) and perf_event_open(2). Both need root."""

import ctypes
import mmap
import os
import platform
import select
import struct
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

_LIBC = ctypes.CDLL(None, use_errno=True)
_EXECVE, _EXECVEAT, _PERF_EVENT_OPEN = {"x86_64": (59, 322, 298)}.get(platform.machine(), (221, 281, 241))

# linux/fanotify.h
_CLOEXEC, _NONBLOCK, _CLASS_CONTENT, _UNLIMITED_QUEUE, _REPORT_DFID_NAME_TARGET = 0x1, 0x2, 0x4, 0x10, 0x1E00
_ADD, _IGNORED_FOR_GOOD, _FILESYSTEM = 0x1, 0x60, 0x100
_MODIFY, _ATTRIB, MOVED_FROM, _MOVED_TO, _CREATE, _DELETE = 0x2, 0x4, 0x40, 0x80, 0x100, 0x200
_OPEN_EXEC_PERM, ON_DIRECTORY = 0x40000, 0x40000000
_INFO_FID, _INFO_DFID_NAME, _ALLOW = 1, 2, 1
_EVENT = struct.Struct("IBBHQii")
# linux/perf_event.h
_SOFTWARE, _DUMMY, _TASK, _USE_CLOCKID = 1, 9, 1 << 13, 1 << 25
_LOST, _EXIT, _FORK = 2, 4, 7
_HEAD, _TAIL, _RING = 1024, 1032, 4 << 20


def _checked(result: int, call: str) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{call}: {os.strerror(ctypes.get_errno())}")
    return result


class _Fanotify:
    def __init__(self, flags: int, mask: int) -> None:
        flags |= _CLOEXEC | _NONBLOCK | _UNLIMITED_QUEUE
        self.fd = _checked(_LIBC.fanotify_init(flags, os.O_RDONLY | os.O_CLOEXEC), "fanotify_init")
        self._mask = ctypes.c_uint64(mask)

    def watch(self, mount: Path) -> None:
        """Watch a whole file system, in all mount namespaces."""
        _checked(_LIBC.fanotify_mark(self.fd, _ADD | _FILESYSTEM, self._mask, -1, bytes(mount)), f"watching {mount}")

    def _read(self, size: int) -> Iterator[tuple[int, int, int, bytes]]:
        """The mask, file descriptor, process and further records of the next events."""
        try:
            data = os.read(self.fd, size)
        except BlockingIOError:
            return
        at = 0
        while at < len(data):
            length, _, _, header, mask, fd, pid = _EVENT.unpack_from(data, at)
            yield mask, fd, pid, data[at + header : at + length]
            at += length


class Executions(_Fanotify):
    """Holds each process in execve until it is released, so that even the briefest one can be examined."""

    def __init__(self) -> None:
        super().__init__(_CLASS_CONTENT, _OPEN_EXEC_PERM)

    def waiting(self) -> Iterator[tuple[int, int]]:
        """A process and the file that it opens to execute. It continues when the next one is requested."""
        for _, fd, pid, _ in self._read(4096):
            yield pid, fd
            with suppress(FileNotFoundError):  # it was killed
                os.write(self.fd, struct.pack("iI", fd, _ALLOW))
            os.close(fd)

    def ignore(self, fd: int) -> None:
        """Do not hold processes for this file again. It does no harm if the kernel refuses."""
        _LIBC.fanotify_mark(self.fd, _ADD | _IGNORED_FOR_GOOD, self._mask, fd, None)


def command_line(pid: int) -> list[str]:
    """The path and arguments with which a held process has called execve. Raises OSError if it is gone."""
    while (call := Path(f"/proc/{pid}/syscall").read_text().split())[0] == "running":
        select.select([], [], [], 0.0002)  # it is about to sleep
    if int(call[0]) not in {_EXECVE, _EXECVEAT}:
        raise ProcessLookupError(pid)
    path, vector = (int(word, 16) for word in (call[1:3] if int(call[0]) == _EXECVE else call[2:4]))
    with Path(f"/proc/{pid}/mem").open("rb", buffering=0) as memory:

        def text(address: int) -> str:
            return os.pread(memory.fileno(), 1024, address).partition(b"\0")[0].decode(errors="replace")

        words = [text(path)]
        while address := int.from_bytes(os.pread(memory.fileno(), 8, vector + 8 * len(words)), "little"):
            words.append(text(address))
    return words


class Write(NamedTuple):
    """A change to an entry of a directory. Directories are identified by their file handles."""

    pid: int
    mask: int
    directory: bytes
    name: str
    entry: bytes


class Writes(_Fanotify):
    """Reports each file that is created, written, renamed or deleted, or gets other attributes."""

    def __init__(self) -> None:
        mask = _MODIFY | _ATTRIB | MOVED_FROM | _MOVED_TO | _CREATE | _DELETE | ON_DIRECTORY
        super().__init__(_REPORT_DFID_NAME_TARGET, mask)

    def since_last_call(self) -> Iterator[Write]:
        while events := list(self._read(1 << 20)):
            for mask, _, pid, records in events:
                found, at = {}, 0
                while at < len(records):
                    kind, _, length, _, size = struct.unpack_from("=BBH8sI", records, at)
                    end = at + 20 + size
                    found[kind] = records[at + 12 : end], records[end : at + length].partition(b"\0")[0]
                    at += length
                if _INFO_DFID_NAME in found:  # otherwise only a file's number of links has changed
                    directory, name = found[_INFO_DFID_NAME]
                    yield Write(pid, mask, directory, os.fsdecode(name), found.get(_INFO_FID, (b"",))[0])


def path_of(mount_fd: int, handle: bytes) -> str:
    """The current path of a directory; empty if it has been deleted."""
    fd = _LIBC.open_by_handle_at(mount_fd, handle, os.O_PATH)
    if fd < 0:
        return ""
    path = str(Path(f"/proc/self/fd/{fd}").readlink())
    os.close(fd)
    return "" if path.endswith(" (deleted)") else path


class Task(NamedTuple):
    """The start of a process, or its end if it has no parent."""

    nanoseconds: int
    pid: int
    parent: int


class Tasks:
    """Reports forks and exits. Unlike the process connector, it works in any network namespace."""

    def __init__(self) -> None:
        attributes = bytearray(128)
        struct.pack_into("IIQ", attributes, 0, _SOFTWARE, len(attributes), _DUMMY)
        struct.pack_into("Q", attributes, 40, _TASK | _USE_CLOCKID)
        struct.pack_into("i", attributes, 92, time.CLOCK_MONOTONIC)
        self._rings = []
        for cpu in range(os.cpu_count() or 1):
            fd = _checked(_LIBC.syscall(_PERF_EVENT_OPEN, bytes(attributes), -1, cpu, -1, 0), "perf_event_open")
            self._rings.append(mmap.mmap(fd, mmap.PAGESIZE + _RING))
        self._later: list[Task] = []

    def until_now(self) -> list[Task]:
        """In order. A later event is kept back, because the fork of its parent may be in a ring that was just read."""
        now = time.monotonic_ns()
        tasks = sorted([*self._later, *(task for ring in self._rings for task in _drain(ring))])
        self._later = [task for task in tasks if task.nanoseconds > now]
        return tasks[: len(tasks) - len(self._later)]


def _drain(ring: mmap.mmap) -> Iterator[Task]:
    head, tail = struct.unpack_from("QQ", ring, _HEAD)
    start = mmap.PAGESIZE + tail % _RING
    data = ring[start : start + head - tail]
    data += ring[mmap.PAGESIZE : mmap.PAGESIZE + head - tail - len(data)]
    ctypes.c_uint64.from_buffer(ring, _TAIL).value = head
    at = 0
    while at < len(data):
        kind, _, size = struct.unpack_from("IHH", data, at)
        if kind == _LOST:
            raise OverflowError("the kernel has dropped records of forks")
        if kind in {_FORK, _EXIT}:
            pid, parent, thread, _, nanoseconds = struct.unpack_from("IIIIQ", data, at + 8)
            if pid == thread:
                yield Task(nanoseconds, pid, parent if kind == _FORK else 0)
        at += size
