"""Shows the progress of a run: live on a terminal, as lines of text, or as JSON events."""

import asyncio
import os
import sys
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from typing import TYPE_CHECKING, Any

import typer

from kubectl_upgrade.cli.terminal.output import ProgressForm, json_line, notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.silence import PROGRESS_SECONDS, Silence
from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.engine.run_state.events import (
    ApiAsked,
    Estimate,
    Note,
    StageBegins,
    StepBegins,
    StepEnds,
    StepSays,
    StepWaits,
    TargetBegins,
    TargetEnds,
)
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.text.formatting import duration, some_of
from kubectl_upgrade.text.redaction import redacted

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.world import Clock

# a step is slow after this time
_SLOW_SECONDS = 60.0
# a wait that has reported no failure for this time is over
_STALE_SECONDS = 30.0
_TICK_SECONDS = 0.5
# an API outage is printed after this time: a load balancer needs some seconds to notice a stopped server
_SILENT_SECONDS = 5.0


@contextmanager
def show_progress(
    clock: Clock,
    plan: Plan,
    form: ProgressForm,
    *,
    verbose: bool = False,
    ticks: bool = True,
    brief: bool = False,
    context: str = "",
) -> Iterator[Watch]:
    """Yield the function that prints a run's events in the chosen form.

    `ticks` enables timers. It is False for a rehearsal, whose time is simulated.
    With `brief`, a terminal gets no line for a node that has finished a stage.
    """
    minor = {str(hop.id_of(stage)) for hop in plan.hops for stage in hop.stages if not stage.changes_targets}
    plain = PlainProgress(clock, verbose=verbose, ticks=ticks, minor_stages=minor)
    if form == "json":
        events = JsonProgress(clock, context)
        with events.begin_and_end(plan, rehearsal=not ticks):
            yield events
    elif form == "auto" and sys.stderr.isatty() and os.environ.get("TERM") != "dumb":
        from kubectl_upgrade.cli.terminal.live_progress import LiveProgress

        live = LiveProgress(clock, plan, plain, verbose=verbose, ticks=ticks, brief=brief)
        with closing(plain), closing(live):
            yield live
    else:
        with closing(plain):
            yield plain


@dataclass(slots=True)
class Throttle:
    """Selects the results of the availability probe that are worth a line: the start and the end of an API outage.

    The probe sends two kinds of requests, `reads` and `writes`, every second.
    """

    unavailable: set[str] = field(default_factory=set)
    """the kinds of requests that keep failing"""
    recovered_by: str = ""
    """the kind whose response ended the last outage, until the other kind has had a result too"""

    def api(self, event: ApiAsked) -> bool:
        """Record one result, and return whether the API has just become unavailable, or available again."""
        was_unavailable = bool(self.unavailable)
        if self.recovered_by not in {"", event.kind}:
            self.recovered_by = ""  # this request may have been sent during the outage
        elif event.answered:
            self.unavailable.discard(event.kind)
        elif event.silent >= _SILENT_SECONDS:
            self.unavailable.add(event.kind)
        if was_unavailable and not self.unavailable:
            self.recovered_by = event.kind
        return was_unavailable != bool(self.unavailable)


@dataclass(slots=True)
class _RunningStep:
    target: str
    name: str
    began: float
    due: float
    """when its next progress line is printed, even if other lines are printed meanwhile"""
    missing: str = ""
    """what it last reported to be waiting for; empty if nothing"""
    missing_at: float = 0.0

    def report(self, now: float) -> str:
        """Return its progress line. The next is due when it has run twice as long, so as not to flood the log."""
        self.due = now + max(_SLOW_SECONDS, now - self.began)
        elapsed = duration(now - self.began)
        is_waiting = self.missing and now - self.missing_at <= _STALE_SECONDS
        state = f"is waiting ({elapsed}): {self.missing}" if is_waiting else f"is running ({elapsed})"
        return f"  {self.target:<10} {self.name} {state}"


