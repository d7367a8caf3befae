"""Parses the facts `health` and `container-log`.

A *link* is one component in the chain on which a node depends, such as `kubelet` or `etcd`. The lines about a link
begin with a key and its name: `down LINK STATE DETAIL`, or `log LINK TIME TEXT`.
"""

from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import cast, get_args

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.model.host.health import CHAIN, Failure, Health, Link, LogLine, State
from kubectl_upgrade.text.parse_errors import ParseError

_LONGEST_LINE = 1200


@parser
def health(lines: Lines) -> Health:
    """What does not work on a node."""
    now = int(lines.one("now"))
    return Health(
        failures=tuple(_failure(lines, link, now) for link in CHAIN if _about(lines, "down", link)),
        rejection=next(_log(lines.all("rejected"), now), None),
        runtime="".join(lines.all("runtime")),
        cri_disabled=bool(lines.all("cri-disabled")),
        no_etcd_data=bool(lines.all("no-etcd-data")),
        node_name="".join(lines.all("node-name")).lower(),
        kubelet_flags=lines.pairs("kubelet-flag"),
        addresses=lines.pairs("address"),
        available_mib=next((int(kib) // 1024 for kib in lines.all("available-kib")), None),
        cgroup_drivers=tuple("".join(lines.all("cgroup-drivers")).split()),
    )


@parser
def container_log(lines: Lines) -> tuple[LogLine, ...]:
    """The possible errors of a container, oldest first."""
    return tuple(_log(lines.all("log"), int(lines.one("now"))))


def _about(lines: Lines, key: str, link: Link) -> tuple[str, ...]:
    """The rest of each line that begins with this key and this link."""
    return tuple(line.partition(" ")[2][:_LONGEST_LINE] for line in lines.all(key) if line.startswith(f"{link} "))


def _failure(lines: Lines, link: Link, now: int) -> Failure:
    state, _, detail = _about(lines, "down", link)[0].partition(" ")
    if state not in get_args(State):
        raise ParseError(f"{state!r} is not a state")
    return Failure(
        link=link,
        state=cast("State", state),
        detail=detail,
        blocked="".join(_about(lines, "blocked", link)),
        log=tuple(_log(_about(lines, "log", link), now)),
        kubelet_log=tuple(_log(_about(lines, "kubelet-log", link), now)),
        manifest_age=next((now - int(time) for time in _about(lines, "edited", link)), None),
        needs_addresses=_about(lines, "needs-address", link),
    )


def _log(lines: tuple[str, ...], now: int) -> Iterator[LogLine]:
    """Parse lines of `TIME TEXT`, where TIME is in ISO 8601 or in seconds since 1970. Other lines are skipped."""
    for line in lines:
        time, _, text = line.partition(" ")
        # a power failure can leave part of a line in a log
        with suppress(ValueError, OverflowError):
            seconds = datetime.fromisoformat(time).timestamp() if "T" in time else float(time)
            yield LogLine(max(now - int(seconds), 0), text)
