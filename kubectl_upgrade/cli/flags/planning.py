"""Flags of `check`, `plan` and `rollback`: target version, accepted findings, and how workers are upgraded."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime
from difflib import get_close_matches
from enum import Enum
from typing import TYPE_CHECKING, Annotated, TypeAlias, get_args

import typer

from kubectl_upgrade.cli import topics
from kubectl_upgrade.cli.completion import nodes, targets, waivable
from kubectl_upgrade.cli.config import seconds
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.text import visible
from kubectl_upgrade.model.types import TimeOfDay, TimeZone
from kubectl_upgrade.model.window import DAYS, Window, zone_of
from kubectl_upgrade.planner.options import PoolOptions, Selection

if TYPE_CHECKING:
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.model.window import Day
    from kubectl_upgrade.planfile.plan import Waiver

To: TypeAlias = Annotated[
    str,
    typer.Option(
        "--to",
        metavar="VERSION",
        autocompletion=targets,
        help="v1.35.4, v1.35 (its newest patch) or latest-patch (of the current minor). Default: the newest patch of "
        "the next minor. Versions come from the package repositories of the control planes.",
        show_default=False,
        rich_help_panel=topics.VERSION,
    ),
]

ToVersion: TypeAlias = Annotated[str, typer.Argument(metavar="VERSION", autocompletion=targets, hidden=True)]


def requested_version(to: str, version: str = "") -> RequestedVersion:
    """Parse --to, or the argument VERSION. Raises UsageError if it is invalid, or if both are given."""
    from kubectl_upgrade.model.versions import RequestedVersion

    if to and version:
        raise UsageError(f"both {version} and --to {to} name a target version", fix="give only one of them")
    if version.endswith((".yaml", ".yml")):
        raise UsageError(f"{version} is not a version", fix="-f FILE reads a policy, and `plan -o FILE` writes a plan")
    try:
        return RequestedVersion.parse(to or version)
    except ValueError as error:
        where = "--to" if to else "the argument VERSION"
        raise UsageError(f"{where}: {error}", fix="such as --to v1.35.4, --to v1.35 or --to latest-patch") from error


class ProbeWorkers(Enum):
    """Values of `--probe-workers`."""

    AUTO = "auto"
    ALL = "all"
    SAMPLE = "sample"
    NONE = "none"


ProbeWorkersFlag: TypeAlias = Annotated[
    ProbeWorkers,
    typer.Option(
        "--probe-workers",
        help="Workers to check over ssh. auto: all up to 200, else some of each pool.",
        rich_help_panel=topics.RARE,
        hidden=True,
    ),
]

Waive: TypeAlias = Annotated[
    list[str] | None,
    typer.Option(
        "--waive",
        metavar="CHECK=REASON[@until=DATE]",
        autocompletion=waivable,
        help="Accept the findings of a check until DATE; repeatable.",
        rich_help_panel=topics.WAIVERS,
    ),
]
WaiveUntil: TypeAlias = Annotated[
    str,
    typer.Option(
        "--waive-until",
        metavar="DATE",
        help="Expiry date of --force and of each --waive that has none, such as 2027-01-31.",
        show_default=False,
        rich_help_panel=topics.RARE,
        hidden=True,
    ),
]
Force: TypeAlias = Annotated[
    bool,
    typer.Option(
        "--force",
        help="Accept nodes that are marked as being upgraded (waives no-upgrade-in-process).",
        rich_help_panel=topics.RARE,
        hidden=True,
    ),
]
_UNTIL = "@until="
_FORCED = "no-upgrade-in-process"


def waivers_of(words: list[str] | None, until: str, *, force: bool, only: str = "") -> tuple[Waiver, ...]:
    """One waiver for each check. Raises UsageError for waivers that a plan cannot contain.

    `only`: the one check that this kind of plan can waive.
    """
    default = _day("--waive-until", until) if until else ""
    reasons = {_FORCED: "planned with --force"} if force else {}
    days = dict.fromkeys(reasons, default)
    for word in words or []:
        name, _, rest = word.partition("=")
        reason, sign, day = rest.rpartition(_UNTIL) if _UNTIL in rest else (rest, "", "")
        if not only:
            _require_waivable(name)
        elif name != only:
            raise UsageError(f"--waive: this plan cannot waive {name!r}", fix=f"only {only} can be waived")
        reasons[name] = _reason(word, name, reason)
        days[name] = _day(f"--waive {word!r}", day) if sign else default
    endless = [name for name, day in days.items() if not day]
    if endless:
        raise UsageError(
            f"a waiver needs an expiry date: {', '.join(endless)}",
            fix="--waive CHECK=REASON@until=YYYY-MM-DD, or --waive-until YYYY-MM-DD for all",
        )
    if not reasons:
        return ()
    from kubectl_upgrade.planfile.plan import Waiver

    return tuple(Waiver(check=name, reason=reason, until=days[name]) for name, reason in reasons.items())


def _require_waivable(name: str) -> None:
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.planfile.plan import DRAIN, DRAIN_WAIVER
    from kubectl_upgrade.steps.pod_test import TakePodBaseline

    if name == TakePodBaseline.NAME:
        return
    if name == DRAIN:
        raise UsageError(
            f"--waive {DRAIN} would have no effect, because `plan` always drains a node for a minor upgrade",
            fix=f"remove the drain steps from the plan file, and add {DRAIN_WAIVER} to its waivers",
        )
    check = CHECKS.get(name)
    if check is None or check.mandatory:
        names = [key for key, known in CHECKS.items() if known.waivable]
        close = get_close_matches(name, names, n=1) if check is None else []
        why = f"there is no check {name!r}" if check is None else f"the check {name} cannot be waived"
        fix = f"did you mean {close[0]}?" if close else f"these checks can be waived: {', '.join(names)}"
        raise UsageError(f"--waive: {why}", fix=fix)


def _reason(word: str, name: str, reason: str) -> str:
    if not reason.strip():
        raise UsageError(f"--waive {word!r} needs a reason", fix=f"--waive '{name}=REASON@until=YYYY-MM-DD'")
    if visible(reason) != reason:
        raise UsageError(
            f"--waive {word!r}: the reason is too long, or has invisible characters", fix="use a short, plain text"
        )
    return reason.strip()


def _day(flag: str, text: str) -> str:
    try:
        day = date.fromisoformat(text)
    except ValueError as error:
        raise UsageError(f"{flag}: {text!r} is not a date", fix="such as 2027-01-31") from error
    if day < datetime.now(UTC).date():
        raise UsageError(f"{flag}: {text} is in the past", fix="use a later date")
    return day.isoformat()


_WINDOW = re.compile(r"(?:(?P<days>[A-Za-z,-]+) +)?(?P<from>[0-9:]+)-(?P<to>[0-9:]+) +(?P<zone>\S+)")
_WINDOW_FIX = "such as '22:00-04:00 Europe/Berlin' or 'Mon-Thu,Sat 22:00-04:00 UTC'"


_LONGEST = 86400


def whole_seconds(text: str | int) -> int:
    """Parse a duration as in Kubernetes: `900`, `15m`, `1h30m`; at most a day. A flag's default comes as a number."""
    wanted = seconds(str(text))
    if wanted != int(wanted) or not 1 <= wanted <= _LONGEST:
        raise ValueError("expected: whole seconds, at least one and at most a day")
    return int(wanted)


