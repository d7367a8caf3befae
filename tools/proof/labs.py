"""The two labs in which items run, and which items may run at the same time."""
# ruff: noqa: S603, T201 - runs the lab's commands, and reports their errors

import subprocess
import sys
from enum import Enum, auto

from tools.proof.items import Item, Load

_LAB = (sys.executable, "-m", "tests.lab")


class Lab(Enum):
    """The machine's usual lab, or that of tests/lab/second.py."""

    FIRST = auto()
    SECOND = auto()

    @property
    def prefix(self) -> tuple[str, ...]:
        """The words that run a command in this lab."""
        return (*_LAB, "second", "--") if self is Lab.SECOND else ()

    def remove_cluster(self) -> None:
        """Remove whatever a test has left."""
        if error := _error_of(*self.prefix, *_LAB, "down"):
            print(f"== cannot clean up the {self.name.lower()} lab: {error}", flush=True)


def can_pair(one: Item, other: Item) -> bool:
    """One of the two must mostly wait, and neither may need the whole machine."""
    loads = {one.load, other.load}
    return Load.WAITING in loads and Load.WHOLE_MACHINE not in loads


def obstacle(lab: Lab, nodes: int) -> str:
    """Why `lab` cannot start an item while the other lab runs one. `nodes` counts the nodes of both items."""
    if error := _error_of(*_LAB, "space", str(nodes)):
        return error
    if lab is Lab.SECOND and (error := _error_of(*lab.prefix, *_LAB, "leftovers")):
        return f"the second lab is in use or unavailable: {error}"
    return ""


def _error_of(*words: str) -> str:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return ""
    return done.stderr.strip() or f"exit code {done.returncode} from: {' '.join(words)}"
