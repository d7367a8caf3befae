"""Live progress on a terminal: finished steps scroll up, and running ones stay below them.

A *target* is what a stage of the plan works on: usually a node, sometimes the cluster as a whole.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.table import Table
from rich.text import Text

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.wrapping import wrap_message
from kubectl_upgrade.engine.run_state.events import Estimate, Note, StageBegins, StepEnds, StepSays, TargetEnds
from kubectl_upgrade.report.progress import ProgressTracker
from kubectl_upgrade.text.formatting import duration, escape_for_terminal, some_of
from kubectl_upgrade.text.redaction import redacted

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.report.progress import TargetInProgress
    from kubectl_upgrade.world import Clock

# real seconds between two redraws, also in a rehearsal
_REDRAW_SECONDS = 0.25
_MINUTE = 60
# lines that are not about running targets, and the minimum number of lines for those
_OTHER_LINES, _LEAST_TARGET_LINES = 8, 3
_NARROW = 60
_TIME_WIDTH = len("00:00:00  ")
_STYLES = {"done": "green", "skipped": "yellow", "failed": "bold red", "stopped": "yellow"}


class LiveProgress:
    """Draws a run's progress on a terminal. `close` removes the live part; the lines above it stay."""

    def __init__(
        self,
        clock: Clock,
        plan: Plan,
        plain: Watch,
        *,
        verbose: bool,
        ticks: bool = True,
        brief: bool = False,
        console: Console | None = None,
    ) -> None:
        """`plain` prints events as plain lines, and takes over if drawing fails.

        With `ticks`, a timer redraws too. Rehearsals have none, as it would change the order of simulated events.
        With `brief`, no line is printed for a node that has finished a stage.
        """
        self._clock, self._verbose, self._ticks, self._brief = clock, verbose, ticks, brief
        self._tracker = ProgressTracker(plan, clock.monotonic())
        self._console = console or Console(stderr=True, highlight=False)
        self._live = Live(console=self._console, auto_refresh=False, transient=True, redirect_stdout=False)
        self._plain, self._broken = plain, False
        self._timer: asyncio.TimerHandle | None = None
        self._drawn = 0.0

    def __call__(self, event: Event) -> None:
        if self._broken:
            self._plain(event)
            return
        with self._fall_back_to_lines():
            self._take(event)

    @contextmanager
    def _fall_back_to_lines(self) -> Iterator[None]:
        """If drawing fails, print plain lines from then on: a lost terminal must never end a run."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 - no error in drawing may end the run
            self._broken = True
            with suppress(Exception):
                self._live.stop()
            notify(f"cannot show live progress, switching to plain output: {error!r}")

    def _take(self, event: Event) -> None:
        now = self._clock.monotonic()
        if not self._live.is_started:
            self._live.start()
            self._tick()
        line = self._line(event, now)
        self._tracker.take(event, now)
        if line is not None:
            self._console.print(Text(f"{self._clock.now():%H:%M:%S}  ", style="dim") + line, soft_wrap=True)
        if line is not None or time.monotonic() - self._drawn > _REDRAW_SECONDS:
            self.draw()

    def close(self) -> None:
        """Remove the live part from the terminal."""
        if self._timer is not None:
            self._timer.cancel()
        self._ticks = False
        with self._fall_back_to_lines():
            self._live.stop()

    def _tick(self) -> None:
        if self._ticks and not self._broken:
            with self._fall_back_to_lines():
                self.draw()
            self._timer = asyncio.get_running_loop().call_later(_REDRAW_SECONDS, self._tick)

    def draw(self) -> None:
        """Redraw the live part."""
        self._drawn = time.monotonic()
        self._live.update(Group(*self._live_part()), refresh=not is_prompting())

    def _line(self, event: Event, now: float) -> Text | None:
        """The line that an event leaves on the terminal, or None."""
        line: Text | None = None
        match event:
            case StageBegins(hop, stage, targets):
                line = Text(self._wrapped(f"{hop}/{stage}: {some_of(targets)}"), style="bold")
            case TargetEnds(_, _, target, how) if how != "done" or not self._brief:
                took = duration(now - self._tracker.at_work[target].came)
                line = Text(f"  {target:<12} ") + Text(how, style=_STYLES[how]) + Text(f" after {took}")
            case StepEnds(step_id, "failed", seconds):
                line = Text(f"  {step_id.target:<12} {step_id.step} failed after {duration(seconds)}", style="bold red")
            case StepEnds(step_id, _, seconds) if self._verbose:
                line = Text(f"  {step_id.target:<12} {step_id.step}: {duration(seconds)}", style="dim")
            case StepSays(step_id, said) if self._verbose:
                line = Text(self._wrapped(f"  {step_id.target:<12} | {said}"), style="dim")
            case Note(said) | Estimate(line=said):
                line = Text(self._wrapped(said))
        return line

    def _wrapped(self, text: str) -> str:
        """Text that fits beside the time of day."""
        return wrap_message(_clean(text), self._console.width - _TIME_WIDTH).replace("\n", "\n" + " " * _TIME_WIDTH)

    def _live_part(self) -> Iterator[RenderableType]:
        """Yield the lines that are redrawn: stage and time, the bar, running targets, the API, and the next stage."""
        tracker, now = self._tracker, self._clock.monotonic()
        passed, left = now - tracker.began, tracker.left(now)
        is_late = any(tracker.is_late(target, now) for target in tracker.at_work.values())
        yield Text()
        yield _sides(
            f"{tracker.stage or 'locking the cluster'}, stage {max(1, tracker.number)} of {tracker.stages}",
            f"{duration(passed)}, {'at least' if is_late else 'about'} {_rough(left)} left",
            self._console.width,
        )
        yield self._bar(passed / (passed + left))
        shown = max(_LEAST_TARGET_LINES, self._console.height - _OTHER_LINES) // 2
        longest = sorted(tracker.at_work.values(), key=lambda target: (not target.step, target.since))
        for target in longest[:shown]:
            yield from self._at_work(target, now)
        if longest[shown:]:
            steps = Counter(target.title for target in longest[shown:])
            counts = ", ".join(f"{count} {title}" for title, count in steps.most_common())
            yield _cut(f"{len(longest) - shown} more: {counts}")
        yield _cut(self._stage_counts())
        yield self._api()
        stage, targets = tracker.following
        if stage:
            yield _cut(f"next  {stage}: {some_of(targets)}", "dim")

    def _at_work(self, target: TargetInProgress, now: float) -> Iterator[RenderableType]:
        """Yield the line of a running target, with its step and its time, and below it the step's last message."""
        passed, usual = now - target.since, self._tracker.expected(target)
        late = self._tracker.is_late(target, now)
        elapsed = duration(passed) + (f" of about {_rough(usual)}" if usual > 1 else "")
        if late and (drain := self._tracker.drain_of(target)):
            limits = dict.fromkeys(map(duration, (drain.timeout_seconds, drain.cap_seconds)))
            elapsed = f"{duration(passed)}, timeout {' to '.join(limits)}"
        number = f" ({target.number}/{target.of})" if target.number and self._console.width >= _NARROW else ""
        yield _sides(
            f"{target.target}  {target.title}{number}", elapsed, self._console.width, "yellow" if late else "cyan"
        )
        if target.said:
            yield _cut(f"    {target.said}", "dim")

    def _bar(self, share: float) -> Text:
        """A progress bar that is readable without colours."""
        done, open_ = ("━", "─") if self._console.encoding.startswith("utf") else ("#", "-")
        width = self._console.width
        return Text(done * round(width * share), "cyan", no_wrap=True) + Text(open_ * round(width * (1 - share)), "dim")

    def _stage_counts(self) -> str:
        """How many targets of the stage are done, running and waiting."""
        ended = ", ".join(f"{count} {how}" for how, count in self._tracker.ended.items()) or "0 done"
        return f"nodes {ended}, {len(self._tracker.at_work)} running, {self._tracker.waiting} waiting"

    def _api(self) -> Text:
        api = self._tracker.api
        if not api.requests:
            return _cut("API   not measured yet", "dim")
        if api.silent:
            return _cut(f"API   unavailable for {duration(api.silent)}", "bold red")
        longest = f", longest gap {api.longest:.1f} s" if api.failed else ""
        return _cut(f"API   available; {api.requests} requests, {api.failed} failed{longest}")


def _rough(seconds: float) -> str:
    """Round to minutes: the estimate is not more precise than that, and changing seconds are distracting."""
    if seconds < _MINUTE:
        return duration(max(1, seconds))
    return duration(_MINUTE * round(seconds / _MINUTE))


def _clean(text: str) -> str:
    """Remove secrets and control characters."""
    return escape_for_terminal(redacted(text))


def _cut(text: str, style: str = "") -> Text:
    """One line of cleaned text, which ends in an ellipsis if it is too wide for the terminal."""
    return Text(_clean(text).replace("\n", " "), style=style, no_wrap=True, overflow="ellipsis")


def _sides(left: str, right: str, width: int, style: str = "bold") -> RenderableType:
    """Two texts on one line, or on two lines if the terminal is narrow."""
    if width < _NARROW:
        return Group(_cut(left, style), _cut(f"    {right}"))
    line = Table.grid(expand=True, padding=(0, 0, 0, 2))
    line.add_column(ratio=1, no_wrap=True, overflow="ellipsis")
    line.add_column(justify="right", no_wrap=True)
    line.add_row(Text(_clean(left), style=style), Text(right))
    return line
