"""Runs a directory of plans, each cluster in a child process, and prints their output after their context's name."""

import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.silence import LONGEST_SECONDS
from kubectl_upgrade.cli.waves.children import STOP_SIGNALS, Children, Exit, Line
from kubectl_upgrade.cli.waves.counter import quiet_seconds
from kubectl_upgrade.cli.waves.directory import Member, Wave
from kubectl_upgrade.engine.campaigns.campaign import ClusterState
from kubectl_upgrade.operations.wave_queue import WaveQueue
from kubectl_upgrade.text.formatting import several, some_of

# how long a signal may go unnoticed
_TICK_SECONDS = 0.1


class Runner:
    """Starts clusters from the queue until it is empty, too many have failed, or a signal arrives; then waits for them.

    Ctrl-C is passed on to every cluster, which stops as a single `apply` does. A second Ctrl-C, SIGTERM or SIGHUP makes
    all of them detach: they exit at once, while steps that are running on nodes continue there.
    """

    def __init__(self, wave: Wave, queue: WaveQueue, work: Callable[[Member], ClusterState], parallel: int) -> None:
        self.signals: list[int] = []
        """those that have arrived, in order"""
        self._members = {member.context: member for member in wave.members}
        self._queue = queue
        self._work = work
        self._parallel = parallel
        self._width = max(map(len, self._members))
        self._running: dict[str, None] = {}
        self._passed_on = 0
        self._printed_at = time.monotonic()
        self._summary = ""
        """the last line about the running clusters"""

    def run(self) -> None:
        """Return when no child is left. The queue then has the state of every cluster."""
        with self._catching_signals(), Children[ClusterState]() as children:
            while True:
                self._start_next(children)
                if not children:
                    return
                for event in children.events(_TICK_SECONDS):
                    if isinstance(event, Line):
                        self._relay(event)
                    else:
                        self._finish(event)
                self._pass_on_signals(children)
                self._break_silence()

    @contextmanager
    def _catching_signals(self) -> Iterator[None]:
        # `nohup` has asked to ignore SIGHUP
        caught = [
            signum for signum in STOP_SIGNALS if signum != signal.SIGHUP or signal.getsignal(signum) != signal.SIG_IGN
        ]
        before = {signum: signal.signal(signum, lambda number, _: self.signals.append(number)) for signum in caught}
        try:
            yield
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    def _start_next(self, children: Children[ClusterState]) -> None:
        while not self.signals and len(children) < self._parallel and (context := self._queue.take()):
            try:
                children.start(context, partial(self._work, self._members[context]))
            except OSError as error:
                self._queue.put_back(context)
                self._parallel = len(children)
                self._notify(
                    f"warning: cannot start a process for {context}: {error.strerror}; "
                    f"continuing with {several(self._parallel, 'cluster')} at a time"
                )
            else:
                self._running[context] = None
                self._notify(f"{context:<{self._width}}  starting; {self._counts()}")

    def _relay(self, line: Line) -> None:
        if line.stdout:  # an event of `--progress json`, which names its context
            write_line(line.text)
            self._printed_at = time.monotonic()
        elif line.text:
            self._notify(f"{line.name:<{self._width}}  {line.text}")

    def _finish(self, ended: Exit[ClusterState]) -> None:
        """Record and print the state of a cluster whose process has exited, with or without a result."""
        context, halted = ended.name, self._queue.halted
        before = self._queue.states[context]
        del self._running[context]
        if ended.result is not None:
            state = ended.result
        elif self.signals:
            state = replace(before, state="stopped", message="interrupted", approval="")
        else:  # nobody knows what it has changed
            state = ClusterState(state="failed", changed=True, message=f"its process {ended}")
        self._queue.finish(context, state)
        state = self._queue.states[context]
        self._notify(f"{context:<{self._width}}  {state.state}; {self._counts()}")
        if self._queue.halted and not halted and self._queue.queued:
            failed = some_of(self._queue.failures)
            self._notify(
                f"more clusters have failed than --max-failures allows ({failed}): no more clusters will start"
            )

    def _pass_on_signals(self, children: Children[ClusterState]) -> None:
        while self._passed_on < len(self.signals):
            gentle = self._passed_on == 0 and self.signals[0] == signal.SIGINT
            self._passed_on += 1
            children.send(signal.SIGINT if gentle else signal.SIGTERM)
            self._notify(
                "no more clusters will start; running ones stop as soon as that is safe. Ctrl-C again detaches at once"
                if gentle
                else "detaching from all clusters; steps that are running on nodes continue there"
            )

    def _break_silence(self) -> None:
        """Print which clusters are still running, if nothing has been printed for a while."""
        now = time.monotonic()
        if not self._running or is_prompting() or now - self._printed_at < quiet_seconds():
            return
        line = f"waiting for {some_of(list(self._running))}; {self._counts()}"
        if line != self._summary or now - self._printed_at >= LONGEST_SECONDS:
            self._summary = line
            self._notify(line)

    def _counts(self) -> str:
        return f"{len(self._running)} running, {len(self._queue.queued)} queued"

    def _notify(self, line: str) -> None:
        notify(line)
        self._printed_at = time.monotonic()


def write_line(text: str) -> None:
    """Print a line to stdout. A closed stdout never ends a run."""
    with suppress(OSError):
        print(text, file=sys.stdout, flush=True)
