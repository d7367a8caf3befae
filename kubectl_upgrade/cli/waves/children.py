"""Runs functions in forked child processes, and collects their output and results.

A child needs no start-up time and shares the parent's memory for the code. Forking is only safe without threads, so the
parent never contacts a cluster itself. No child outlives the parent: it sends itself SIGTERM when the parent dies. A
child that runs a plan then *detaches*: it exits at once, while steps that are running on nodes continue there.
"""

import os
import pickle
import selectors
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from threading import Thread
from typing import NoReturn, Self

from kubectl_upgrade.cli.main import keep_traceback
from kubectl_upgrade.cli.terminal.output import notify

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_CHUNK = 1 << 16
# a pipe holds at most this many chunks
_LAST_CHUNKS = 16


@dataclass(frozen=True, slots=True)
class Line:
    """A whole line that a child has printed."""

    name: str
    text: str
    stdout: bool


@dataclass(frozen=True, slots=True)
class Exit[T]:
    """A child has exited."""

    name: str
    result: T | None
    """None if the function did not return"""
    code: int
    """the exit code, or the negative number of the signal that killed it"""

    def __str__(self) -> str:
        return f"was killed by signal {-self.code}" if self.code < 0 else f"exited with code {self.code}"


@dataclass(slots=True)
class _Child:
    """A running child, with the parent's ends of its three pipes."""

    name: str
    pid: int
    stdout: int
    stderr: int
    result: int
    """the pipe for its pickled result. No process that it starts inherits this one, so end of file means it exited"""
    unread: dict[int, bytearray] = field(default_factory=dict)
    """by open pipe: an incomplete line, or the result so far"""


class Children[T]:
    """The running children. Leaving the `with` block detaches those that are left, and waits for them."""

    def __init__(self) -> None:
        self._running: dict[str, _Child] = {}
        self._selector = selectors.PollSelector()
        # nothing is ever written to this pipe; children see its end when the parent exits, however it does
        self._parent_gone, self._parent_alive = os.pipe()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._parent_alive)
        while self._running:
            list(self.events(1))
        os.close(self._parent_gone)

    def __len__(self) -> int:
        return len(self._running)

    def start(self, name: str, work: Callable[[], T]) -> None:
        """Call `work` in a new child. Raises OSError if the system has no process or file descriptor left."""
        pipes: list[tuple[int, int]] = []
        # the parent's handlers must not run in the child
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        try:
            pipes.extend(os.pipe() for _ in range(3))
            pid = os.fork()
            if pid == 0:
                self._run(work, pipes)
        except OSError:
            for reading, _ in pipes:
                os.close(reading)
            raise
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            for _, writing in pipes:
                os.close(writing)
        child = self._running[name] = _Child(name, pid, pipes[0][0], pipes[1][0], pipes[2][0])
        for reading, _ in pipes:
            os.set_blocking(reading, False)
            child.unread[reading] = bytearray()
            self._selector.register(reading, selectors.EVENT_READ, child)

    def send(self, number: int) -> None:
        """Send a signal to every child."""
        for child in self._running.values():
            os.kill(child.pid, number)

    def events(self, seconds: float) -> Iterator[Line | Exit[T]]:
        """Wait at most this long for output or exits. A child's Exit comes after all of its lines."""
        for key, _ in self._selector.select(seconds):
            child: _Child = key.data
            if key.fd not in child.unread:
                continue
            yield from self._read(child, key.fd)

    def _read(self, child: _Child, pipe: int) -> Iterator[Line | Exit[T]]:
        data = os.read(pipe, _CHUNK)
        child.unread[pipe] += data
        if pipe == child.result:
            if not data:  # end of file
                yield from self._reap(child)
        elif data:
            whole, newline, child.unread[pipe] = child.unread[pipe].rpartition(b"\n")
            yield from _lines(child, pipe, whole + newline)
        else:
            yield from _lines(child, pipe, self._close(child, pipe))

    def _reap(self, child: _Child) -> Iterator[Line | Exit[T]]:
        """Yield the last lines of a child that has exited, and then its Exit.

        This does not wait for the end of its output, because an ssh master may keep the pipes open.
        """
        result = self._close(child, child.result)
        code = os.waitstatus_to_exitcode(os.waitpid(child.pid, 0)[1])
        del self._running[child.name]
        for pipe in list(child.unread):
            with suppress(BlockingIOError):
                for _ in range(_LAST_CHUNKS):
                    child.unread[pipe] += os.read(pipe, _CHUNK)
            yield from _lines(child, pipe, self._close(child, pipe))
        yield Exit(child.name, pickle.loads(result) if code == 0 else None, code)  # noqa: S301 - from our own fork

    def _close(self, child: _Child, pipe: int) -> bytearray:
        self._selector.unregister(pipe)
        os.close(pipe)
        return child.unread.pop(pipe)

    def _run(self, work: Callable[[], T], pipes: list[tuple[int, int]]) -> NoReturn:
        """The whole life of a child. It never returns into the parent's code."""
        code = 1
        try:
            inherited = [pipe for child in self._running.values() for pipe in child.unread]
            for pipe in (self._parent_alive, *inherited, *(reading for reading, _ in pipes)):
                os.close(pipe)
            stdout, stderr, result = (writing for _, writing in pipes)
            _leave_terminal(stdout, stderr)
            Thread(target=_detach_at_end_of, args=(self._parent_gone,), daemon=True).start()
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            data = pickle.dumps(work())
            with suppress(BrokenPipeError), os.fdopen(result, "wb", closefd=False) as stream:
                stream.write(data)
            code = 0
        except SystemExit as end:
            code = end.code if isinstance(end.code, int) and end.code else 1
        except Exception:  # noqa: BLE001 - a bug: its traceback goes to a file, not to the terminal
            notify(f"error: this is a bug in upgrade-cp; please report it with the file {keep_traceback()}")
        finally:
            os._exit(code)


def _lines(child: _Child, pipe: int, data: bytearray) -> Iterator[Line]:
    return (Line(child.name, line.decode(errors="replace"), pipe == child.stdout) for line in data.splitlines())


def _leave_terminal(stdout: int, stderr: int) -> None:
    """Start a new session, so that Ctrl-C reaches the child once, through the parent; and print to the pipes."""
    os.setsid()
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_DFL)
    for standard, opened in enumerate((os.open(os.devnull, os.O_RDONLY), stdout, stderr)):
        os.dup2(opened, standard)
    sys.stdin = os.fdopen(0, closefd=False)
    sys.stdout, sys.stderr = (
        os.fdopen(number, "w", buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)
        for number in (1, 2)
    )


def _detach_at_end_of(pipe: int) -> None:
    """Block until the parent has closed the pipe or died, then send SIGTERM to this process."""
    os.read(pipe, 1)
    os.kill(os.getpid(), signal.SIGTERM)
