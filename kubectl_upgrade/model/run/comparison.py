"""The result of a run: how the cluster at its end differs from the cluster before it.

The names of the fields are stored in journals, and are keys of `report -o json`.
"""

from collections.abc import Mapping
from typing import Any, cast

import msgspec

from kubectl_upgrade.text.formatting import some_of

ALL_HEALTHY = "All workloads are as healthy as before"
_NAMED = 2


class Problem(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """What is wrong with one workload, Node, APIService or driver."""

    kind: str
    name: str
    """`namespace/name` if it has a namespace"""
    problem: str
    """such as `has 1 of 4 pods Ready`"""
    down: bool
    """it should have pods, and none is Ready"""
    not_ready_nodes: tuple[str, ...] = ()
    """the Nodes that account for the whole problem. A summary names it only with them"""

    @property
    def subject(self) -> str:
        return f"{self.kind} {self.name}"


class Comparison(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """It says nothing about causes. In each list, the worst comes first."""

    compared: int
    """how many workloads want pods"""
    worse: tuple[Problem, ...] = ()
    left_down: tuple[Problem, ...] = ()
    """the workloads for which `apply` exits with 9"""
    still_unhealthy: tuple[Problem, ...] = ()
    unread: tuple[str, ...] = ()
    """what could not be compared, and why"""
    recovered: tuple[Problem, ...] = ()
    starting: tuple[Problem, ...] = ()
    one_off_failures: tuple[Problem, ...] = ()
    """pods without a controller, such as tests, that were created during the run and exited with an error"""

    @property
    def not_worse(self) -> tuple[Problem, ...]:
        """What is worth mentioning, although it is not broken."""
        return (*self.starting, *self.one_off_failures, *self.recovered)

    @property
    def verdict(self) -> str:
        """One sentence. It speaks of all workloads only if all are known to be healthy now."""
        count = f"({self.compared} compared)"
        if self.worse:
            return f"Worse than before: {_names(self.worse)} {count}."
        if self.unread and not self.compared:
            return "No workloads could be compared."
        if self.unread:
            return f"The comparison is incomplete, but found nothing worse than before {count}."
        if self.still_unhealthy:
            return f"Nothing is worse than before {count}, but still unhealthy: {_names(self.still_unhealthy)}."
        if self.starting or self.one_off_failures:
            return f"Nothing is worse than before {count}."
        return f"{ALL_HEALTHY} {count}."

    def as_stored(self) -> Mapping[str, Any]:
        """The form in the journal and in `report -o json`."""
        return cast("Mapping[str, Any]", msgspec.to_builtins(self))

    @classmethod
    def of(cls, stored: Mapping[str, Any]) -> Comparison:
        """The reverse of `as_stored`."""
        return msgspec.convert(stored, cls)


def _names(problems: tuple[Problem, ...]) -> str:
    return some_of([problem.subject for problem in problems if not problem.not_ready_nodes], _NAMED)