class PlainProgress:
    """Prints a log with the time of day (UTC): stages, finished nodes, messages, and steps that are slow or fail."""

    def __init__(self, clock: Clock, *, verbose: bool, ticks: bool = False, minor_stages: Collection[str] = ()) -> None:
        """`verbose`: also print every step, and the output of scripts on the nodes. A terminal always gets the steps.

        `ticks`: report slow steps by a timer, and not only when an event arrives. `close` stops the timer.
        `minor_stages`: those that change no node, as HOP/STAGE. A node that finishes one of them gets no line.
        """
        self._clock, self._verbose, self._ticks, self._minor_stages = clock, verbose, ticks, minor_stages
        self._every_step = verbose or sys.stderr.isatty()
        self._throttle, self._silence = Throttle(), Silence()
        self._timer: asyncio.TimerHandle | None = None
        self._looked_at = float("-inf")
        self._steps: dict[str, _RunningStep] = {}
        """by target, the oldest first"""
        self._targets: dict[str, float] = {}
        """those in progress → when they began"""
        self._stage_size = self._finished = 0

    def __call__(self, event: Event) -> None:
        now = self._clock.monotonic()
        if line := self._line(event, now):
            self._print(line)
        self._take(event, now)
        if self._ticks and self._timer is None:
            self._tick()
        elif now - self._looked_at >= _TICK_SECONDS:
            self._report_slow_work()

    def close(self) -> None:
        """Stop the timer."""
        if self._timer is not None:
            self._timer.cancel()

    def _tick(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(_TICK_SECONDS, self._tick)
        self._report_slow_work()

    def _print(self, line: str) -> None:
        notify(f"{self._clock.now():%H:%M:%S}  {line}")
        self._silence.seconds(self._clock.monotonic())

    def _line(self, event: Event, now: float) -> str:
        """Return the line for an event, or an empty string if it gets none."""
        line = ""
        match event:
            case StageBegins(hop, stage, targets):
                line = f"{hop}/{stage}: {some_of(targets)}"
            case TargetEnds(hop, stage, target, how) if how != "done" or f"{hop}/{stage}" not in self._minor_stages:
                line = f"  {target:<10} {how} after {duration(now - self._targets.get(target, now))}"
            case StepBegins(step_id, title) if self._every_step:
                line = f"  {step_id.target:<10} {title} ..."
            case StepEnds(step_id, "already", _):
                line = f"  {step_id.target:<10} {step_id.step}: already done" if self._every_step else ""
            case StepEnds(step_id, how, seconds) if self._every_step or how == "failed" or seconds >= _SLOW_SECONDS:
                line = f"  {step_id.target:<10} {step_id.step}: {how} in {seconds:.1f} s"
            case StepSays(step_id, said) if self._verbose:
                line = f"  {step_id.target:<10} | {said}"
            case ApiAsked() if self._throttle.api(event):
                what = "is available again after" if event.answered else "has been unavailable for"
                line = f"the API {what} {duration(event.silent)}"
            case Note(said) | Estimate(line=said):
                line = said
        return line

    def _take(self, event: Event, now: float) -> None:
        """Update the record of the targets and steps that are in progress."""
        match event:
            case StageBegins(_, _, targets):
                self._stage_size, self._finished = len(targets), 0
            case TargetBegins(_, _, target):
                self._targets[target] = now
            case TargetEnds(_, _, target, how):
                self._targets.pop(target, None)
                self._steps.pop(target, None)
                self._finished += how == "done"
            case StepBegins(step_id, _):
                self._steps.pop(step_id.target, None)
                self._steps[step_id.target] = _RunningStep(step_id.target, step_id.step, now, now + _SLOW_SECONDS)
            case StepWaits(step_id, missing) if step := self._steps.get(step_id.target):
                step.missing, step.missing_at = missing, now
            case StepEnds(step_id, _, _):
                self._steps.pop(step_id.target, None)

    def _report_slow_work(self) -> None:
        now = self._looked_at = self._clock.monotonic()
        if is_prompting():
            return
        for step in self._steps.values():
            if now >= step.due:
                self._print(step.report(now))
        if self._silence.seconds(now) >= PROGRESS_SECONDS:
            self._print(self._oldest_work(now))

    def _oldest_work(self, now: float) -> str:
        """Describe the step or target that has been running longest, for a log that has been silent for too long."""
        counts = f"; {self._finished} of {self._stage_size} nodes done" if self._stage_size > 1 else ""
        if self._steps:
            return next(iter(self._steps.values())).report(now) + counts
        if self._targets:
            return f"  {next(iter(self._targets)):<10} waiting for safety checks{counts}"
        return "still running"


class JsonProgress:
    """Prints one JSON object per line to stdout. docs/reference/output.md describes the fields."""

    def __init__(self, clock: Clock, context: str = "") -> None:
        self._clock = clock
        self._context = {"context": context} if context else {}
        self._throttle = Throttle()
        self._missing: dict[str, str] = {}

    def __call__(self, event: Event) -> None:
        match event:
            case ApiAsked() if not self._throttle.api(event):
                return
            case StepWaits(step_id, missing):
                if self._missing.get(step_id.target) == missing:
                    return
                self._missing[step_id.target] = missing
            case StepBegins(step_id, _):
                self._missing.pop(step_id.target, None)
        fields: dict[str, Any] = {camel(key): _plain(part) for key, part in asdict(event).items()}
        place = fields.pop("id", {})
        self.write(_kebab(type(event).__name__), **place, **fields)

    @contextmanager
    def begin_and_end(self, plan: Plan | RepairPlan, *, rehearsal: bool = False) -> Iterator[None]:
        """Print `begins` as the first event and `ends` as the last one, whatever happens in between."""
        from kubectl_upgrade.planfile.plan import digest

        cluster = plan.cluster
        about = {"cluster": cluster.name, "from": str(cluster.from_), "to": str(cluster.to), "plan": digest(plan)}
        self.write("begins", **about, **({"rehearsal": True} if rehearsal else {}))
        try:
            yield
        except UpgradeError as error:
            self.write("ends", exitCode=error.exit_code, message=redacted(str(error)), fix=redacted(error.fix))
            raise
        except SystemExit as error:
            self.write("ends", exitCode=error.code, message="interrupted", fix="")
            raise
        except Exception as error:
            self.write("ends", exitCode=1, message=redacted(repr(error)), fix="")
            raise
        self.write("ends", exitCode=0, message="", fix="")

    def write(self, event: str, **fields: object) -> None:
        """Print an event with its time (UTC). A closed stdout never ends a run."""
        at = self._clock.now().isoformat(timespec="milliseconds")
        with suppress(OSError):
            typer.echo(json_line({"time": at, "event": event, **self._context, **fields}))


def _plain(part: object) -> object:
    """Remove secrets, and round numbers to three digits."""
    if isinstance(part, str):
        return redacted(part)
    return round(part, 3) if isinstance(part, float) else part


def _kebab(name: str) -> str:
    return "".join(f"-{letter.lower()}" if letter.isupper() else letter for letter in name).removeprefix("-")
