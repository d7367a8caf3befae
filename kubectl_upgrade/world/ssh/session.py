"""A persistent shell on a node that runs requests as root, one at a time. Output and run time are limited.

Each request has a random *mark*, which the shell prints on both outputs to end its response. On stdout, the exit code
follows it. world/login/root_shell.py has the shell's side, and the other markers, such as SUDO_PROMPT.
"""

import os
import re
import select
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from io import BufferedReader, BytesIO, RawIOBase
from secrets import token_hex
from threading import Event, Timer
from typing import Any, BinaryIO, Literal

from kubectl_upgrade.world.login.root_shell import BEGIN, IS_ROOT, SUDO_PID, SUDO_PROMPT

LONGEST_ANSWER = 8 * 2**20  # bytes: twenty facts at their maximum size, plus error output


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of a call."""

    exit_code: int
    stdout: bytes
    stderr: str
    late: bool = False
    """the time limit passed, and we killed our ssh"""
    full: bool = False
    """it printed more than LONGEST_ANSWER bytes"""
    cut: bool = False
    """ssh ended before the answer was complete; the exit code is ssh's own"""
    sudo: Literal["", "accepted", "rejected", "denied", "prompted"] = ""
    """what became of the password; `denied`: sudo has refused for another reason; `prompted`: none was given"""
    sudo_pid: int = 0
    """the process on the node, if it may still be waiting at a prompt"""


class ErrorOutput(BytesIO):
    """ssh's error output, up to a limit: endless output must not fill this machine's memory."""

    def write(self, chunk: Any) -> int:
        """Keep what fits."""
        return super().write(chunk[: LONGEST_ANSWER - self.tell()])

    def text(self) -> str:
        return self.getvalue().decode(errors="replace")


def kill(process: Any, *, group: bool = True) -> None:
    """Kill an ssh client and its process group, because with ProxyJump it has started another ssh.

    The master is not in that group. Commands on the node keep running.
    """
    if process.process.exit_code is None:
        with suppress(ProcessLookupError):
            (process.kill_group if group else process.kill)()


def wait_or_kill(process: Any, limit_seconds: float) -> bool:
    """Wait for an ssh client, and kill it after the limit; return whether that was needed."""
    late = Event()

    def stop() -> None:
        late.set()
        kill(process)

    timer = Timer(limit_seconds, stop)  # sh's own time limit would slow down every call by up to 0.1 s
    timer.start()
    try:
        process.wait()
    finally:
        timer.cancel()
    return late.is_set()


_CHUNK = 65536
_EXIT_TIMEOUT_SECONDS = 5
# how soon a session notices that it was killed, although a local command keeps its pipes open
_KILL_NOTICE_SECONDS = 0.5
# what sudo and sudo-rs print if they do not prompt again
_WRONG_PASSWORD = re.compile("incorrect (password|authentication) attempt|Authentication failed")
_SUDO_PID = re.compile(rf"{SUDO_PID} ([1-9][0-9]{{0,8}})\n")


def _sudo_pid(stderr: str) -> int:
    match = _SUDO_PID.search(stderr)
    return int(match[1]) if match else 0


