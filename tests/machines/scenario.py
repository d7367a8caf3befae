"""Shared by both scenarios: gathers facts about Machines, and runs the upgrade's own step on a MachineDeployment."""

from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from kubectl_upgrade.facts.machines import objects_of_cluster, read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.machines import DeploymentObject, Machines
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.steps.base import Managed
from kubectl_upgrade.steps.managed import UpgradeMachineDeployment
from kubectl_upgrade.steps.managed_object import entry_of
from kubectl_upgrade.world import Cluster, RealClock, World
from tests.lab.errors import TimedOutError
from tests.support.step_context import step_context

PLAN = Path(__file__).parents[2] / "plans" / "three-control-planes.yaml"


class Scenario:
    """Prints what happens as it happens, for the test and for the documentation."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._clock = RealClock()
        self._began = self._clock.monotonic()

    def notify(self, line: str) -> None:
        print(f"{self._clock.monotonic() - self._began:6.1f} s  {line}", flush=True)  # noqa: T201 - it is a program

    async def look(self) -> Machines:
        """The Machines as `plan` sees them."""
        found = await read_machines(self.cluster)
        return objects_of_cluster(found, await read_nodes(self.cluster))

    async def settled(self, name: str) -> DeploymentObject:
        """Wait until the MachineDeployment has rolled out."""
        printed = ""
        for _ in range(600):
            found = [one for one in (await self.look()).deployments if one.name == name]
            now = "; ".join(f"{one}: {one.rollout}" for one in found)
            if now != printed:
                self.notify(now)
                printed = now
            if found and found[0].rollout.done:
                return found[0]
            await self._clock.sleep(1)
        raise TimedOutError(f"{name} does not come to rest: {printed}")

    async def kubelets(self) -> list[str]:
        """Kubelet versions of all nodes."""
        return sorted({str(node.kubelet) for node in await read_nodes(self.cluster)})

    async def upgrade(self, name: str, version: str, *, stall_seconds: int = 600) -> StepError | None:
        """Run the step as the engine does, and return its error."""
        (found,) = [one for one in (await self.look()).deployments if one.name == name]
        entry = entry_of(found)
        if entry is None:
            raise RuntimeError(f"{found} cannot be planned")
        self.notify(f"plan: {entry}")
        step = UpgradeMachineDeployment(version=Version.parse(version), stall_seconds=stall_seconds)
        plan = replace(load_checked(PLAN.read_bytes(), str(PLAN)), machine_deployments=(entry,))
        world = World(
            nodes=cast("Any", None),
            cluster=self.cluster,
            clock=self._clock,
            state=cast("Any", None),
            hooks=cast("Any", None),
        )
        context = step_context(plan, Managed.of(entry), world, self.notify)
        try:
            if await step.done(context):
                self.notify("already done")
            else:
                await step.run(context)
                self.notify(f"done: kubelets {await self.kubelets()}")
        except StepError as error:
            self.notify(f"failed: {error.message}\nfix: {error.fix}")
            return error
        return None
