"""Decides whether a worker whose Node was deleted has simply left, or was broken by the run and then removed."""

from collections.abc import Mapping
from dataclasses import dataclass
from math import inf

from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import NODE, Replica, Workload

# the Events with which the cluster autoscaler and Karpenter announce that they remove a node
_ANNOUNCEMENTS = ("ScaleDown", "DisruptionTerminating", "SpotInterrupted")
# A cloud controller deletes the Node of a terminated machine within seconds of its becoming NotReady. Whatever replaces
# a machine for being broken waits for minutes.
_BROKEN_SECONDS = 60
# an apply that had been running would have stopped for a worker that is NotReady for longer
_SHUTDOWN_SECONDS = 300
# Each of these excuses one worker of a run. An autoscaler may remove a drained node, but a second one is a pattern.
_UNREADABLE = "it was deleted during its upgrade, and you may not list the Events that would say why"
_ANNOUNCED_LATE = "an autoscaler removed it while it was NotReady"
_TERMINATED = "the cloud terminated its machine"
_ONCE = frozenset({_UNREADABLE, _ANNOUNCED_LATE, _TERMINATED})
# Events expire after an hour. Older ones than this may have lost the Event of the failure that preceded them
_COMPLETE_EVENTS_SECONDS = 2700


@dataclass(frozen=True, slots=True, kw_only=True)
class Departure:
    """What is known about a worker whose Node is gone.

    Times are in seconds since 1970. The default of a time, `inf` or 0, means that it has not happened.
    """

    name: str
    replaced: bool
    """another Node has its name"""
    disrupted_at: float = inf
    """when the run began to change its software or to reboot it, unless it has finished the node since"""
    reported_at: float = 0
    """when an earlier apply stopped with an error about this node"""
    journal_is_partial: bool = False
    """another client may have changed the node"""
    was_changed: bool = False
    """the run has finished its steps on the node"""
    was_watched: bool = False
    """this apply has seen the Node, so it was not deleted during a pause"""
    was_retired: bool = False
    """this apply has seen that somebody else cordoned it before it failed"""
    released_at: float = inf
    """a cordon after this time is not the run's own"""
    events: Mapping[str, float] | None
    """reason → when the Node last had such an Event. None if they may not be listed"""

    @property
    def subject(self) -> str:
        return str(Workload(NODE, self.name))

    def excuse(self, evidence: str) -> Excuse:
        return Excuse(Kind.REPLACED if self.replaced else Kind.LEFT, self.subject, evidence)


def judge_departure(gone: Departure, scope: Scope) -> Excuse | str:
    """The excuse for the departure; or, if there is none, what points to the run."""
    events, is_disrupted = gone.events or {}, gone.disrupted_at < inf
    # when the Node was deleted, and when it became NotReady; `inf` if no Event says so, or if it recovered
    removed, failed = events.get("RemovingNode", scope.now), events.get("NodeNotReady", inf)
    if failed < events.get("NodeReady", 0) <= removed:
        failed = inf
    if gone.reported_at and (is_disrupted or failed < gone.reported_at):
        return after_stop(gone)
    if gone.events is None and not is_disrupted:
        return Excuse(Kind.NOT_READABLE, gone.subject, "it was deleted, and you may not list its Events")
    announced = min(events.get(reason, inf) for reason in _ANNOUNCEMENTS)
    if announced < inf and announced <= failed:
        return gone.excuse("an autoscaler removed it")
    # the kubelet itself records these two Events, so it was still working
    cordoned = events.get("NodeNotSchedulable", 0)
    is_retired = max(gone.released_at, scope.baseline.taken_at, events.get("NodeSchedulable", 0)) < cordoned <= failed
    if (gone.was_retired or is_retired) and not is_disrupted:
        return gone.excuse("somebody else cordoned it before it went down")
    if not (suspicion := _suspicion(gone, scope, failed, removed)):
        return _without_suspicion(gone, failed, removed)
    return _excuse_once(gone, scope, suspicion, is_announced=announced < inf, down_seconds=removed - failed)


def _excuse_once(
    gone: Departure, scope: Scope, suspicion: str, *, is_announced: bool, down_seconds: float
) -> Excuse | str:
    """Excuse a suspicious loss on weaker evidence, for one worker of a run. Otherwise return the suspicion."""
    if earlier := [excuse for excuse in scope.baseline.excuses if excuse.evidence in _ONCE]:
        return f"{suspicion}; {min(earlier).subject} was lost earlier in this run"
    if gone.events is None:
        return Excuse(Kind.NOT_READABLE, gone.subject, _UNREADABLE)
    if is_announced:
        return gone.excuse(_ANNOUNCED_LATE)
    # a machine may take minutes to shut down. The cloud controller records this Event when it no longer exists
    may_be_shutdown = gone.was_watched or 0 <= down_seconds <= _SHUTDOWN_SECONDS
    if "DeletingNode" in gone.events and may_be_shutdown and gone.disrupted_at == inf:
        return gone.excuse(_TERMINATED)
    return suspicion


def _suspicion(gone: Departure, scope: Scope, failed: float, removed: float) -> str:
    """Why the run may have caused the worker's loss; empty if nothing points to the run."""
    if gone.disrupted_at < removed:
        return "the run had changed it, and it had not recovered yet"
    has_expired = "RemovingNode" not in (gone.events or {}) or scope.now - removed > _COMPLETE_EVENTS_SECONDS
    if has_expired and failed == inf and (gone.was_changed or gone.journal_is_partial):
        return "it was deleted after a change by this run, and the Events that would say why have expired"
    if removed - failed < _BROKEN_SECONDS or failed < scope.baseline.taken_at:
        return ""
    node, down = Workload(NODE, gone.name), f"it was NotReady for {removed - failed:.0f} s"
    if scope.covers(node, gone.name, Replica(node, gone.name, ready=False, failed_at=failed)):
        return f"{down} after a change by this run"
    return f"{down}, and another client of this run may have changed it" if gone.journal_is_partial else ""


def _without_suspicion(gone: Departure, failed: float, removed: float) -> Excuse:
    if removed - failed >= _BROKEN_SECONDS:
        return gone.excuse("it had failed, but the run had not changed it")
    if "RemovingNode" in (gone.events or {}):
        return gone.excuse("somebody else deleted it, and no Event shows that it had failed first")
    return Excuse(Kind.NOT_READABLE, gone.subject, "it was deleted, and no Event says why; they expire after an hour")


def after_stop(gone: Departure) -> Excuse:
    """The excuse for a lost worker that an earlier stop has already reported to the operator."""
    return gone.excuse("a stop reported its loss, and the run was continued without it")
