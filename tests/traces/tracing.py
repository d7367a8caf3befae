"""Nodes that record their actions."""

from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.facts.hosts import RECORDED
from kubectl_upgrade.facts.kubeadm import cluster_configuration
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.host.download_index import DownloadedFile
from kubectl_upgrade.world import Clock, Cluster, FactOutput, Fence, Machine, Nodes, UnitStatus
from tests.traces.trace import Trace


@dataclass(frozen=True)
class _Begun:
    action: str
    args: tuple[str, ...]
    at: float
    cluster: str
    before: dict[str, str]


class TracingNodes(Nodes):
    """Passes every call on, and reads the node's facts right before and after each action, or `only` these."""

    def __init__(
        self,
        inner: Nodes,
        cluster: Cluster,
        clock: Clock,
        keep: Callable[[Trace], None],
        only: Container[str] | None = None,
    ) -> None:
        self._only = only
        self._inner = inner
        self._cluster = cluster
        self._clock = clock
        self._keep = keep
        self._begun: dict[str, _Begun] = {}

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        return await self._inner.probe(machine, facts)

    async def install(self, machine: Machine) -> None:
        await self._inner.install(machine)

    async def raise_fence(self, machine: Machine, fence: Fence) -> bool:
        return await self._inner.raise_fence(machine, fence)

    async def start(self, machine: Machine, fence: Fence, unit: str, action: str, args: Sequence[str]) -> None:
        if unit not in self._begun and (self._only is None or action in self._only):
            before, cluster = await self._look(machine), await self._version()
            self._begun[unit] = _Begun(action, tuple(args), self._clock.monotonic(), cluster, before)
        await self._inner.start(machine, fence, unit, action, args)

    async def wait(self, machine: Machine, unit: str, seconds: int, offset: int = 0) -> UnitStatus:
        status = await self._inner.wait(machine, unit, seconds, offset)
        begun = self._begun.get(unit)
        if begun is not None and status.state in {"exited", "interrupted", "stopped"} and begun.before:
            del self._begun[unit]
            seconds = round(self._clock.monotonic() - begun.at, 1)
            after = await self._look(machine)
            self._keep(
                Trace(
                    node=machine.name,
                    control_plane="control-plane yes" in begun.before.get("kubeadm", ""),
                    action=begun.action,
                    args=begun.args,
                    exit_code=status.exit_code,
                    seconds=seconds,
                    cluster_before=begun.cluster,
                    cluster_after=await self._version(),
                    before=begun.before,
                    after=after,
                )
            )
        return status

    async def stop(self, machine: Machine, fence: Fence, unit: str) -> None:
        await self._inner.stop(machine, fence, unit)

    async def ask(self, machine: Machine, fence: Fence, message: bytes) -> bytes | None:
        return await self._inner.ask(machine, fence, message)

    async def fetch(self, machine: Machine, fence: Fence, version: str, name: str, target: Path) -> str:
        return await self._inner.fetch(machine, fence, version, name, target)

    async def upload(self, machine: Machine, fence: Fence, file: DownloadedFile, source: Path) -> None:
        await self._inner.upload(machine, fence, file, source)

    async def release(self, machine: Machine, fence: Fence) -> None:
        await self._inner.release(machine, fence)

    async def close(self) -> None:
        await self._inner.close()

    async def _look(self, machine: Machine) -> dict[str, str]:
        """The facts, or nothing if the node does not answer. Then there is no trace."""
        try:
            found = await self._inner.probe(machine, RECORDED)
        except UpgradeError:
            return {}
        return {name: output.text for name, output in found.items() if output.exit_code == 0}

    async def _version(self) -> str:
        try:
            raw = await self._cluster.get(cluster_configuration.PATH)
        except UpgradeError:
            return ""
        return str(cluster_configuration.kubeadm_config(raw).kubernetes_version)
