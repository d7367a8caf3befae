"""Shows the progress of a run: live on a terminal, as lines of text, or as JSON events."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from typing import TYPE_CHECKING, Any

import typer

from kubectl_upgrade.cli.terminal.output import ProgressForm, json_line, notify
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
)
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.redaction import redacted
from kubectl_upgrade.model.text import duration, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Event, Watch
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plan import RepairPlan
    from kubectl_upgrade.world import Clock

# a wait is printed after this time, and then repeated at this interval
_WAIT_SECONDS = 30.0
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
    """The receiver of a run's events. `ticks`: the run is real, not a rehearsal.

    `brief`: on a terminal, a node that has finished a stage leaves no line.
    """
    plain = PlainProgress(clock, verbose=verbose)
    if form is ProgressForm.JSON:
        events = JsonProgress(clock, context)
        with events.begin_and_end(plan, rehearsal=not ticks):
            yield events
    elif form is ProgressForm.AUTO and sys.stderr.isatty() and os.environ.get("TERM") != "dumb":
        from kubectl_upgrade.cli.terminal.live_progress import LiveProgress

        live = LiveProgress(clock, plan, plain, verbose=verbose, ticks=ticks, brief=brief)
        try:
            yield live
        finally:
            live.close()
    else:
        yield plain


@dataclass(slots=True)
class Throttle:
    """Selects the events that are worth a line, because waits and API requests repeat every second."""

    waits: dict[str, float] = field(default_factory=dict)
    """target → when its wait began or was last printed"""
    unavailable: set[str] = field(default_factory=set)
    """the kinds of requests that keep failing"""
    recovered_by: str = ""
    """the kind whose response ended the last outage, until the other kind has had a result too"""

    def wait(self, target: str, now: float) -> bool:
        """Whether to print this wait now."""
        if now - self.waits.setdefault(target, now) < _WAIT_SECONDS:
            return False
        self.waits[target] = now
        return True

    def api(self, event: ApiAsked) -> bool:
        """Whether the API has just become unavailable, or available again."""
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


@dataclass(frozen=True, slots=True)
class PlainProgress:
    """Prints events as lines with the time of day (UTC)."""

    clock: Clock
    verbose: bool
    """also print the output of scripts on the nodes"""
    throttle: Throttle = field(default_factory=Throttle)

    def __call__(self, event: Event) -> None:
        line = self._line(event)
        if line:
            notify(f"{self.clock.now():%H:%M:%S}  {line}")

    def _line(self, event: Event) -> str:
        line = ""
        match event:
            case StageBegins(hop, stage, targets):
                line = f"{hop}/{stage}: {some_of(targets)}"
            case StepBegins(step_id, title):
                self.throttle.waits.pop(step_id.target, None)
                line = f"  {step_id.target:<10} {title} ..."
            case StepEnds(step_id, "already", _):
                line = f"  {step_id.target:<10} {step_id.step}: already done"
            case StepEnds(step_id, how, seconds):
                line = f"  {step_id.target:<10} {step_id.step}: {how} in {seconds:.1f} s"
            case StepSays(step_id, said):
                line = f"  {step_id.target:<10} | {said}" if self.verbose else ""
            case StepWaits(step_id, missing) if self.throttle.wait(step_id.target, self.clock.monotonic()):
                line = f"  {step_id.target:<10} {step_id.step} is waiting: {missing}"
            case ApiAsked() if self.throttle.api(event):
                what = "is available again after" if event.answered else "has been unavailable for"
                line = f"the API {what} {duration(event.silent)}"
            case Note(said) | Estimate(line=said):
                line = said
        return line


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
