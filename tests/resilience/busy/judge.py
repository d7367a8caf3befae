"""Judges a run by what really happened. It must not import the product, whose reasoning it would then share."""

from __future__ import annotations

import re
from dataclasses import dataclass

FINISHED, FAILED, PAUSED = 0, 5, 8


@dataclass(frozen=True)
class Damage:
    """Something that the run has broken, and that was still broken when the command exited."""

    name: str
    undecidable: bool = False
    """the API could not tell: a permission was missing, or somebody else had already broken the same workload"""


@dataclass(frozen=True)
class Truth:
    """What the generator knows about one run."""

    harmless: bool
    pauses: bool
    """the operator has asked for a pause"""
    damage: tuple[Damage, ...]
    causes: tuple[str, ...]
    """the workloads and nodes that the run has harmed at any time. A stop has to name one of them"""
    changed_by_others: tuple[str, ...]
    """workloads and Nodes that have fewer Ready instances than before, through no fault of the run"""
    unreadable: bool
    """RBAC hid a whole kind of workload"""
    damaged_nodes: int
    """how many nodes showed damage before the run had finished them"""
    vanished_nodes: int
    """how many of those were deleted"""
    limit: int
    """maxUnavailable plus maxFailures"""


def faults(truth, exit_code, output):
    """What was wrong with a run that ended with this exit code, and this summary or error."""
    if exit_code == FINISHED or (exit_code == PAUSED and truth.pauses):
        if not all(one.undecidable for one in truth.damage):
            yield "false-success"
    elif truth.harmless:
        yield "needless-stop"
    elif exit_code != FAILED or not any(_mentions(output, name) for name in truth.causes):
        yield "unexplained-stop"
    # a client that has only cleaned up after another one says nothing about the workloads
    if exit_code == FINISHED and "as healthy" in output:
        excused = [*truth.changed_by_others, *(one.name for one in truth.damage if one.undecidable)]
        if "All workloads are as healthy" in output and (excused or truth.unreadable):
            yield "false-claim"
        elif not all(_mentions(output, name) for name in excused):
            yield "unnamed-excuse"
    if truth.damaged_nodes > truth.limit + min(truth.vanished_nodes, 1):
        yield "spread"


def _mentions(output, name):
    return bool(re.search(rf"\b{re.escape(name)}\b", output))
