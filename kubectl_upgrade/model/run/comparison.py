"""The result of a run: how the cluster at its end differs from the cluster before it."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from kubectl_upgrade.text.formatting import some_of

if TYPE_CHECKING:
    from kubectl_upgrade.model.run.journal_event import StoredComparison, StoredProblem

ALL_HEALTHY = "All workloads are as healthy as before"
_NAMED = 2


@dataclass(frozen=True, slots=True)
class Problem:
    """What is wrong with one workload, Node, APIService or driver."""

    kind: str
    name: str
    """`namespace/name` if it has a namespace"""
    problem: str
    """such as `has 1 of 4 pods Ready`"""
    down: bool = False
    """it should have pods, and none is Ready"""
    not_ready_nodes: tuple[str, ...] = ()
    """the Nodes that account for the whole problem. A summary names it only with them"""

    @property
    def subject(self) -> str:
        return f"{self.kind} {self.name}"

    def as_stored(self) -> StoredProblem:
        """The form in the journal and in `report -o json`."""
        stored: StoredProblem = {"kind": self.kind, "name": self.name, "problem": self.problem, "down": self.down}
        if self.not_ready_nodes:
            stored["notReadyNodes"] = list(self.not_ready_nodes)
        return stored

    @classmethod
    def of(cls, stored: StoredProblem) -> Problem:
        """The reverse of `as_stored`."""
        return cls(
            stored["kind"], stored["name"], stored["problem"], stored["down"], tuple(stored.get("notReadyNodes", ()))
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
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

    def as_stored(self) -> StoredComparison:
        """The form in the journal and in `report -o json`."""
        return {
            "compared": self.compared,
            "worse": [problem.as_stored() for problem in self.worse],
            "leftDown": [problem.as_stored() for problem in self.left_down],
            "stillUnhealthy": [problem.as_stored() for problem in self.still_unhealthy],
            "unread": list(self.unread),
            "recovered": [problem.as_stored() for problem in self.recovered],
            "starting": [problem.as_stored() for problem in self.starting],
            "oneOffFailures": [problem.as_stored() for problem in self.one_off_failures],
        }

    @classmethod
    def of(cls, stored: StoredComparison) -> Comparison:
        """The reverse of `as_stored`."""
        return cls(
            compared=stored["compared"],
            worse=tuple(map(Problem.of, stored["worse"])),
            left_down=tuple(map(Problem.of, stored.get("leftDown", ()))),
            still_unhealthy=tuple(map(Problem.of, stored["stillUnhealthy"])),
            unread=tuple(stored["unread"]),
            recovered=tuple(map(Problem.of, stored.get("recovered", ()))),
            starting=tuple(map(Problem.of, stored.get("starting", ()))),
            one_off_failures=tuple(map(Problem.of, stored.get("oneOffFailures", ()))),
        )


def _names(problems: tuple[Problem, ...]) -> str:
    return some_of([problem.subject for problem in problems if not problem.not_ready_nodes], _NAMED)
