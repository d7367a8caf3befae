"""Describes the losses that the health gate ignores, because they are intended or because it cannot judge them."""

from collections.abc import Iterator

from kubectl_upgrade.model.run.excuse import Excuse, Kind
from kubectl_upgrade.workloads.health import API_SERVICE, DAEMON_SET, NODE, POD, Baseline, Health, Workload

NO_BASELINE = Excuse(Kind.NOT_COMPARED, "the state before the run", "the baseline was recorded after the first change")
SHORTENED_BASELINE = Excuse(Kind.NOT_COMPARED, "the smallest workloads", "they did not fit into the baseline's Lease")


def evicted_pods(baseline: Baseline, health: Health) -> Iterator[Excuse]:
    """Yield an excuse for each pod without a controller that is gone after the drain of its node."""
    for workload, served in baseline.entries.items():
        is_gone = POD not in health.unread and not health.live(workload)
        if workload.kind == POD and served.moved_after is not None and is_gone:
            yield Excuse(Kind.EVICTED, str(workload), "its node was drained, and it had no controller")


def scaled_down(baseline: Baseline, health: Health) -> Iterator[Excuse]:
    """Yield an excuse for each workload that wants fewer pods than in the baseline, or has been deleted."""
    up = {node.name for node in health.instances if node.kind == NODE and health.tally(node).ready}
    for workload, served in baseline.entries.items():
        owner, wanted, name = health.owners.get(workload), health.replicas_wanted(workload), str(workload)
        if workload.kind == DAEMON_SET:
            without_pod = (served.nodes & up) - {pod.node for pod in health.live(workload)}
            if without_pod and owner and not owner.replicas:
                yield Excuse(Kind.SCALED_DOWN, name, "it selects fewer nodes, or was deleted")
        elif workload.is_per_node or workload.kind in health.unread or wanted >= served.replicas:
            continue
        elif owner:
            yield Excuse(
                Kind.SCALED_DOWN, name, "it wants fewer replicas" if wanted else "it wants none, or was deleted"
            )
        elif workload.kind == API_SERVICE or (workload.kind == POD and served.moved_after is None):
            yield Excuse(Kind.SCALED_DOWN, name, "it was deleted")


def deleted_too_late(node: str) -> Excuse:
    """The excuse for a worker that disappears while the run cleans up."""
    return Excuse(Kind.NOT_COMPARED, str(Workload(NODE, node)), "it was deleted after the last comparison")


def unread_custom_owner(workload: Workload) -> Excuse:
    """The excuse for an operator's workload that has lost all its pods, and whose custom resource cannot be read.

    That resource may have been deleted with them.
    """
    return Excuse(Kind.NOT_READABLE, str(workload), "its pods were not replaced, and you may not get their owner")


def unreplaced_job(job: Workload, *, is_readable: bool) -> Excuse:
    """The excuse for a Job that has no pod after a drain, and that has failed or cannot be read."""
    if is_readable:
        return Excuse(Kind.EVICTED, str(job), "it has failed, and its pod's node was drained")
    return Excuse(Kind.NOT_READABLE, str(job), "its pod is gone, and you may not list jobs to see whether it has ended")
