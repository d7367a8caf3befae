"""Shares API reads between the nodes in progress, so that their number does not multiply the API server's load."""

from collections.abc import Collection, Iterable
from math import inf

from kubectl_upgrade.workloads.health import Health, Owner, Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.regressions.other_owners import OtherOwners
from kubectl_upgrade.workloads.shared_list import SharedSelection

# The health gate reuses a list for one second per 100 pods in it, up to 5 seconds.
_PODS_PER_SECOND, _RECENT_SECONDS = 100, 5


class SharedReads:
    """The health gates' lists of pods and of their owners. Drains do not use them.

    Requests are saved in two ways. Callers that ask at about the same time share one request (`SharedSelection`). And
    the latest pods of each workload are cached, for callers of `pods` that accept an older list.
    """

    def __init__(self, reader: HealthReader) -> None:
        self._reader, self._clock = reader, reader.world.clock
        self._latest: dict[Workload, tuple[float, Health]] = {}
        """the cache: workload → (monotonic time of the request, a Health with only this workload's pods)"""
        self._pods = SharedSelection(self._clock, self._list_pods)
        # `every_seconds=0`: no minimum interval between two requests. Concurrent callers still share one.
        self._owners = SharedSelection(self._clock, reader.owners, every_seconds=0)
        self.unfinished_pods = SharedSelection(self._clock, self._list_unfinished, every_seconds=0)
        self.other_owners = OtherOwners(reader.world.cluster)

    async def pods(self, workloads: Collection[Workload], since: float = inf) -> Health | None:
        """The pods of these workloads. None if `workloads` is empty, or if RBAC forbids listing pods.

        A workload's cached pods are reused if they were requested after `since`, by the monotonic clock. Otherwise they
        are listed again. So the default, `inf`, reuses nothing, and `-inf` reuses pods of any age.
        """
        outdated = [workload for workload in workloads if self.listed_at(workload) <= since]
        # `fresh` calls `_list_pods`, which fills the cache. Its result only shows here whether RBAC allowed the list.
        if not workloads or (outdated and await self._pods.fresh(outdated) is None):
            return None
        return Health(
            instances={workload: self._latest[workload][1].instances[workload] for workload in workloads},
            tallies={workload: self._latest[workload][1].tally(workload) for workload in workloads},
        )

    async def owners(self, workloads: Collection[Workload]) -> dict[Workload, Owner]:
        """Read the owners of these workloads like `HealthReader.owners`, but share the requests. Nothing is cached."""
        owners = await self._owners.fresh(workloads) if workloads else {}
        return {workload: owners[workload] for workload in workloads if workload in owners}

    def listed_at(self, workload: Workload) -> float:
        """The monotonic time at which the workload's cached pods were requested; `-inf` if it is not cached."""
        return self._latest[workload][0] if workload in self._latest else -inf

    def share_seconds(self, workloads: Iterable[Workload]) -> int:
        """How old a cached list of these workloads may be for a gate to reuse it. 0 if they have under 100 pods."""
        pods = sum(
            len(self._latest[workload][1].instances[workload]) for workload in workloads if workload in self._latest
        )
        return min(pods // _PODS_PER_SECOND, _RECENT_SECONDS)

    def remember(self, health: Health, requested_at: float) -> None:
        """Cache the pods in `health`, except for workloads whose cached pods were requested later.

        Workloads that are checked on each node, such as DaemonSets, are never cached.
        """
        for workload, pods in health.instances.items():
            if not workload.is_per_node and requested_at >= self.listed_at(workload):
                self._latest[workload] = requested_at, Health(instances={workload: pods})

    async def _list_pods(self, workloads: Collection[Workload]) -> Health | None:
        requested_at = self._clock.monotonic()
        health = await self._reader.pods_of(workloads)
        if health is not None:
            self.remember(health, requested_at)
        return health

    async def _list_unfinished(self, namespaces: Collection[str]) -> dict[str, Health | None]:
        return {name: await self._reader.unfinished_pods(name) for name in sorted(namespaces)}
