"""What the nodes in progress read together, so that their number does not multiply the load on the API server."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.run_state.shared_list import SharedList
from kubectl_upgrade.workloads.health import Health, Workload
from kubectl_upgrade.workloads.other_owners import OtherOwners


@dataclass(slots=True)
class _Reads:
    namespaces: Counter[str] = field(default_factory=Counter)
    pods: SharedList[Health | None] | None = None
    owners: OtherOwners | None = None


def other_owners(run: Run) -> OtherOwners:
    """The reader of Jobs and custom resources, which remembers the APIs that it has discovered."""
    reads = run.state(_Reads)
    reads.owners = reads.owners or OtherOwners(run.world.cluster)
    return reads.owners


async def pods_of(run: Run, workloads: Iterable[Workload]) -> Health | None:
    """The pods in the namespaces of these workloads. None if there are none to read, or RBAC forbids it."""
    reads, names = run.state(_Reads), Counter({workload.namespace for workload in workloads})
    if not names:
        return None
    reads.pods = reads.pods or SharedList(run.world.clock, lambda: run.health.namespaces(list(reads.namespaces)))
    reads.namespaces += names
    try:
        return await reads.pods.fresh()
    finally:
        reads.namespaces -= names
