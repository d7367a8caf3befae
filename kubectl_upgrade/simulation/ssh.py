"""The nodes, as one client of the tool reaches them by ssh: facts, fences, and the units that run actions."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from hashlib import sha256
from pathlib import Path

from kubectl_upgrade.model.errors import LockedError, NodeBusyError, NodeUnreachableError, StepError
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.simulation.actions import model_of, run_unit
from kubectl_upgrade.simulation.client import Client
from kubectl_upgrade.simulation.facts import observe
from kubectl_upgrade.simulation.faults import Point, UnplannedError
from kubectl_upgrade.simulation.node import Node, Unit
from kubectl_upgrade.world import FactOutput, Fence, Machine, UnitStatus

# seconds in the lab, on busy nodes: a client's first connection to a node, each request, and each fact in it
_CONNECT = 0.3
_REQUEST = 0.03
_FACT = 0.06
_LONGEST_WAIT = 30
_RUN = re.compile(r"[0-9a-f]{32}")
_UNIT = re.compile(r"upgrade-cp-[0-9a-f]{8}-[0-9a-f]{12}-[1-9][0-9]*")


class SimulatedNodes:
    """The nodes as one client reaches them by ssh."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._cluster = client.cluster
        self._connected: set[Machine] = set()
        self._installed: set[Machine] = set()

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        async with self._session("probe", machine, _FACT * len(facts)) as node:
            return observe(self._cluster, node, facts)

    async def install(self, machine: Machine) -> None:
        async with self._session("install", machine) as node:
            node.bundle = True
            self._installed.add(machine)

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        if not _RUN.fullmatch(fence.run) or fence.epoch < 1:
            raise UnplannedError(f"{fence} is no fence: a run is 32 hexadecimal digits, epochs begin at 1")
        async with self._session("raise_fence", machine) as node:
            self._need_bundle(node, machine, "raise_fence")
            holder = node.fence
            if not _may_replace(holder, fence):
                raise _locked(node)
            if holder != fence:
                self._client.landed(f"fence {node.name} {fence.epoch}")
            node.fence = fence
            return not node.units

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        model = model_of(action, args)
        if not _UNIT.fullmatch(unit):
            raise UnplannedError(f"{unit} is not a unit's name")
        async with self._session("start", machine, action=action) as node:
            if node.fence != fence:
                raise _locked(node)
            self._need_bundle(node, machine, "start")
            known = node.units.get(unit)
            if known is not None:
                if (known.action, known.args) != (action, tuple(args)):
                    raise UnplannedError(f"{node.name}: {unit} is {known.action} {known.args}, not {action} {args}")
                return
            self._refuse_while_busy(node)
            started = int(self._cluster.epoch.timestamp() + self._cluster.now)
            begun = Unit(name=unit, action=action, args=tuple(args), boot_id=node.boot_id, started=started)
            node.units[unit] = begun
            self._client.landed(f"start {node.name} {action}")
            node.work.append(self._cluster.spawn(run_unit(self._cluster, node, begun, model)))

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        if not 0 <= seconds <= _LONGEST_WAIT:
            raise UnplannedError(f"nodes.wait takes 0 to {_LONGEST_WAIT} seconds, not {seconds}")
        async with self._session("wait", machine) as node:
            known = node.units.get(unit)
            if known is None:
                return UnitStatus("absent", None, "", offset)
            cuts = node.cuts
            if known.state == "running":
                await _wait_until_ended(known, seconds)
            if node.cuts != cuts:
                raise _connection_lost(node)
            output = bytes(known.output)
            return UnitStatus(known.state, known.exit_code, output[offset:].decode(), len(output))

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        """No simulated action listens: only a real scheduler can make a forecast."""
        del message
        async with self._session("ask", machine) as node:
            if node.fence != fence:
                raise _locked(node)
            return None

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        async with self._session("fetch", machine) as node:
            if node.fence != fence:
                raise _locked(node)
            self._need_bundle(node, machine, "fetch")
            backup = version if version in node.on_demand_backups else f"{fence.run[:8]}-{version}"
            content = node.backups.get(backup, {}).get(name)
            if content is None:
                raise StepError(f"{node.name} has no backup for {version}", fix="see /var/backups/upgrade-cp there")
            return _write(target, content)

    async def release(self, machine: Machine, fence: Fence) -> None:
        async with self._session("release", machine) as node:
            if not _may_replace(node.fence, fence):
                if node.fence is not None and node.fence.run == fence.run:
                    raise _locked(node)
                return
            busy = [unit.name for unit in node.units.values() if unit.state == "running"]
            if busy:
                raise NodeBusyError(
                    f"{node.name}: {busy[0]} still runs", fix="wait until it has ended, then try again", unit=busy[0]
                )
            self._client.landed(f"release {node.name}")
            node.fence = None
            node.units.clear()
            node.kept_manifests.clear()
            if fence.run != PREPARE_RUN_ID:
                node.fetched.clear()
                node.fetched_updates = node.pod_baseline = None
            node.kept_kubelet, node.stepped_back = None, False
            node.kept_server = False
            node.boot_before = ""
            node.bundle = False

    async def close(self) -> None:
        self._client.check()

    @asynccontextmanager
    async def _session(
        self, call: str, machine: Machine, seconds: float = 0, *, action: str = ""
    ) -> AsyncIterator[Node]:
        point = Point(call=f"nodes.{call}", node=machine.name, action=action)
        seconds += _REQUEST + (0 if machine in self._connected else _CONNECT)
        self._connected.add(machine)
        async with self._client.call(point, seconds):
            node = self._cluster.connect(machine.address)
            cuts = node.cuts
            yield node
            if node.cuts != cuts:
                raise _connection_lost(node)

    def _need_bundle(self, node: Node, machine: Machine, call: str) -> None:
        """LockedError if another client has removed the scripts that this one has installed."""
        if not node.bundle and machine in self._installed:
            raise _locked(node)
        if not node.bundle:
            raise UnplannedError(f"nodes.{call} on {node.name} before nodes.install")

    @staticmethod
    def _refuse_while_busy(node: Node) -> None:
        for unit in node.units.values():
            if unit.state == "running":
                raise NodeBusyError(
                    f"{node.name}: {unit.name} ({unit.action}) still runs there",
                    fix="wait for it to finish, then run apply again",
                    unit=unit.name,
                )


async def _wait_until_ended(unit: Unit, seconds: int) -> None:
    try:
        async with asyncio.timeout(seconds):
            await unit.ended.wait()
    except TimeoutError:
        return


def _write(target: Path, content: bytes) -> str:
    target.touch(0o600)
    target.write_bytes(content)
    return sha256(content).hexdigest()


def _may_replace(held: Fence | None, fence: Fence) -> bool:
    """Whether `fence` may replace `held`: none, a preparation's, the same one, or a lower epoch of the same run."""
    return (
        held is None
        or held == fence
        or held.run == PREPARE_RUN_ID
        or (held.run == fence.run and held.epoch < fence.epoch)
    )


def _locked(node: Node) -> LockedError:
    holder = f"run {node.fence.run}, epoch {node.fence.epoch}" if node.fence else "no run"
    return LockedError(
        f"{node.name} is held by {holder}",
        fix="see `kubectl upgrade-cp status`; if its operator is gone for good: apply PLAN --take-over RUN, or abort "
        "--run RUN PLAN",
    )


def _connection_lost(node: Node) -> NodeUnreachableError:
    return NodeUnreachableError(f"ssh to {node.name}: connection closed by remote host", fix="run apply again")
