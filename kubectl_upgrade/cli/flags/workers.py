"""Flags of `check`, `plan` and `rollback` that say which workers are upgraded, how many at once, and when."""

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Literal, get_args

from kubectl_upgrade.cli.completion import nodes
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.settings import seconds
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.plan.types import ClosingTime, TimeOfDay, TimeZone
from kubectl_upgrade.model.plan.window import DAYS, Window, zone_of
from kubectl_upgrade.planner.options import PoolOptions, Selection

if TYPE_CHECKING:
    from kubectl_upgrade.model.plan.window import Day

_WINDOW = re.compile(r"(?:(?P<days>[A-Za-z,-]+) +)?(?P<from>[0-9:]+)-(?P<to>[0-9:]+) +(?P<zone>\S+)")
_WINDOW_FIX = "such as '22:00-04:00 Europe/Berlin' or 'Mon-Thu,Sat 22:00-04:00 UTC'"


_LONGEST = 86400


def whole_seconds(text: str | int) -> int:
    """Parse a duration as in Kubernetes: `900`, `15m`, `1h30m`; at most a day. A flag's default comes as a number."""
    wanted = seconds(str(text))
    if wanted != int(wanted) or not 1 <= wanted <= _LONGEST:
        raise ValueError("expected: whole seconds, at least one and at most a day")
    return int(wanted)


OnDrainTimeout = Literal["stop", "skip-node"]


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerFlags:
    """Which workers are upgraded, how many at once, and when. A field's annotation defines its flag."""

    max_unavailable: Annotated[
        str,
        Topic.WORKERS.flag(
            "--max-unavailable", metavar="N|P%", help="How many workers of a pool to upgrade at a time."
        ),
    ] = "10%"
    max_failures: Annotated[
        int,
        Topic.WORKERS.flag(
            "--max-failures", min=0, max=10000, metavar="N", help="Stop when more than N workers of a pool have failed."
        ),
    ] = 0
    canary: Annotated[
        int,
        Topic.WORKERS.flag(
            "--canary", min=0, max=10000, metavar="N", help="Upgrade N workers of each pool first, one at a time."
        ),
    ] = 0
    soak: Annotated[
        int | None,
        Topic.WORKERS.flag(
            "--soak",
            parser=whole_seconds,
            metavar="TIME",
            help="Keep `apply` waiting this long after the canaries, such as 10m; at most 24h.",
        ),
    ] = None
    pause_after_canary: Annotated[
        bool, Topic.WORKERS.flag("--pause-after-canary", help="Stop after the canaries; the next `apply` continues.")
    ] = False
    select: Annotated[
        list[str] | None,
        Topic.WORKERS.flag(
            "--select",
            metavar="NODE|LABELS",
            autocompletion=nodes,
            help="Upgrade only these workers: a node name or a label selector; repeatable.",
        ),
    ] = None
    exclude: Annotated[
        list[str] | None,
        Topic.WORKERS.flag(
            "--exclude",
            metavar="NODE|LABELS",
            autocompletion=nodes,
            help="Do not upgrade these workers: a node name or a label selector; repeatable. With --repair: a control "
            "plane that is gone.",
        ),
    ] = None
    drain_timeout: Annotated[
        int | None,
        Topic.DRAINS.flag(
            "--drain-timeout",
            parser=whole_seconds,
            metavar="TIME",
            help="Time limit for the whole drain of one node, such as 900 or 15m. By default, it is 15m without "
            "progress, which grace periods and probes can extend up to 2h.",
        ),
    ] = None
    on_drain_timeout: Annotated[
        OnDrainTimeout,
        Topic.DRAINS.flag("--on-drain-timeout", help="When a drain times out: stop the run, or skip that worker."),
    ] = "stop"
    drain_limit: Annotated[
        int | None,
        Topic.RARE.flag(
            "--drain-limit",
            parser=whole_seconds,
            metavar="TIME",
            help="Time limit for all drains of a pool in one apply.",
        ),
    ] = None
    window: Annotated[
        str,
        Topic.WORKERS.flag(
            "--window", metavar="WINDOW", help="Maintenance window for control planes and workers, " + _WINDOW_FIX
        ),
    ] = ""

    def pool_options(self) -> PoolOptions:
        """Convert the flags to the options of a pool. Raises UsageError for values that a plan cannot contain."""
        if not self.canary and (self.soak or self.pause_after_canary):
            raise UsageError("--soak and --pause-after-canary need a canary", fix="add --canary 2")
        return PoolOptions(
            canary=self.canary,
            soak_seconds=self.soak,
            pause=self.pause_after_canary,
            max_failures=self.max_failures,
            on_drain_timeout=self.on_drain_timeout,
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


@dataclass(frozen=True, slots=True, kw_only=True)
class RollbackWorkerFlags(WorkerFlags):
    """The same flags, with the help of `rollback`, which cannot leave a newer kubelet running."""

    # `rollback` refuses it, and says why
    select: Annotated[list[str] | None, Topic.UNLISTED.flag("--select")] = None
    exclude: Annotated[
        list[str] | None,
        Topic.WORKERS.flag(
            "--exclude",
            metavar="NODE|LABELS",
            autocompletion=nodes,
            help="Leave out these workers because they are down: a node name or a label selector; repeatable.",
        ),
    ] = None


def window_of(text: str) -> Window:
    """Parse `[DAYS] FROM-TO ZONE`. Raises UsageError if it is invalid."""
    match = _WINDOW.fullmatch(text.strip())
    if match is None:
        hours = re.search(r"[0-9:]+-[0-9:]+(?P<rest>.*)", text.strip())
        what = "has no time zone" if hours and not hours["rest"] else "is not in the form [DAYS] FROM-TO ZONE"
        raise UsageError(f"--window {text!r} {what}", fix=_WINDOW_FIX)
    for name, kind in (("from", TimeOfDay), ("to", ClosingTime), ("zone", TimeZone)):
        pattern = get_args(kind)[1]
        if re.fullmatch(pattern.regex, match[name]) is None:
            raise UsageError(f"--window {text!r}: {match[name]!r} is not {pattern.what}", fix=_WINDOW_FIX)
    if match["from"] == match["to"]:
        whole_days = f"{match['days'] or ''} 00:00-24:00 {match['zone']}".strip()
        raise UsageError(
            f"--window {text!r} opens and closes at the same time", fix=f"for whole days, write {whole_days!r}"
        )
    try:
        zone_of(match["zone"])
    except ValueError as error:
        raise UsageError(
            f"--window: {error}", fix="correct the zone, or install tzdata; UTC works without it"
        ) from error
    return Window(days=_days(text, match["days"] or ""), from_=match["from"], to=match["to"], zone=match["zone"])


def _days(text: str, words: str) -> tuple[Day, ...]:
    """Parse days such as `Mon-Thu,Sat`. The result is in the order of the week."""
    if not words:
        return ()
    chosen: set[Day] = set()
    for word in words.lower().split(","):
        first, dash, last = word.partition("-")
        last = last if dash else first
        if first not in DAYS or last not in DAYS:
            raise UsageError(f"--window {text!r}: {word!r} is not a day", fix=f"one of {', '.join(DAYS)}, or mon-fri")
        begin = DAYS.index(first)
        span = (DAYS.index(last) - begin) % len(DAYS)
        chosen |= {DAYS[(begin + offset) % len(DAYS)] for offset in range(span + 1)}
    return tuple(day for day in DAYS if day in chosen)
