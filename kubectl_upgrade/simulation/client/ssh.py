"""The nodes, as one client of the tool reaches them by ssh: facts, fences, and the units that run actions."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from hashlib import sha256
from pathlib import Path

from kubectl_upgrade.model.errors import NodeUnreachableError, StepError
from kubectl_upgrade.model.host.download_index import DownloadedFile
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.faults import Point, UnplannedError
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.scripts.actions import model_of, run_unit
from kubectl_upgrade.simulation.scripts.backups import remove_partial_backups
from kubectl_upgrade.simulation.scripts.facts import observe
from kubectl_upgrade.world import FactOutput, Fence, Machine, UnitStatus

# seconds in the lab, on busy nodes: a client's first connection to a node, each request, and each fact in it
_CONNECT = 0.3
_REQUEST = 0.03
_FACT = 0.06
_BYTES_PER_SECOND = 50e6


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
        async with self._session("raise_fence", machine) as node:
            self._need_bundle(node, machine, "raise_fence")
            holder = node.fence
            unused = node.raise_fence(fence)
            if holder != fence:
                self._client.landed(f"fence {node.name} {fence.epoch}")
            return unused

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        cluster, model = self._cluster, model_of(action, args)
        async with self._session("start", machine, action=action) as node:
            node.require_fence(fence)
            self._need_bundle(node, machine, "start")
            if started := node.start(fence, unit, action, args, cluster.epoch.timestamp() + cluster.now):
                self._client.landed(f"start {node.name} {action}")
                started.task = cluster.spawn(run_unit(cluster, node, started, model))
                node.work.append(started.task)

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        async with self._session("wait", machine) as node:
            return await node.wait(unit, seconds, offset)

    async def stop(self, machine: Machine, fence: Fence, unit: str) -> None:
        async with self._session("stop", machine) as node:
            node.require_fence(fence)
            self._need_bundle(node, machine, "stop")
            if unit in node.units:
                node.units[unit].request_stop()

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        """No simulated action listens: only a real scheduler can make a forecast."""
        del message
        async with self._session("ask", machine) as node:
            node.require_fence(fence)
            return None

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        async with self._session("fetch", machine) as node:
            node.require_fence(fence)
            self._need_bundle(node, machine, "fetch")
            backup = version if version in node.on_demand_backups else f"{fence.run[:8]}-{version}"
            content = node.backups.get(backup, {}).get(name)
            if content is None:
                raise StepError(f"{node.name} has no backup for {version}", fix="see /var/backups/upgrade-cp there")
            return _write(target, content)

    async def upload(self, machine: Machine, fence: Fence, file: DownloadedFile, source: Path) -> None:
        del source
        async with self._session("upload", machine, file.size / _BYTES_PER_SECOND) as node:
            node.require_fence(fence)
            self._need_bundle(node, machine, "upload")
            node.uploads.add(file.path)

    async def release(self, machine: Machine, fence: Fence) -> None:
        async with self._session("release", machine) as node:
            units = list(node.units.values())
            if not node.release(fence):
                return
            self._client.landed(f"release {node.name}")
            if node.fence:  # a suspended run keeps its files
                return
            remove_partial_backups(node, units)
            node.kept_manifests.clear()
            if fence.run != PREPARE_RUN_ID:
                node.fetched.clear()
                node.uploads.clear()
                node.fetched_updates = node.pod_baseline = node.passed_trial = None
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
        """Wrap one ssh request and yield its node. NodeUnreachableError if the connection fails, or is cut
        meanwhile.
        """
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
            raise node.locked()
        if not node.bundle:
            raise UnplannedError(f"nodes.{call} on {node.name} before nodes.install")


def _write(target: Path, content: bytes) -> str:
    target.touch(0o600)
    target.write_bytes(content)
    return sha256(content).hexdigest()


def _connection_lost(node: Node) -> NodeUnreachableError:
    return NodeUnreachableError(f"ssh to {node.name}: connection closed by remote host", fix="run apply again")
