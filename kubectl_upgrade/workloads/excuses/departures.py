"""Whether a worker whose Node was deleted has simply left, or was broken by the run and then removed."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from math import inf

from kubectl_upgrade.model.excuse import Excuse, Kind
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import NODE, Replica, Workload

# the Events with which the cluster autoscaler and Karpenter announce that they remove a node
_ANNOUNCEMENTS = ("ScaleDown", "DisruptionTerminating", "SpotInterrupted")
# a reboot takes less. The cluster autoscaler removes a Node for being NotReady only after 20 minutes
_REBOOT_SECONDS = 900
# A cloud controller deletes the Node of a terminated machine within seconds of its becoming NotReady. Whatever replaces
# a machine for being broken waits for minutes.
_BROKEN_SECONDS = 60
_UNREADABLE = "it was deleted during its upgrade, and you may not list the Events that would say why"


@dataclass(frozen=True, slots=True, kw_only=True)
class Departure:
    """What is known about a worker whose Node is gone. Times are in seconds since 1970."""

    name: str
    replaced: bool
    """another Node has its name"""
    disrupted_at: float = inf
    """when the run began to change its software or to reboot it, unless it has finished the node since"""
    reported_at: float = 0
    """when an earlier apply stopped with an error about this node"""
    events: Mapping[str, float] | None
    """reason → when the Node last had such an Event. None if they may not be listed"""

    @property
    def subject(self) -> str:
        return str(Workload(NODE, self.name))

    def excuse(self, evidence: str) -> Excuse:
        return Excuse(Kind.REPLACED if self.replaced else Kind.LEFT, self.subject, evidence)


def judge_departure(gone: Departure, scope: Scope) -> Excuse | str:
    """The excuse for the departure; or, if there is none, what points to the run."""
    if gone.reported_at > (gone.events or {}).get("NodeNotReady", 0):
        return after_stop(gone)
    return _without_events(gone, scope) if gone.events is None else _by_events(gone, gone.events, scope)


def _by_events(gone: Departure, events: Mapping[str, float], scope: Scope) -> Excuse | str:
    removed = events.get("RemovingNode", scope.now)
    failed = events.get("NodeNotReady", inf)
    if failed < events.get("NodeReady", 0) <= removed:
        failed = inf
    if any(events.get(reason, inf) < failed + _REBOOT_SECONDS for reason in _ANNOUNCEMENTS):
        return gone.excuse("an autoscaler removed it")
    if gone.disrupted_at < removed:
        return "the run had changed it, and it had not recovered yet"
    if removed - failed < _BROKEN_SECONDS:
        return gone.excuse("somebody else deleted it while it was healthy")
    node = Workload(NODE, gone.name)
    if scope.covers(node, gone.name, Replica(node, gone.name, ready=False, failed_at=failed)):
        return f"it became NotReady after a change by this run, and stayed so for {removed - failed:.0f} s"
    return gone.excuse("it had failed, but the run had not changed it")


def after_stop(gone: Departure) -> Excuse:
    """For a lost worker, once a stop has told the operator about it."""
    return gone.excuse("a stop reported its loss, and the run was continued without it")


def _without_events(gone: Departure, scope: Scope) -> Excuse | str:
    """An autoscaler may have removed one drained node, but a second one is a pattern."""
    if gone.disrupted_at == inf:
        return Excuse(Kind.NOT_READABLE, gone.subject, "it was deleted, and you may not list its Events")
    if any(one.evidence == _UNREADABLE for one in scope.baseline.excuses):
        return "it is the second worker that the run had changed, and that had not recovered yet"
    return Excuse(Kind.NOT_READABLE, gone.subject, _UNREADABLE)
