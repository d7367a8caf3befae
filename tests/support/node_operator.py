"""An operator who runs single actions on the nodes of a simulated cluster."""

from collections.abc import Callable
from dataclasses import dataclass, field

from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.facts import ManifestFiles
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.world import FactOutput, Fence, Json, Machine, UnitStatus, World

RUN = "0123456789abcdef" * 2


@dataclass
class NodeOperator:
    """Holds the fence of every node and starts actions on them, each as a separate systemd unit."""

    model: ModelCluster
    world: World
    fence: Fence = field(default_factory=lambda: Fence(RUN, 1, "0" * 16))
    units: int = 0

    def machine(self, name: str) -> Machine:
        return Machine(name, self.model.nodes[name].address)

    async def hold(self, *names: str) -> None:
        for name in names or self.model.nodes:
            await self.world.nodes.install(self.machine(name))
            await self.world.nodes.raise_fence(self.machine(name), self.fence)

    async def start(self, node: str, action: str, *args: str, unit: str = "") -> str:
        self.units += 1
        name = unit or f"upgrade-cp-{RUN[:8]}-{self.units:012x}-1"
        await self.world.nodes.start(self.machine(node), self.fence, name, action, args)
        return name

    async def ended(self, node: str, unit: str) -> UnitStatus:
        """Wait for the end of the action. Returns its status and whole output."""
        while (await self.world.nodes.wait(self.machine(node), unit, 30)).state == "running":
            pass
        return await self.world.nodes.wait(self.machine(node), unit, 0)

    async def act(self, node: str, action: str, *args: str) -> UnitStatus:
        return await self.ended(node, await self.start(node, action, *args))

    async def fact(self, node: str, name: str) -> list[str]:
        """The lines of a fact that the node could report."""
        found = (await self.world.nodes.probe(self.machine(node), [name]))[name]
        assert found.exit_code == 0, found.text
        return found.text.splitlines()

    async def manifests(self, node: str) -> ManifestFiles:
        found = FACTS["manifests"].parse(FactOutput(0, "\n".join(await self.fact(node, "manifests"))))
        assert isinstance(found, ManifestFiles), found
        return found

    async def get(self, path: str) -> Json:
        return await self.world.cluster.get(path)


type Operate = Callable[..., NodeOperator]
