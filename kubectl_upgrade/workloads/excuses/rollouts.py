"""Excuses failures that somebody else's rollout explains: only those of a template that was never seen to work."""

from math import inf

from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import BaselineEntry, Health, Workload


def untried_revisions(workload: Workload, served: BaselineEntry, health: Health, scope: Scope) -> frozenset[str]:
    """The workload's new templates that have no Ready pod, and whose rollout has not got through.

    A template that has appeared since the run broke the workload is omitted: a restart must not shift the blame.
    """
    owner = health.owners.get(workload)
    if workload.name in scope.surged or (owner and owner.rolled_out):
        return frozenset()
    # a new kube-controller-manager may compute another hash for a template that nobody has edited
    before = scope.baseline.entries.get(workload)
    if owner and owner.generation and before and before.generation == owner.generation:
        return frozenset()
    new = health.revisions(workload) - served.revisions
    if len(new) > 1 and new == health.revisions(workload):
        # only the latest release can be stuck, because an earlier one has replaced all pods that the run knew
        first_pods = {pod.revision: pod.created for pod in sorted(health.live(workload), key=lambda pod: -pod.created)}
        new = frozenset({max(sorted(new), key=lambda revision: first_pods.get(revision, inf))})
    new &= scope.baseline.failing.get(workload, new)
    return new and new - {pod.revision for pod in health.live(workload) if pod.ready}


def replicas_outside(workload: Workload, revisions: frozenset[str], health: Health) -> int:
    """How many replicas the workload still wants from its other templates. The rollout does not excuse those."""
    owner = health.owners.get(workload)
    if owner and owner.by_revision:
        return sum(replicas for revision, replicas in owner.by_revision.items() if revision not in revisions)
    return health.replicas_wanted(workload) - sum(pod.revision in revisions for pod in health.live(workload))


def redeployed_excuse(workload: Workload) -> Excuse:
    """The excuse for a loss that is confined to `untried_revisions`."""
    return Excuse(Kind.REDEPLOYED, str(workload), "somebody else's rollout has not become Ready")
