"""The failures that can be injected into the simulation. Faults fire at calls of the World and phases of actions."""

import re
from collections.abc import Callable
from dataclasses import dataclass, fields, replace
from random import Random
from typing import Any, Literal, get_args

Moment = Literal["before", "after"]
Kind = Literal[
    "ssh-cut",  # all ssh connections to the node are lost; with `seconds`, new ones fail for that long
    "api-unreachable",  # the call fails; with `seconds`, the API is unavailable for that long
    "node-reboot",
    "node-stays-away",  # the planned reboot of reboot-node takes `seconds`, half an hour by default
    "client-kill",  # all clients of the cluster are killed at once
    "client-freeze",  # the calling client is suspended for `seconds`, and does not notice
    "kubeadm-killed",  # the action's process is killed in that phase: exit code 137
    "action-fails",  # the action exits in that phase with `exit_code` and `text`
    "hook-fails",  # the operator's hook, given as the `action`, exits with `exit_code` and `text`
    "drain-blocked",  # a PodDisruptionBudget forbids the evictions of the sample application
    "workload-crashes",  # its new pods crash-loop
]

HOOK_CALL = "hooks.run"
# these fire when a pod of the sample application is evicted
AT_EVICTIONS = frozenset({"drain-blocked", "workload-crashes"})
_EVICTION = re.compile("/api/v1/namespaces/shop/pods/web-.*/eviction")
_AT_PHASES_ONLY = frozenset({"kubeadm-killed", "action-fails", "node-stays-away"})


class UnplannedError(AssertionError):
    """The simulation got a request that it does not model, or that would make no sense on a real cluster."""


class ClientKilled(BaseException):
    """Ends a client like kill -9: each of its World calls raises this from then on. Never catch it to handle errors."""


class HookFailedError(Exception):
    """A hook of the operator has failed."""

    def __init__(self, text: str, exit_code: int) -> None:
        super().__init__(text)
        self.exit_code = exit_code


@dataclass(frozen=True, slots=True, kw_only=True)
class Point:
    """A point at which faults can fire: a call of the World, or a phase of an action."""

    call: str = ""
    """`nodes.start`, `cluster.patch`, `clock.sleep`, `journal.append`, …; empty in an action"""
    node: str = ""
    path: str = ""
    """the path in the API; for the journal, the entry's event and subject"""
    action: str = ""
    phase: str = ""
    moment: Moment = "before"

    def __str__(self) -> str:
        phase = self.phase and f"the {self.phase} phase of"
        words = (self.moment, phase, self.call or self.action, self.path, self.node and f"on {self.node}")
        return " ".join(word for word in words if word)


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """Something that goes wrong, and where. An empty field matches every point."""

    kind: Kind
    call: str = ""
    node: str = ""
    path: str = ""
    action: str = ""
    phase: str = ""
    moment: Moment | Literal[""] = "before"
    nth: int = 1
    """fires at the nth matching point"""
    probability: float | None = None
    """replaces `nth`: fires at each matching point with this probability, drawn from the cluster's seed"""
    times: int = 1
    """how often it fires; with `nth`, at that many consecutive matching points"""
    seconds: float = 0
    """how long the outage lasts"""
    exit_code: int = 1
    text: str = ""

    def matches(self, point: Point) -> bool:
        wanted = ("call", "node", "path", "action", "phase", "moment")
        return self._can_fire_at(point) and all(getattr(self, name) in {"", getattr(point, name)} for name in wanted)

    def _can_fire_at(self, point: Point) -> bool:
        if self.kind in _AT_PHASES_ONLY and point.call:
            return False
        if self.kind in AT_EVICTIONS and not _EVICTION.fullmatch(point.path):
            return False
        if self.kind == "client-freeze" and not point.call:
            return False
        if self.kind == "ssh-cut" and point.call and not point.call.startswith("nodes."):
            return False
        if self.kind == "hook-fails" and point.call != HOOK_CALL:
            return False
        return self.kind != "api-unreachable" or point.call.startswith("cluster.")


class Faults:
    """The faults of one cluster. It also counts all points, so that a trial run shows how many there are."""

    def __init__(self, seed: int) -> None:
        self.struck: list[tuple[Fault, Point]] = []
        self.points = 0
        self.crossed: list[Point] | None = None
        """set a list here to record every point"""
        self.acts: dict[int, Callable[[], None]] = {}
        """functions to call, by the number of the point, starting at 1"""
        self.delays: dict[str, float] = {}
        """the additional seconds that each phase of an action takes, by the action's name"""
        self._planned: list[_Planned] = []
        self._draw = Random(f"{seed}/faults")  # noqa: S311 - reproducible, no secret

    def add(self, *faults: Fault) -> None:
        self._planned.extend(_Planned(fault) for fault in faults)

    def clear(self) -> None:
        """Remove all faults and functions."""
        self._planned.clear()
        self.acts.clear()

    def due(self, point: Point, moment: Moment) -> list[Fault]:
        """Return the faults that fire at this moment of the point."""
        self.points += 1
        if not self._planned and not self.acts and self.crossed is None:
            return []  # most runs have no faults
        here = point if point.moment == moment else replace(point, moment=moment)
        if self.crossed is not None:
            self.crossed.append(here)
        act = self.acts.get(self.points)
        if act is not None:
            act()
        due = [planned.fault for planned in self._planned if planned.strikes(here, self._draw)]
        if due:
            self.struck.extend((fault, here) for fault in due)
            self._planned = [planned for planned in self._planned if planned.struck < planned.fault.times]
        return due


@dataclass(slots=True)
class _Planned:
    fault: Fault
    matched: int = 0
    struck: int = 0

    def strikes(self, point: Point, draw: Random) -> bool:
        fault = self.fault
        if self.struck >= fault.times or not fault.matches(point):
            return False
        self.matched += 1
        hit = self.matched >= fault.nth if fault.probability is None else draw.random() < fault.probability
        self.struck += hit
        return hit


_NUMBERS = {"nth": int, "times": int, "seconds": float, "exit_code": int, "probability": float}
_FIELDS = tuple(field.name for field in fields(Fault) if field.name != "kind")


def parse_fault(text: str) -> Fault:
    """Parse a value of `--fault`: `client-kill,node=cp1,action=kubeadm-apply,phase=etcd`.

    Raises a ValueError that says what is allowed.
    """
    kind, *pairs = text.split(",")
    if kind not in get_args(Kind):
        raise ValueError(f"unknown fault {kind!r}; the faults are {', '.join(get_args(Kind))}")
    wanted: dict[str, Any] = {}
    for pair in pairs:
        key, equals, value = pair.partition("=")
        name = key.replace("-", "_")
        if not equals or name not in _FIELDS:
            keys = ", ".join(field.replace("_", "-") for field in _FIELDS)
            raise ValueError(f"{pair!r} is not KEY=VALUE with one of the keys {keys}")
        wanted[name] = _value(name, value)
    # a phase in `--fault` means its start or its end
    if "phase" in wanted:
        wanted.setdefault("moment", "")
    return Fault(kind=kind, **wanted)  # type: ignore[arg-type]  # checked above


def _value(name: str, value: str) -> object:
    if name == "moment" and value not in get_args(Moment):
        raise ValueError(f"moment must be one of {', '.join(get_args(Moment))}")
    try:
        return _NUMBERS.get(name, str)(value)
    except ValueError:
        raise ValueError(f"{name}={value}: expected a number") from None