class OnDrainTimeout(Enum):
    """What to do when a worker cannot be drained in time."""

    STOP = "stop"
    SKIP_NODE = "skip-node"


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerFlags:
    """Which workers are upgraded, how many at once, and when. A field's annotation defines its flag."""

    max_unavailable: Annotated[
        str,
        typer.Option(
            "--max-unavailable",
            metavar="N|P%",
            help="How many workers of a pool to upgrade at a time.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = "10%"
    max_failures: Annotated[
        int,
        typer.Option(
            "--max-failures",
            min=0,
            max=10000,
            metavar="N",
            help="Stop when more than N workers of a pool have failed.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = 0
    canary: Annotated[
        int,
        typer.Option(
            "--canary",
            min=0,
            max=10000,
            metavar="N",
            help="Upgrade N workers of each pool first, one at a time.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = 0
    soak: Annotated[
        int | None,
        typer.Option(
            "--soak",
            parser=whole_seconds,
            metavar="TIME",
            help="Wait this long after the canaries, such as 10m.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = None
    pause_after_canary: Annotated[
        bool,
        typer.Option(
            "--pause-after-canary",
            help="Stop after the canaries; the next `apply` continues.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = False
    select: Annotated[
        list[str] | None,
        typer.Option(
            "--select",
            metavar="NODE|LABELS",
            autocompletion=nodes,
            help="Upgrade only these workers: a node name or a label selector; repeatable.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = None
    exclude: Annotated[
        list[str] | None,
        typer.Option(
            "--exclude",
            metavar="NODE|LABELS",
            autocompletion=nodes,
            help="Do not upgrade these workers: a node name or a label selector; repeatable. With --repair: a control "
            "plane that is gone.",
            rich_help_panel=topics.WORKERS,
        ),
    ] = None
    drain_timeout: Annotated[
        int | None,
        typer.Option(
            "--drain-timeout",
            parser=whole_seconds,
            metavar="TIME",
            help="Fixed time limit for the drain of one node, such as 900 or 15m. By default, it is 15m without "
            "progress, which grace periods and probes can extend up to 2h.",
            rich_help_panel=topics.DRAINS,
        ),
    ] = None
    on_drain_timeout: Annotated[
        OnDrainTimeout,
        typer.Option(
            "--on-drain-timeout",
            help="When a drain times out: stop the run, or skip that worker.",
            rich_help_panel=topics.DRAINS,
        ),
    ] = OnDrainTimeout.STOP
    drain_limit: Annotated[
        int | None,
        typer.Option(
            "--drain-limit",
            parser=whole_seconds,
            metavar="TIME",
            help="Time limit for all drains of a pool in one apply.",
            rich_help_panel=topics.RARE,
            hidden=True,
        ),
    ] = None
    window: Annotated[
        str,
        typer.Option(
            "--window",
            metavar="WINDOW",
            help="Maintenance window for control planes and workers, " + _WINDOW_FIX,
            rich_help_panel=topics.WORKERS,
        ),
    ] = ""

    def pool_options(self) -> PoolOptions:
        """Raise UsageError for values that a plan cannot contain."""
        if not self.canary and (self.soak or self.pause_after_canary):
            raise UsageError("--soak and --pause-after-canary need a canary", fix="add --canary 1")
        return PoolOptions(
            canary=self.canary,
            soak_seconds=self.soak,
            pause=self.pause_after_canary,
            max_failures=self.max_failures,
            on_drain_timeout=self.on_drain_timeout.value,
            drain_limit_seconds=self.drain_limit,
            window=window_of(self.window) if self.window else None,
        )

    def selection(self) -> Selection:
        return Selection(select=tuple(self.select or ()), exclude=tuple(self.exclude or ()))

    def share(self) -> str:
        """The value of --max-unavailable. Raises UsageError if it is invalid."""
        chosen = self.max_unavailable
        if re.fullmatch("0+%?", chosen):
            raise UsageError(
                f"--max-unavailable {chosen} would never upgrade a worker",
                fix="give 1 or more; to leave the workers for later, add --pause-after add-ons to `apply`",
            )
        if re.fullmatch(r"[1-9][0-9]{0,3}|[1-9][0-9]?%|100%", chosen) is None:
            raise UsageError(
                f"--max-unavailable {chosen!r} is neither a number up to 9999 nor a percentage up to 100%",
                fix="such as 2 or 10%",
            )
        return chosen


def window_of(text: str) -> Window:
    """Parse `[DAYS] FROM-TO ZONE`. Raises UsageError if it is invalid."""
    match = _WINDOW.fullmatch(text.strip())
    if match is None:
        hours = re.search(r"[0-9:]+-[0-9:]+(?P<rest>.*)", text.strip())
        what = "has no time zone" if hours and not hours["rest"] else "is not in the form [DAYS] FROM-TO ZONE"
        raise UsageError(f"--window {text!r} {what}", fix=_WINDOW_FIX)
    for name, kind in (("from", TimeOfDay), ("to", TimeOfDay), ("zone", TimeZone)):
        pattern = get_args(kind)[1]
        if re.fullmatch(pattern.regex, match[name]) is None:
            raise UsageError(f"--window {text!r}: {match[name]!r} is not {pattern.what}", fix=_WINDOW_FIX)
    if match["from"] == match["to"]:
        raise UsageError(f"--window {text!r} opens and closes at the same time", fix="leave it out to work at any hour")
    try:
        zone_of(match["zone"])
    except ValueError as error:
        raise UsageError(
            f"--window: {error}", fix="correct the zone, or install tzdata; UTC works without it"
        ) from error
    return Window(days=_days(text, match["days"] or ""), from_=match["from"], to=match["to"], zone=match["zone"])


def _days(text: str, words: str) -> tuple[Day, ...]:
    """Parse days such as `Mon-Thu,Sat`. The result is in the order of the week."""
    chosen: set[Day] = set()
    for word in words.lower().split(",") if words else []:
        first, dash, last = word.partition("-")
        last = last if dash else first
        if first not in DAYS or last not in DAYS:
            raise UsageError(f"--window {text!r}: {word!r} is not a day", fix=f"one of {', '.join(DAYS)}, or mon-fri")
        begin = DAYS.index(first)
        span = (DAYS.index(last) - begin) % len(DAYS)
        chosen |= {DAYS[(begin + offset) % len(DAYS)] for offset in range(span + 1)}
    return tuple(day for day in DAYS if day in chosen)
