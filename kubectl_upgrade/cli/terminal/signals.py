"""Runs a command's coroutine until it ends or a signal stops it, and prints what takes long meanwhile."""

import asyncio
import signal
import sys
import time
from collections.abc import Coroutine
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

from kubectl_upgrade.cli.terminal.ended_runs import close_ended_run
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.silence import FAILURE_SECONDS, LONGEST_SECONDS, Silence
from kubectl_upgrade.cli.terminal.start_time import seconds_since_start
from kubectl_upgrade.model.errors import AccessError, StoppedError, TerminatedError, UpgradeError
from kubectl_upgrade.text.formatting import duration
from kubectl_upgrade.world.pending import Wait, open_waits

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.run import Stop
    from kubectl_upgrade.world import World


_INTERRUPTED = 130  # the exit code of a shell after Ctrl-C
# a wait is printed after this time, so that no terminal is silent for longer than three seconds
_LATE_SECONDS = 2.0
# the shorter delay for a command's first waits, if its start-up has already used up that time
_SOONEST_SECONDS = 0.5
_LOOK_SECONDS = 0.2
# on a terminal, the least time between messages about different waits
_NEWS_SECONDS = 10.0
# the log of a run leaves out shorter waits, because each restart of an API server causes some
_RUN_LATE_SECONDS = 10.0


def wait_for[T](world: World, work: Coroutine[Any, Any, T], stop: Stop | None = None) -> T:
    """Run a coroutine, return its result, and close the World's connections.

    With `stop`, Ctrl-C stops after the running step, or after a node whose restart has begun. A second Ctrl-C, SIGTERM
    or SIGHUP *detaches*: the command exits at once, while scripts on nodes continue. Any of these signals ends a trial
    or a drain forecast, which only test a copy of the cluster. Without `stop`, Ctrl-C exits at once with 130.
    """
    return asyncio.run(_wait_for(world, work, stop))


async def _then_close_ended_run[T](world: World, work: Coroutine[Any, Any, T]) -> T:
    """Await the work, then close the local record of a run that has ended on another machine.

    Every command that reaches the cluster does this, except `apply`, which needs the record and closes it itself.
    """
    try:
        result = await work
    except AccessError, StoppedError:
        raise
    except UpgradeError:
        await close_ended_run(world)
        raise
    await close_ended_run(world)
    return result


async def _wait_for[T](world: World, work: Coroutine[Any, Any, T], stop: Stop | None) -> T:
    task = asyncio.ensure_future(work if stop and stop.command == "apply" else _then_close_ended_run(world, work))
    messages = asyncio.create_task(_print_waits(is_run=stop is not None))
    detached_by: list[int] = []
    loop = asyncio.get_running_loop()

    def detach(number: int) -> None:
        detached_by.append(number)
        task.cancel()

    def interrupt() -> None:
        if stop is None or not stop.finishes_step or stop.reason:
            detach(signal.SIGINT)
            return
        notify(f"{stop.interrupt()}; Ctrl-C again detaches at once")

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


async def _print_waits(*, is_run: bool) -> None:
    """Print what a command is waiting for, and when it will give up. Runs until it is cancelled."""
    printer = WaitPrinter(time.monotonic(), on_terminal=sys.stderr.isatty(), is_run=is_run)
    while True:
        await asyncio.sleep(_LOOK_SECONDS)
        if not is_prompting():
            printer.look(open_waits(), time.monotonic())


class WaitPrinter:
    """Prints what the command is waiting for, when that takes long.

    A `Wait` is a pending request or a series of retries. It is *routine* if it often takes a few seconds on a healthy
    cluster. A log, unlike a terminal, gets a line for a routine wait only if it hangs, or if nothing else is printed.
    """

    def __init__(self, now: float, *, on_terminal: bool, is_run: bool) -> None:
        self._on_terminal, self._is_run = on_terminal, is_run
        self._began, self._startup = now, seconds_since_start()
        self._said, self._said_at = "", float("-inf")
        self._silence = Silence()

    def look(self, waits: list[Wait], now: float) -> None:
        """Print a line if one is due. `waits`: the oldest first."""
        is_silent = not self._on_terminal and self._silence.seconds(now) >= LONGEST_SECONDS
        late = [wait for wait in waits if now - wait.late >= self._patience(wait, now)]
        if is_silent and not late:
            late = waits[:1]
        since = now - self._said_at
        if not late:
            self._said = "" if since >= FAILURE_SECONDS else self._said
            return
        late.sort(key=lambda wait: wait.routine)  # a failure says more than the work that it delays
        first = late[0]
        # announce a new wait, or else remind the user of the one that was announced last
        if first.what != self._said and since >= (_NEWS_SECONDS if self._on_terminal else FAILURE_SECONDS):
            notify(_line(late, now))
        elif since >= FAILURE_SECONDS and (first.ends or is_silent):
            ends = f"; timeout in {duration(max(0, first.ends - now))}" if first.ends else ""
            notify(f"{first.what} (for {duration(now - first.began)}{ends})")
        else:
            return
        self._said, self._said_at = first.what, now

    def _patience(self, wait: Wait, now: float) -> float:
        """Return how many seconds overdue this wait must be before it is printed."""
        if not self._on_terminal and wait.routine:
            return LONGEST_SECONDS
        if not self._on_terminal and self._is_run:
            return _RUN_LATE_SECONDS
        return patience_seconds(self._startup, now - self._began)


def patience_seconds(startup: float, running: float) -> float:
    """Return how many seconds overdue a response must be before it is reported.

    `startup` is the time that the command took to start its work, and `running` the time since then. The result is
    shorter just after a slow start, because the user has already waited without any output.
    """
    is_first_silence = startup and running < 2 * _LATE_SECONDS and startup + running >= _LATE_SECONDS
    return _SOONEST_SECONDS if is_first_silence else _LATE_SECONDS


def _line(late: list[Wait], now: float) -> str:
    """A message about the first wait, with the number of the others."""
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
