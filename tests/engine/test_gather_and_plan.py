"""What `plan` and `check` ask of nodes, and how often."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.facts.hosts.packages import images_question
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import FactOutput, Machine, Nodes


class Counted:
    """Nodes that count their round trips."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self.trips = Counter[str]()

    async def probe(self, machine: Machine, facts: Sequence[str]) -> Mapping[str, FactOutput]:
        self.trips[machine.name] += 1
        return await self._nodes.probe(machine, facts)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._nodes, name)


@pytest.mark.parametrize(("requested", "control_planes"), [("v1.35.4", 1), ("", 2), ("v1.35", 2)])
async def test_nodes_are_asked_once_or_twice_if_the_version_is_chosen(requested: str, control_planes: int) -> None:
    world = simulated_world(sample(workers=2))
    nodes = Counted(world.nodes)
    checked = await check_upgrade(replace(world, nodes=nodes), RequestedVersion.parse(requested))
    assert str(checked.target) == "v1.35.4"
    assert nodes.trips == {"cp1": control_planes, "cp2": control_planes, "cp3": control_planes, "w1": 1, "w2": 1}
    results = {check_result.check: check_result.result for check_result in checked.check_results}
    assert (results["packages-offered"], results["images-offered"]) == ("pass", "pass")


def test_only_valid_names_from_kubeadm_config_are_sent_to_nodes() -> None:
    digest = f"registry.k8s.io/etcd:3.6.6-0@sha256:{'0' * 64}"
    strange = [digest, "registry.k8s.io/etcd:$(reboot)", "-o/etc/passwd:1", f"r/{'e' * 300}:1"]
    assert images_question(["registry.k8s.io/pause:3.10.1", *strange]) == ("images registry.k8s.io/pause:3.10.1",)
    assert images_question(strange) == ()
