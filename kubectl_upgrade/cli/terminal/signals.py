"""Runs a command's coroutine until it ends or a signal stops it, and prints what takes long meanwhile."""

import asyncio
import signal
import sys
import time
from collections.abc import Coroutine
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.start_time import seconds_since_start
from kubectl_upgrade.model.errors import StoppedError, TerminatedError
from kubectl_upgrade.model.text import duration
from kubectl_upgrade.world.pending import Wait, open_waits

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.world import World


_INTERRUPTED = 130  # the exit code of a shell after Ctrl-C
# a wait is printed after this time, so that no command is silent for longer than three seconds
_LATE_SECONDS = 2.0
# the same for a command's first waits, if starting has already used up that time
_SOONEST_SECONDS = 0.5
_LOOK_SECONDS = 0.2
# seconds until the next message, for a new wait and for the same one
_NEWS_SECONDS, _AGAIN_SECONDS = 10.0, 30.0


def wait_for[T](world: World, work: Coroutine[Any, Any, T], stop: Stop | None = None) -> T:
    """Wait until a coroutine has ended.

    With `stop`, Ctrl-C stops after the running step. A second Ctrl-C, SIGTERM or SIGHUP detaches at once, while scripts
    on nodes continue. All of them end a trial or a forecast. Without `stop`, Ctrl-C exits at once with 130.
    """
    return asyncio.run(_wait_for(world, work, stop))


async def _wait_for[T](world: World, work: Coroutine[Any, Any, T], stop: Stop | None) -> T:
    task = asyncio.ensure_future(work)
    messages = asyncio.create_task(_print_waits())
    detached_by: list[int] = []
    loop = asyncio.get_running_loop()

    def detach(number: int) -> None:
        detached_by.append(number)
        task.cancel()

    def interrupt() -> None:
        if stop is None or not stop.finishes_step or stop.reason:
            detach(signal.SIGINT)
            return
        stop.ask("stopped on request")
        notify("stopping after the running step, or now if it is a trial or forecast; Ctrl-C again detaches at once")

    loop.add_signal_handler(signal.SIGINT, interrupt)
    for number in (signal.SIGTERM, signal.SIGHUP):
        loop.add_signal_handler(number, detach, number)
    try:
        return await task
    except asyncio.CancelledError:
        if not detached_by:
            raise
        terminated = stop is not None and stop.sigterm_exits_143 and signal.SIGTERM in detached_by
        if stop is None or not stop.finishes_step:
            notify("interrupted; nothing was changed")
            sys.exit(TerminatedError.exit_code if terminated else _INTERRUPTED)
        raise (TerminatedError if terminated else StoppedError)(
            "detached; a step that was running on a node continues there, unless it is a trial or forecast",
            fix=f"run {stop.command} again to attach to it",
        ) from None
    finally:
        messages.cancel()
        await world.close()


async def _print_waits() -> None:
    """Print what a command is waiting for, and when it will give up. Runs until it is cancelled."""
    said, at = "", float("-inf")
    began, startup = time.monotonic(), seconds_since_start()
    while True:
        await asyncio.sleep(_LOOK_SECONDS)
        now = time.monotonic()
        patience = patience_seconds(startup, now - began)
        late = [wait for wait in open_waits() if now - wait.late >= patience]
        if not late or is_prompting():
            said = "" if now - at >= _AGAIN_SECONDS else said
            continue
        first = late[0]
        if first.what != said and now - at >= _NEWS_SECONDS:
            notify(_line(late, now))
            said, at = first.what, now
        elif first.what == said and first.ends and now - at >= _AGAIN_SECONDS:
            notify(f"{first.what} (for {duration(now - first.began)}; timeout in {duration(max(0, first.ends - now))})")
            at = now


def patience_seconds(startup: float, running: float) -> float:
    """How late a response must be to be reported, after a command has taken `startup` seconds to start its work."""
    is_first_silence = startup and running < 2 * _LATE_SECONDS and startup + running >= _LATE_SECONDS
    return _SOONEST_SECONDS if is_first_silence else _LATE_SECONDS


def _line(late: list[Wait], now: float) -> str:
    """A message about the oldest wait, with the number of the others."""
    first, others = late[0], len({wait.what for wait in late}) - 1
    if first.routine and now - first.late < _NEWS_SECONDS:
        return f"{first.what}{f' and {others} more' if others else ''} ..."
    also = f", and for {others} more" if others else ""
    ends = f", timeout at {_time_of_day(first.ends - now)}" if first.ends else ""
    return f"{first.what}{also} (since {_time_of_day(first.began - now)}{ends} UTC)"


def _time_of_day(seconds: float) -> str:
    return f"{datetime.now(UTC) + timedelta(seconds=seconds):%H:%M:%S}"


async def ask(question: str) -> str:
    """Ask a question on the terminal and return the answer. Signals can interrupt the wait."""
    loop = asyncio.get_running_loop()
    answer: asyncio.Future[str] = loop.create_future()
    with suppress(OSError):
        sys.stderr.write(question)
        sys.stderr.flush()

    def read() -> None:
        if not answer.done():
            answer.set_result(sys.stdin.readline())

    loop.add_reader(sys.stdin, read)
    try:
        return (await answer).strip()
    finally:
        loop.remove_reader(sys.stdin)
