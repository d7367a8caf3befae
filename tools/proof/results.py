"""The recorded runs, and what they mean for a version of the product's code."""

from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal

import yaml

from tools.proof.items import Item

RESULTS = Path("tests/e2e/results.yaml")
_HEADER = """\
# Written by `make proof`; see docs/internals/testing.md. Each item has its runs, oldest first.
# `code` is a hash of the product's code, and `cluster` is a hash of the clusters that the scenario declared.
"""

Outcome = Literal["passed", "failed", "timed-out", "skipped"]
State = Outcome | Literal["unexplained", "not run"]


@dataclass
class Run:
    """One run of an item."""

    outcome: Outcome
    code: str
    commit: str
    finished: str
    seconds: int
    cluster: str = ""
    explanation: str = ""
    beside: str = ""  # the items that ran in the other lab meanwhile
    skipped: str = ""  # how many tests were skipped for each reason

    @property
    def failed(self) -> bool:
        return self.outcome in {"failed", "timed-out"}

    @property
    def needs_explanation(self) -> bool:
        return self.failed and not self.explanation.strip()


@dataclass
class CarryOver:
    """A maintainer's decision that the results of `old` code hold for `new` code, except for the items in `repeat`."""

    old: str
    new: str
    commit: str
    because: str
    repeat: list[str]


@dataclass
class Results:
    """The contents of the results file."""

    runs: dict[str, list[Run]] = field(default_factory=dict)
    carried: list[CarryOver] = field(default_factory=list)

    def add(self, name: str, run: Run) -> None:
        """A pass replaces the previous pass and the runs before that one, except for unexplained failures."""
        runs = self.runs.get(name, [])
        if run.outcome == "passed":
            previous = max((index for index, one in enumerate(runs) if one.outcome == "passed"), default=-1)
            runs = [one for index, one in enumerate(runs) if index > previous or one.needs_explanation]
        self.runs[name] = [*(one for one in runs if one.outcome != "skipped"), run]

    def runs_of(self, item: Item) -> list[Run]:
        """The runs on the clusters that the item declares now."""
        return [run for run in self.runs.get(item.name, []) if run.cluster == item.cluster]

    def last_pass(self, item: Item) -> Run | None:
        """The last pass on any code."""
        return next((run for run in reversed(self.runs_of(item)) if run.outcome == "passed"), None)

    def carry_overs(self, code: str, name: str = "") -> list[CarryOver]:
        """The decisions that lead to `code`, newest first. With a name, only those that include that item."""
        codes, found = {code}, []
        for carry in reversed(self.carried):
            if carry.new in codes and name not in carry.repeat:
                codes.add(carry.old)
                found.append(carry)
        return found

    def latest(self, item: Item, code: str) -> Run | None:
        """The run that decides the item's state for this code. A skipped run hides no other result."""
        codes = {code, *(carry.old for carry in self.carry_overs(code, item.name))}
        runs = [run for run in self.runs_of(item) if run.code in codes]
        completed = [run for run in runs if run.outcome != "skipped"]
        return next(reversed(completed or runs), None)

    def failed_beside_another(self, item: Item, code: str) -> bool:
        """Whether the item has yet to be repeated alone."""
        run = self.latest(item, code)
        return run is not None and run.failed and bool(run.beside)

    def unexplained(self, item: Item) -> list[Run]:
        """The failures on any code, because an unrelated change must not make a flaky failure disappear."""
        return [run for run in self.runs.get(item.name, []) if run.needs_explanation]

    def state(self, item: Item, code: str) -> State:
        run = self.latest(item, code)
        if run is None:
            return "not run"
        if run.outcome == "passed" and self.unexplained(item):
            return "unexplained"
        return run.outcome


def read_results() -> Results:
    """Read the results file."""
    stored = yaml.safe_load(RESULTS.read_text()) or {}
    runs = {name: [Run(**run) for run in runs] for name, runs in stored.get("runs", {}).items()}
    return Results(runs, [CarryOver(**carry) for carry in stored.get("carried", [])])


def write_results(results: Results) -> None:
    """Replace the file atomically. Each run has its own line, so that Git can merge the results of two machines."""
    runs = {
        name: [{key: value for key, value in asdict(run).items() if value != ""} for run in runs]
        for name, runs in sorted(results.runs.items())
    }
    stored = {"carried": [asdict(carry) for carry in results.carried], "runs": runs}
    draft = RESULTS.with_suffix(".new")
    draft.write_text(_HEADER + yaml.safe_dump(stored, default_flow_style=None, sort_keys=False, width=10_000))
    draft.replace(RESULTS)
