"""A running action on a simulated node: its output, its duration, and the faults that fire during it."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from random import Random

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, reboot
from kubectl_upgrade.simulation.faults import Fault, Moment, Point, UnplannedError
from kubectl_upgrade.simulation.helper import Unit
from kubectl_upgrade.simulation.node import Node

REFUSED = 1
KILLED = 137
_LONG_BOOT = 1800.0


class ActionFailedError(Exception):
    """The action fails: it prints this text and exits with this code."""

    def __init__(self, exit_code: int, text: str) -> None:
        super().__init__(text)
        self.exit_code = exit_code
        self.text = text


class Action:
    """What the model of an action gets: the node, and ways to print, to take time and to fail."""

    def __init__(self, cluster: ModelCluster, node: Node, unit: Unit) -> None:
        self.cluster = cluster
        self.node = node
        self.unit = unit
        self._draw = Random(f"{cluster.seed}/{node.name}/{unit.name}")  # noqa: S311 - reproducible, no secret

    @property
    def short_run_id(self) -> str:
        """The first eight digits of the run's id, from the unit's name."""
        return self.unit.name.split("-")[2]

    def log(self, line: str) -> None:
        self.unit.output += f"{line}\n".encode()

    async def takes(self, low: float, high: float | None = None) -> None:
        """Let time pass: between `low` and `high` seconds, or `low` with up to 10 % difference."""
        await asyncio.sleep(self.between(low, high))

    def between(self, low: float, high: float | None = None) -> float:
        return self._draw.uniform(low, high) if high is not None else self._draw.uniform(0.9 * low, 1.1 * low)

    @asynccontextmanager
    async def phase(self, name: str) -> AsyncIterator[None]:
        """Mark a part of the action. Faults can fire at its start and at its end."""
        point = Point(node=self.node.name, action=self.unit.action, phase=name)
        await self._apply_faults(point, "before")
        if delay := self.cluster.faults.delays.get(self.unit.action):
            await asyncio.sleep(delay)
        yield
        await self._apply_faults(point, "after")

    async def _apply_faults(self, point: Point, moment: Moment) -> None:
        for fault in self.cluster.faults.due(point, moment):
            await self._apply_fault(fault)

    async def _apply_fault(self, fault: Fault) -> None:
        match fault.kind:
            case "kubeadm-killed":
                raise ActionFailedError(KILLED, fault.text or "Killed")
            case "action-fails":
                raise ActionFailedError(fault.exit_code, fault.text or "failed")
            case "node-reboot":
                reboot(self.cluster, self.node)
                # the reboot cancelled this very task: let that take effect
                await asyncio.sleep(0)
            case "node-stays-away":
                self.node.boot_seconds = fault.seconds or _LONG_BOOT
            case "ssh-cut":
                cut_ssh(self.cluster, self.node, fault.seconds)
            case "client-kill":
                for client in self.cluster.clients:
                    client.kill()
            case _:
                raise UnplannedError(f"{fault.kind} cannot fire inside an action")


async def becomes(condition: Callable[[], bool], seconds: int) -> bool:
    """Wait for the condition, at most this long. Return whether it holds."""
    for _ in range(seconds):
        if condition():
            return True
        await asyncio.sleep(1)
    return condition()
