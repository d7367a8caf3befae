"""The items of the proof: the scenarios that CI does not run, and the suites in tests/suites.yaml."""

import shlex
import sys
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path

import yaml

from tools.proof.scenarios import DeclarationError, Scenario, read_scenarios

SUITES = Path("tests/suites.yaml")
# CI and the suites' own targets use the seeds below this one.
_FIRST_SEED = 100_000
# The first two need a virtual machine, whose CPU is emulated.
_HEAVY_TRAITS = {"cgroup v2 on a worker", "cgroup v2 on a control plane node", "Cilium"}
_LARGE_CLUSTER = 5


class Load(Enum):
    """How much of the machine an item needs."""

    WAITING = auto()
    BUSY = auto()
    WHOLE_MACHINE = auto()


@dataclass(frozen=True)
class Item:
    """A command that has a result of its own."""

    name: str
    proves: str
    command: str
    cluster: str = ""
    alone: bool = False
    load: Load = Load.WHOLE_MACHINE  # most suites start a process for each CPU
    nodes: int = 0  # of its largest cluster
    builds_archive: bool = False

    def words(self, code: str) -> list[str]:
        """The command, with the seed that belongs to this hash of the product's code."""
        command = self.command.replace("SEED", str(_FIRST_SEED + int(code[:7], 16)))
        return [sys.executable if word == "python" else word for word in shlex.split(command)]


def item_of(scenario: Scenario) -> Item:
    """Each scenario gets its own pytest process, so that its cluster is deleted before the next one starts."""
    command = f"python -m pytest -vv -s {scenario.file}"
    nodes = max(sum(map(int, cluster.split("+"))) for cluster in scenario.nodes)
    needs = (_load(scenario, nodes), nodes, scenario.builds_archive)
    return Item(scenario.name, scenario.proves, command, scenario.cluster, scenario.alone, *needs)


def _load(scenario: Scenario, nodes: int) -> Load:
    if scenario.alone or scenario.traits & _HEAVY_TRAITS:
        return Load.WHOLE_MACHINE
    if "three control plane nodes" in scenario.traits:
        return Load.WHOLE_MACHINE if nodes >= _LARGE_CLUSTER else Load.BUSY
    return Load.BUSY if nodes >= _LARGE_CLUSTER else Load.WAITING


def read_suites() -> list[Item]:
    """The items that are not scenarios."""
    return [Item(name, **fields) for name, fields in (yaml.safe_load(SUITES.read_text()) or {}).items()]


def read_items() -> dict[str, Item]:
    """All items by name."""
    items = {scenario.name: item_of(scenario) for scenario in read_scenarios() if not scenario.in_ci}
    for suite in read_suites():
        if suite.name in items:
            raise DeclarationError(f"{suite.name} is both a scenario and a suite in {SUITES}; rename one of them")
        items[suite.name] = suite
    return items
