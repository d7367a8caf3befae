"""One process of the tool. Its calls take time, can trigger faults, and are cancelled when it is killed."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from kubectl_upgrade.model.errors import ApiError, NodeUnreachableError
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, reboot
from kubectl_upgrade.simulation.controllers.workload_faults import block_drains, crash_new_pods
from kubectl_upgrade.simulation.faults import ClientKilled, Fault, HookFailedError, Moment, Point, UnplannedError
from kubectl_upgrade.simulation.interfaces import Landed


class Client:
    """All calls of a World go through its client."""

    def __init__(self, cluster: ModelCluster) -> None:
        self.cluster = cluster
        self.killed = False
        self.frozen_until = 0.0
        self._calls: dict[asyncio.Task[Any], None] = {}
        cluster.clients.append(self)

    def kill(self) -> None:
        """Kill the process like kill -9. Its calls are cancelled; their changes so far remain."""
        self.killed = True
        for task in self._calls:
            if task is not asyncio.current_task():
                task.cancel()

    @asynccontextmanager
    async def call(self, point: Point, seconds: float = 0) -> AsyncIterator[None]:
        """Run a call that takes `seconds`. Its effect, the body, comes after half of them."""
        self.check()
        task = asyncio.current_task()
        if task is None or task in self._calls:
            raise UnplannedError(f"{point}: calls of the World come from tasks, one at a time")
        self._calls[task] = None
        try:
            self._apply_faults(point, "before")
            await self._wait_while_frozen()
            await asyncio.sleep(seconds / 2)
            yield
            await asyncio.sleep(seconds / 2)
            self._apply_faults(point, "after")
            await self._wait_while_frozen()
        except asyncio.CancelledError:
            if not self.killed:
                raise
            task.uncancel()
            raise ClientKilled from None
        finally:
            del self._calls[task]

    def landed(self, what: str) -> None:
        """Record a change by this client that has just taken effect."""
        self.cluster.landed.append(Landed(self.cluster.clients.index(self), self.cluster.now, what))

    async def _wait_while_frozen(self) -> None:
        # a loop, because it may be frozen again meanwhile
        while self.frozen_until and (left := self.frozen_until - self.cluster.now) > 0:  # noqa: ASYNC110 - no polling
            await asyncio.sleep(left)

    def check(self) -> None:
        """Refuse calls of a killed client, and raise errors of background tasks."""
        self.cluster.raise_bug()
        if self.killed:
            raise ClientKilled

    def _apply_faults(self, point: Point, moment: Moment) -> None:
        for fault in self.cluster.faults.due(point, moment):
            self._apply_fault(fault, point)

    def _apply_fault(self, fault: Fault, point: Point) -> None:
        cluster = self.cluster
        match fault.kind:
            case "ssh-cut":
                cut_ssh(cluster, cluster.nodes[point.node], fault.seconds)
                raise NodeUnreachableError(
                    f"ssh to {point.node}: {fault.text or 'connection lost'}", fix="run apply again"
                )
            case "api-unreachable":
                cluster.api_cut_until = cluster.now + fault.seconds
                raise ApiError(
                    f"{point.call} {point.path}: {fault.text or 'connection lost'}", fix="run apply again", status=0
                )
            case "hook-fails":
                raise HookFailedError(fault.text or "simulated failure", fault.exit_code)
            case "node-reboot":
                reboot(cluster, cluster.nodes[point.node or fault.node])
            case "drain-blocked":
                block_drains(cluster)
            case "workload-crashes":
                crash_new_pods(cluster)
            case "client-freeze":
                self.frozen_until = max(self.frozen_until, cluster.now + fault.seconds)
            case "client-kill":
                for client in cluster.clients:
                    client.kill()
                raise ClientKilled
            case _:
                raise UnplannedError(f"{fault.kind} cannot fire at {point}")
