"""Decides how far a run has taken a node. The phase is never stored: `evidence.py` collects what it follows from."""

from dataclasses import dataclass
from enum import IntEnum, auto


class Phase(IntEnum):
    """The phases of a node in one stage, in their order."""

    UNTOUCHED = auto()
    PREPARED = auto()
    """it has only started steps that may precede its turn"""
    ADMITTED = auto()
    """it has passed its gate, so a hook may have run"""
    DISRUPTED = auto()
    """the run has cordoned it or started a disruptive action, so the run may be the reason why it is unavailable"""
    DONE = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """What the journal, the Node object and the node's systemd units show of one node in one stage."""

    prepares_ahead: bool
    """the stage lets nodes start before their gate"""
    started: bool
    """the node has the run's label, or the journal or a unit shows that it has started the stage"""
    health_recorded: bool
    """the Node has the record that is written after its gate"""
    step_in_turn: bool = False
    """a step has started that may not precede the gate"""
    cordoned: bool
    disruptive_action: bool
    incomplete: bool
    """the node's units cannot be read, and there is no complete journal"""
    done: bool = False


def phase_of(evidence: Evidence) -> Phase:
    """Return the latest phase for which there is evidence.

    With incomplete evidence, a node that has started counts as ADMITTED. That is the cautious choice in both
    directions: a hook may have run, but the run is not assumed to be why the node is down.
    """
    if evidence.done:
        return Phase.DONE
    if evidence.cordoned or evidence.disruptive_action:
        return Phase.DISRUPTED
    if evidence.health_recorded or evidence.step_in_turn:
        return Phase.ADMITTED
    if not evidence.started:
        return Phase.UNTOUCHED
    return Phase.PREPARED if evidence.prepares_ahead and not evidence.incomplete else Phase.ADMITTED
