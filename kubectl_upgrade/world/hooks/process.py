"""Runs a hook in its own session, and reads its output."""

import asyncio
import os
import signal
import subprocess
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Thread

from kubectl_upgrade.text.redaction import redacted

# The shell script that starts the hook, which is its $0. Its standard input is a pipe from this process, which closes
# when this process exits for any reason. The script:
# 1. moves that pipe to descriptor 3, and gives the hook /dev/null instead;
# 2. starts a watcher that waits for the pipe to close and then terminates the session, because the next `apply` starts
# the hook again. If pkill does not support sessions, it terminates the process group. The outer parentheses keep the
# watcher from being the hook's child;
# 3. executes the hook.
_WATCHED = (
    'exec 3<&0 </dev/null; ( (read -r _ <&3; pkill -TERM -s 0 || kill -TERM 0) >/dev/null 2>&1 & ); exec "$0" 3<&-'
)
_SECONDS_TO_END = 10.0
# how long to wait for processes that a hook leaves behind, which may have started their own session
_SECONDS_TO_FOLLOW = 1.0
# of a long output, only this many bytes at its beginning and at its end are kept
_FIRST, _LAST = 1 << 20, 1 << 16


async def run_process(
    program: Path, environment: Mapping[str, str], limit_seconds: float, progress: Callable[[str], None]
) -> int | None:
    """Run the executable and return its exit code, or None on timeout. Its whole session is terminated afterwards."""
    output, written = os.pipe()
    watched, alive = os.pipe()
    reader = _Reader(output, progress)
    try:
        process = _start(program, environment, watched, written)
        exited = _exit_of(process)
        in_time = await _within(limit_seconds, exited)
        _signal(process.pid, signal.SIGTERM)
        await _within(_SECONDS_TO_FOLLOW if in_time else _SECONDS_TO_END, exited, reader.ended)
        _signal(process.pid, signal.SIGKILL)
        await exited.wait()
        if not in_time:
            return None
        # as in a shell, termination by a signal gives 128 plus the signal's number
        return process.returncode if process.returncode >= 0 else 128 - process.returncode
    finally:
        os.close(alive)
        reader.close()


def _start(program: Path, environment: Mapping[str, str], watched: int, written: int) -> subprocess.Popen[bytes]:
    """Start the executable with these ends of the two pipes, and close them in this process."""
    try:
        return subprocess.Popen(  # noqa: S603 - the operator's own file, which the plan names by its hash
            ["/bin/sh", "-c", _WATCHED, str(program)],
            stdin=watched,
            stdout=written,
            stderr=written,
            env=environment,
            start_new_session=True,  # the hook must not get Ctrl-C, which only stops us after this step
        )
    finally:
        os.close(watched)
        os.close(written)


def _exit_of(process: subprocess.Popen[bytes]) -> asyncio.Event:
    """An event that is set when the process exits. A second Ctrl-C exits without waiting for it."""
    exited, loop = asyncio.Event(), asyncio.get_running_loop()

    def wait() -> None:
        process.wait()
        with suppress(RuntimeError):  # the loop has ended
            loop.call_soon_threadsafe(exited.set)

    Thread(target=wait, daemon=True).start()
    return exited


async def _within(seconds: float, *events: asyncio.Event) -> bool:
    """Wait up to `seconds` for all events. Returns whether all were set in time."""
    try:
        async with asyncio.timeout(seconds):
            for event in events:
                await event.wait()
    except TimeoutError:
        return False
    return True


def _signal(session: int, number: int) -> None:
    """Signal every process group of the session: commands such as GNU timeout create their own."""
    groups = {session}
    for pid in _processes():
        with suppress(ProcessLookupError, PermissionError):
            if os.getsid(pid) == session:
                groups.add(os.getpgid(pid))
    for group in groups:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(group, number)


def _processes() -> list[int]:
    if Path("/proc/self").exists():
        return [int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit()]
    # macOS has no /proc
    listed = subprocess.run(["/bin/ps", "-A", "-o", "pid="], capture_output=True, check=False)
    return [int(pid) for pid in listed.stdout.split()]


class _Reader:
    """Reads a pipe on the event loop, and forwards whole lines with secrets redacted."""

    def __init__(self, pipe: int, progress: Callable[[str], None]) -> None:
        self.ended = asyncio.Event()
        self._pipe = pipe
        self._progress = progress
        self._size = 0
        self._waiting = b""
        """data that was read but not forwarded yet"""
        os.set_blocking(pipe, False)
        asyncio.get_running_loop().add_reader(pipe, self._read)

    def _read(self) -> bool:
        """Read once; False if there is nothing to read."""
        try:
            data = os.read(self._pipe, _LAST)
        except BlockingIOError:
            return False
        if not data:
            asyncio.get_running_loop().remove_reader(self._pipe)
            self.ended.set()
            return False
        self._waiting += data
        self._size += len(data)
        if self._size <= _FIRST:
            whole = _whole(self._waiting)
            self._pass_on(self._waiting[:whole])
            self._waiting = self._waiting[whole:]
        else:
            self._waiting = self._waiting[-_LAST:]
        return True

    def close(self) -> None:
        """Pass on what is left, and close the pipe."""
        for _ in range(_FIRST // _LAST):  # a process that has left the session may continue to write
            if self.ended.is_set() or not self._read():
                break
        asyncio.get_running_loop().remove_reader(self._pipe)
        os.close(self._pipe)
        if self._size > _FIRST:
            self._progress(f"[output truncated: the hook printed {self._size} bytes]")
            self._waiting = _after_cut(self._waiting)
        self._pass_on(self._waiting)

    def _pass_on(self, data: bytes) -> None:
        if data:
            self._progress(redacted(data.decode(errors="replace")))


def _whole(data: bytes) -> int:
    """The length of the part that can be redacted now: whole lines, and a private key only once it is complete."""
    end = data.rfind(b"\n") + 1
    key = data.rfind(b"-----BEGIN", 0, end)
    return data.rfind(b"\n", 0, key) + 1 if key >= 0 and b"-----END" not in data[key:end] else end


def _after_cut(data: bytes) -> bytes:
    """Drop the partial first line, and a private key without its header: redaction would not recognise them."""
    data = data[data.find(b"\n") + 1 :]
    end = data.find(b"-----END")
    return data[end:] if end >= 0 and b"-----BEGIN" not in data[:end] else data
