"""Decides which applications a run has left down, and whether they have recovered since. Exit code 9 depends on it."""

from collections.abc import Iterable

from kubectl_upgrade.model.cluster.local_volumes import is_named
from kubectl_upgrade.model.run.comparison import Problem
from kubectl_upgrade.workloads.health import DAEMON_SET, DEPLOYMENT, POD, STATEFUL_SET, Baseline
from kubectl_upgrade.workloads.snapshots.snapshot import PODS, Snapshot, State, Subject

# for other kinds, only an operator knows whether a workload without pods wants any
_WITH_KNOWN_REPLICAS = {DEPLOYMENT, STATEFUL_SET, DAEMON_SET, POD}


def left_down(before: Snapshot | None, after: Snapshot, baseline: Baseline) -> tuple[Problem, ...]:
    """The workloads that were Ready before the run, still want pods, and have none that is Ready.

    It leaves out those that are only starting, and those of --ignore-workload. No other excuse counts.
    """
    if before is None or before.ready is None:  # a client that has taken a run over may only have the baseline
        were_ready: set[Subject] = {workload for workload in baseline.healthy if workload.runs_pods}
    else:
        were_ready = set(before.ready)
    down = []
    for kind, name in sorted(were_ready - set(after.ready or ())):
        reason = _why_down((kind, name), before or Snapshot(), after)
        if reason and PODS not in after.unread and not is_named(name, baseline.ignored):
            down.append(Problem(kind, name, f"has no Ready pod ({reason})", down=True))
    return tuple(down)


def _why_down(subject: Subject, before: Snapshot, after: Snapshot) -> str:
    """Why a workload without Ready pods counts as down. Empty if it wants none, or if all of its pods are starting."""
    if state := after.states.get(subject):
        is_starting = 0 < state.starting == len(state.unready_on)
        # if its controller may not be listed, pods that nobody deletes show that it wants some
        wants_pods = state.wanted or (state.unready_on and not after.covers(subject))
        return "" if is_starting or not wants_pods else state.reason or "no pod has been created"
    # a virtual machine has no number of replicas, but a pod that is not Ready shows that it should run
    if any(workload == subject and key in before.ready_once for key, (workload, _) in after.unready_once.items()):
        return "Running, but no longer Ready"
    return after.stuck.get(subject, "")


def not_recovered(subjects: Iterable[Subject], now: Snapshot) -> tuple[Subject, ...]:
    """Those that neither have a Ready pod, nor are known to have been deleted or scaled to zero."""

    def has_recovered(subject: Subject) -> bool:
        wants_none = subject[0] in _WITH_KNOWN_REPLICAS and not now.states.get(subject, State()).wanted
        return subject in (now.ready or {}) or (wants_none and now.covers(subject))

    return tuple(subject for subject in subjects if not has_recovered(subject))
