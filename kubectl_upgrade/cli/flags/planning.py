"""Flags of `check`, `plan` and `rollback`: the target version, the workers to probe, and accepted findings."""

from datetime import UTC, date, datetime
from difflib import get_close_matches
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.cli.completion import targets, waivable_checks
from kubectl_upgrade.cli.flags.workload_names import workload_names
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.text.formatting import visible

if TYPE_CHECKING:
    from kubectl_upgrade.model.versions import RequestedVersion
    from kubectl_upgrade.planfile.plan import Waiver

To = Annotated[
    str,
    Topic.VERSION.flag(
        "--to",
        metavar="VERSION",
        autocompletion=targets,
        help="v1.35.4, v1.35 (its newest patch) or latest-patch (of the current minor). Default: the newest patch of "
        "the next minor. Versions come from the package repositories of the control planes.",
        show_default=False,
    ),
]

ToVersion = Annotated[str, typer.Argument(metavar="VERSION", autocompletion=targets, hidden=True)]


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


ProbeWorkers = Literal["auto", "all", "sample", "none"]


ProbeWorkersFlag = Annotated[
    ProbeWorkers,
    Topic.RARE.flag("--probe-workers", help="Workers to check over ssh. auto: all up to 200, else some of each pool."),
]

Waive = Annotated[
    list[str] | None,
    Topic.WAIVERS.flag(
        "--waive",
        metavar="CHECK=REASON@until=DATE",
        autocompletion=waivable_checks,
        help="Accept all findings of a check until DATE (YYYY-MM-DD); repeatable.",
    ),
]
WaiveUntil = Annotated[
    str,
    Topic.WAIVERS.flag(
        "--waive-until",
        metavar="DATE",
        help="Expiry date of --no-drain, --force and each --waive that has none, such as 2027-01-31.",
        show_default=False,
    ),
]
MayLose = Annotated[
    list[str] | None,
    Topic.WAIVERS.flag(
        "--may-lose",
        metavar="NAME",
        help="Accept that this workload (NAMESPACE/NAME) or namespace loses its local data, and pods without a "
        "controller; repeatable.",
    ),
]
Force = Annotated[
    bool,
    Topic.RARE.flag("--force", help="Accept nodes that are marked as being upgraded (waives no-upgrade-in-process)."),
]
_UNTIL = "@until="
_FORCED = "no-upgrade-in-process"


def waivers_of(words: list[str] | None, until: str, *, force: bool, only: str = "") -> tuple[Waiver, ...]:
    """Parse the values of --waive, each `CHECK=REASON[@until=DATE]`, into one waiver for each check.

    `until` is the date for those without their own, and `force` adds the waiver of --force. If `only` is set, no other
    check can be waived. Raises UsageError for waivers that a plan cannot contain.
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


def may_lose_names(typed: list[str] | None) -> tuple[str, ...]:
    """The values of --may-lose. Raises UsageError for what cannot be a name."""
    fix = "give NAMESPACE/NAME without the kind, such as shop/web, or the name of a namespace"
    return tuple(sorted(workload_names("--may-lose", typed or (), fix)))


def with_drain_waiver(words: list[str] | None, *, no_drain: bool) -> list[str]:
    """Return the values of --waive, preceded by the waiver `drain` if drains are off.

    Raises UsageError if that waiver is given although drains are on.
    """
    words = words or []
    if no_drain:
        return [f"{DRAIN}=planned with --no-drain", *words]
    if any(word.partition("=")[0] == DRAIN for word in words):
        raise UsageError(
            f"the waiver {DRAIN} has no effect unless drains are turned off",
            fix="remove it, or add --no-drain to `plan` (`drain: false` in a policy); a rollback always drains",
        )
    return words


def _require_waivable(name: str) -> None:
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.steps.try_pod import TakePodBaseline

    if name in {TakePodBaseline.NAME, DRAIN}:
        return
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
