"""Decides which cluster of a wave starts next, and when no more may start.

A *wave* is a set of clusters, each with its own plan, that one command upgrades. A *campaign* is the name, from
--campaign, under which their runs record their state; its pauses and failures continue only after an approval.
"""

from collections import deque
from collections.abc import Collection, Mapping
from dataclasses import replace

from kubectl_upgrade.engine.campaigns.campaign import ClusterState
from kubectl_upgrade.engine.run_state.campaign_state import Campaign

# Clusters in these states start first, even after too many failures. A running or failed run may have left a node
# drained, and an application's outage may have ended since.
_URGENT = ("running", "failed", "outage")
# if an apply ends in one of these states, it has not continued the cluster's unfinished run successfully
_NOT_RESUMED = {"failed", "blocked", "unreachable", "stale", "invalid"}


def needs_apply(cluster: ClusterState, campaign: Campaign | None) -> bool:
    """Is there anything for `apply` to do? The cluster's own run checks this again before it changes anything."""
    if campaign is None and cluster.campaign:
        return False  # forgetting --campaign must not pass the pauses of a whole fleet, or reboot it again
    if cluster.state in {"paused", "failed"}:
        return campaign is not None and cluster.approval in campaign.approved
    return cluster.state in {"pending", "running", "waiting", "unreachable", "outage"}


def needs_prepare(cluster: ClusterState) -> bool:
    """Can the cluster be prepared? A maintenance that is done may be wanted again, under another campaign."""
    return cluster.state in {"pending", "unreachable", "aborted"} or (cluster.state == "done" and cluster.repeatable)


class WaveQueue:
    """The clusters that are yet to start, and the latest state of every cluster."""

    def __init__(self, states: Mapping[str, ClusterState], wanted: Collection[str], max_failures: int | None) -> None:
        """`wanted`: the contexts to start. `max_failures`: how many failures are tolerated; None for any number."""
        self.states = dict(states)
        self._max_failures = max_failures
        self._queue = deque(sorted((name for name in states if name in wanted), key=lambda name: _rank(states[name])))

    @property
    def queued(self) -> Collection[str]:
        """The contexts that have not started, in order."""
        return self._queue

    @property
    def failures(self) -> list[str]:
        """Clusters whose run has failed after it changed a node, or has left an application down, now or earlier.

        A retry counts until it succeeds. So does an interrupted run whose API server is unavailable: it may have failed
        without being able to record it.
        """
        return [name for name, cluster in self.states.items() if cluster.state in _URGENT and cluster.changed]

    @property
    def halted(self) -> bool:
        """Have more clusters failed than are tolerated?"""
        return self._max_failures is not None and len(self.failures) > self._max_failures

    def take(self) -> str | None:
        """Remove and return the context that starts next; None if none may start now."""
        if not self._queue or (self.halted and self.states[self._queue[0]].state not in _URGENT):
            return None
        return self._queue.popleft()

    def finish(self, context: str, cluster: ClusterState) -> None:
        """Record how a cluster's run has ended. An unfinished run that could not even be resumed counts as failed."""
        before = self.states[context]
        unfinished = before.state == "running" or (before.state in _URGENT and before.changed)
        if unfinished and cluster.state in _NOT_RESUMED:
            cluster = replace(cluster, state="failed", changed=True)
        self.states[context] = cluster

    def put_back(self, context: str) -> None:
        """Undo `take` for a cluster that could not be started."""
        self._queue.appendleft(context)


def _rank(cluster: ClusterState) -> tuple[bool, int]:
    """Return the queue's sort key: unfinished runs come first, and closed windows last, as they may open meanwhile.

    An unreachable cluster keeps its place among those that have not started. If it is only rebooting in an interrupted
    run, it started before them, and so comes before them again.
    """
    order = (*_URGENT, "paused", "waiting")
    closed = cluster.opens is not None and cluster.state not in _URGENT
    return closed, order.index(cluster.state) if cluster.state in order else len(order)
