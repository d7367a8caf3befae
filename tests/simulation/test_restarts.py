"""A kubelet of another minor restarts its static pods. The simulation notices when two etcd members stop together."""

import asyncio

import pytest

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import STATIC_PODS_REPLACED, start_kubelet
from kubectl_upgrade.simulation.sample import sample


def _start(model: ModelCluster, name: str, version: str) -> None:
    node = model.nodes[name]
    node.packages["kubelet"] = Version.parse(version)
    node.kubelet.fail_cgroup_v1 = False
    node.kubelet.kubeadm_flags.clear()
    assert start_kubelet(model, node) is None


@pytest.mark.parametrize(("version", "replaced"), [("v1.34.5", False), ("v1.35.4", True)])
async def test_a_kubelet_of_another_minor_restarts_all_static_pods(version: str, *, replaced: bool) -> None:
    model = sample(3, 1)
    node = model.nodes["cp1"]

    _start(model, "cp1", version)
    await asyncio.sleep(2)
    assert {name: node.running(name) for name in node.static_pods} == dict.fromkeys(node.static_pods, not replaced)
    await asyncio.sleep(STATIC_PODS_REPLACED)
    assert all(map(node.running, node.static_pods))
    assert model.stopped_together == []


@pytest.mark.parametrize(("pause", "together"), [(1, True), (STATIC_PODS_REPLACED + 2, False)])
async def test_two_members_that_stop_together_are_noticed(pause: float, *, together: bool) -> None:
    model = sample(3, 1)

    for name in ("cp1", "cp2"):
        _start(model, name, "v1.35.4")
        await asyncio.sleep(pause)
    await asyncio.sleep(60)
    assert bool(model.stopped_together) is together