class Session:
    """One ssh client that handles one request at a time. Its methods block, so they belong in threads."""

    def __init__(self, ssh: Any, destination: str, remote: str, *, local: bool = False) -> None:
        self._local = local
        self._killed = False
        (stdin, self._in), (self._out, stdout), (self._err, stderr) = os.pipe(), os.pipe(), os.pipe()
        try:
            self._process = ssh("--", destination, remote, _in=stdin, _out=stdout, _err=stderr)
        except BaseException:
            self.close()
            raise
        finally:
            for theirs in (stdin, stdout, stderr):
                os.close(theirs)
        os.set_blocking(self._in, False)
        os.set_blocking(self._err, False)

    def log_in(self, password: bytes, limit_seconds: float) -> Answer:
        """Answer sudo's first prompt, and wait for the root shell. Use the session only if sudo has accepted.

        Without a password, stop at that prompt.
        """
        err, sent = _Stream(self._err), False
        end = time.monotonic() + limit_seconds
        while IS_ROOT not in (text := err.text()):
            if text.count(SUDO_PROMPT) > 1 or (sent and _WRONG_PASSWORD.search(text)):
                return Answer(1, b"", "", cut=True, sudo="rejected", sudo_pid=_sudo_pid(text))
            if SUDO_PROMPT in text and not password:
                return Answer(1, b"", "", cut=True, sudo="prompted", sudo_pid=_sudo_pid(text))
            if SUDO_PROMPT in text and not sent:
                self._send(password)
                sent = True
            if err.ended:
                ended = self._cut(_Stream(self._out), err)
                reason = _SUDO_PID.sub("", ended.stderr.rpartition(SUDO_PROMPT)[2])
                return replace(ended, stderr=reason, sudo="denied" if ended.exit_code == 1 else "")
            if err.full or not self._wait([self._err], [], end):
                return Answer(0, b"", _SUDO_PID.sub("", text), late=not err.full, full=err.full)
            err.read()
        self._send(f"\n{BEGIN}\n".encode())
        return Answer(0, b"", "", sudo="accepted")

    def stream(self, take: Callable[[BinaryIO], None], limit_seconds: float) -> Answer:
        """Let `take` read the output of a session that runs a single command, and wait for its end."""
        err = _Stream(self._err)
        end = time.monotonic() + limit_seconds

        def read(size: int) -> bytes:
            while not (err.full or self._killed) and time.monotonic() < end:
                ready = self._wait([self._out] if err.ended else [self._out, self._err], [], end)
                if self._out in ready:
                    return os.read(self._out, size)
                err.drain()
            return b""

        take(BufferedReader(_Reader(read)))
        if err.full or time.monotonic() >= end:
            return Answer(0, b"", err.text(), late=not err.full, full=err.full)
        return replace(self._cut(_Stream(self._out), err, end - time.monotonic()), cut=False)

    def feed(self, chunks: Iterator[bytes], stall_seconds: float) -> Answer:
        """Write the input of a session that runs a single command, and wait for its end."""
        out, err = _Stream(self._out), _Stream(self._err)
        rest = next(chunks, b"")
        while not out.ended:
            reading = {stream.descriptor: stream for stream in (out, err) if not stream.ended}
            ready = self._wait(reading, [self._in] if rest else [], time.monotonic() + stall_seconds)
            if not ready or out.full or err.full:
                return Answer(0, b"", err.text(), late=not ready, full=bool(ready))
            for descriptor in ready:
                if descriptor in reading:
                    reading[descriptor].read()
                else:
                    rest = self._send(rest) or next(chunks, b"")
        return replace(self._cut(out, err), cut=False)

    def ask(self, words: str, program: bytes, limit_seconds: float) -> Answer:
        """Send one request and return its answer. Do not use the session again if that is late, full or cut."""
        mark = token_hex(16).encode()
        rest = b"%s %d %s\n%s" % (mark, len(program), words.encode(), program)
        out, err = _Stream(self._out, mark), _Stream(self._err, mark)
        end = time.monotonic() + limit_seconds
        while not (out.marked and err.marked):
            if out.full or err.full:
                return Answer(0, b"", err.text(), full=True)
            if out.ended or (out.marked and err.ended):
                return self._cut(out, err)
            reading = {stream.descriptor: stream for stream in (out, err) if not (stream.marked or stream.ended)}
            ready = self._wait(reading, [self._in] if rest else [], end)
            if not ready:
                return Answer(0, bytes(out.kept), err.text(), late=True)
            for descriptor in ready:
                if descriptor in reading:
                    reading[descriptor].read()
                else:
                    rest = self._send(rest)
        return Answer(int(out.after), bytes(out.kept), err.text())

    def _wait(self, reading: Any, writing: list[int], end: float) -> list[int]:
        """The descriptors that are ready; none if the time is up or the session was killed."""
        while True:
            left = end - time.monotonic()
            ready = _ready(reading, writing, min(left, _KILL_NOTICE_SECONDS))
            if ready or left <= 0 or self._killed:
                return ready

    def _cut(self, out: _Stream, err: _Stream, limit_seconds: float = _EXIT_TIMEOUT_SECONDS) -> Answer:
        """Wait for ssh to exit, and return its exit code and the output so far as an incomplete answer."""
        late = wait_or_kill(self._process, limit_seconds)
        err.drain()
        return Answer(self._process.process.exit_code, bytes(out.kept), err.text(), late=late, cut=True)

    def _send(self, rest: bytes) -> bytes:
        """Write as much as the pipe takes, and return what is left to write."""
        try:
            return rest[os.write(self._in, rest) :]
        except BrokenPipeError:  # ssh has ended; its output says why
            return b""

    def is_silent(self) -> bool:
        """Whether nothing has arrived since the last response. Otherwise the session must not be reused."""
        return not _ready([self._out, self._err], [], 0)

    def close(self) -> None:
        """Close the pipes: the remote shell sees the end of its input and exits, and ssh with it."""
        for descriptor in (self._in, self._out, self._err):
            os.close(descriptor)

    def kill(self) -> None:
        """Kill our ssh client. What runs on the node continues."""
        self._killed = True
        kill(self._process, group=not self._local)


class _Reader(RawIOBase):
    """Turns a function that returns up to that many bytes into a file."""

    def __init__(self, read: Callable[[int], bytes]) -> None:
        self._read = read

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        chunk = self._read(len(buffer))
        buffer[: len(chunk)] = chunk
        return len(chunk)


def _ready(reading: Any, writing: list[int], seconds: float) -> list[int]:
    """Return the descriptors that are ready, none after the time limit. select() would fail above descriptor 1023."""
    poll = select.poll()
    for descriptor in reading:
        poll.register(descriptor, select.POLLIN)
    for descriptor in writing:
        poll.register(descriptor, select.POLLOUT)
    return [descriptor for descriptor, _ in poll.poll(max(0, seconds) * 1000)]


@dataclass(slots=True)
class _Stream:
    """The output read from one descriptor, up to the line with the mark."""

    descriptor: int
    mark: bytes = b""
    kept: bytearray = field(default_factory=bytearray)
    after: bytes = b""
    """the rest of the mark's line"""
    marked: bool = False
    """the mark has arrived, so the response is complete"""
    ended: bool = False
    """the descriptor has reached end of file"""

    @property
    def full(self) -> bool:
        return len(self.kept) > LONGEST_ANSWER

    def read(self) -> None:
        """Read one chunk. Once the mark's line is complete, remove it from `kept`, and set `after` and `marked`."""
        chunk = os.read(self.descriptor, _CHUNK)
        self.ended = not chunk
        searched = max(0, len(self.kept) - len(self.mark) - 8)
        self.kept += chunk
        start = self.kept.find(b"\n" + self.mark, searched)
        if self.mark and start >= 0 and self.kept.endswith(b"\n", start + 1):
            self.after = bytes(self.kept[start + 1 + len(self.mark) :]).partition(b"\n")[0].strip()
            del self.kept[start:]
            self.marked = True

    def drain(self) -> None:
        """Read what is left after ssh has ended. Another process may keep the descriptor open: do not wait for it."""
        with suppress(BlockingIOError):
            while not (self.ended or self.full):
                self.read()

    def text(self) -> str:
        return self.kept.decode(errors="replace")
