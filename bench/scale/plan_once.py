"""Run `plan` against a real API server with simulated nodes: `python -m bench.scale.plan_once KUBECONFIG`."""

import sys
from collections.abc import Mapping, Sequence
from datetime import timedelta
from pathlib import Path

from kubectl_upgrade.cli.planning.write_plan import write_plan
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.simulation.client.process import Client
from kubectl_upgrade.simulation.client.ssh import SimulatedNodes
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import add_worker, sample
from kubectl_upgrade.world import FactOutput, Machine, RealClock, World
from kubectl_upgrade.world.api.client import KubernetesCluster
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from kubectl_upgrade.world.hooks.directory import HooksDirectory
from kubectl_upgrade.world.state.directory import DirectoryState, default_root

FROM, TO = "v1.34.4", "v1.35.4"


class PlayedNodes(SimulatedNodes):
    """Simulated nodes. A worker is created when its facts are read for the first time."""

    def __init__(self, model: ModelCluster) -> None:
        super().__init__(Client(model))
        self._model = model

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        if machine.name not in self._model.nodes:
            add_worker(self._model, machine.name, machine.address)
        return await super().probe(machine, facts)


def main(kubeconfig: str) -> int:
    """Do what `kubectl upgrade-cp plan --to` does. Returns 1 if the plan is not safe to apply."""
    clock, model = RealClock(), sample(3, 0, FROM)
    model.epoch = clock.now() - timedelta(seconds=clock.monotonic())  # the simulation adds monotonic time
    world = World(
        nodes=PlayedNodes(model),
        cluster=KubernetesCluster(KubernetesOptions(kubeconfig=kubeconfig)),
        clock=clock,
        state=DirectoryState(default_root()),
        hooks=HooksDirectory(Path(kubeconfig).with_name("no-hooks")),
    )
    checked = wait_for(world, check_upgrade(world, RequestedVersion.parse(TO)))
    return write_plan(plan_upgrade(checked))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
