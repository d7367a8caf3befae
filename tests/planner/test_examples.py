"""The files in plans/ are what the planner writes. `make examples` updates them."""

from __future__ import annotations

from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest

from kubectl_upgrade.model.containerd import ContainerdRelease
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.model.window import Window
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator
from tests.support.pools import NEXT, NOW, with_pools
from tests.support.renewal import RECONFIGURE, with_new_settings
from tests.support.sample_facts import waivers

PLANS = Path(__file__).parents[2] / "plans"
SOON = "nodes move to cgroup v2 in the first quarter"
WAIVED = Options(waivers=waivers("cgroup-v1", reason=SOON, until="2027-03-31"))
PLAIN = Options()
VIA = Options(via=(Version.parse("v1.36.8"),))


BATCHES = Options(
    max_unavailable="25%",
    pool_options=PoolOptions(
        canary=2,
        soak_seconds=600,
        pause=True,
        max_failures=1,
        on_drain_timeout="skip-node",
        drain_limit_seconds=7200,
        window=Window(days=("mon", "tue", "wed", "thu"), from_="22:00", to="04:00", zone="Europe/Berlin"),
    ),
)


async def _move_to_cgroup_v1(model: ModelCluster) -> None:
    """Move every node to cgroup v1, and let kubelets start there."""
    for node in model.nodes.values():
        node.cgroup = "v1"
    cluster = simulated_world(model).cluster
    path = "/api/v1/namespaces/kube-system/configmaps/kubelet-config"
    kubelet = (await cluster.get(path))["data"]["kubelet"]
    await cluster.patch(path, {"data": {"kubelet": f"{kubelet.rstrip()}\nfailCgroupV1: false\n"}})


def _with_containerd_1(model: ModelCluster) -> ModelCluster:
    for node in model.nodes.values():
        node.runtime = "containerd://1.7.24"
        model.store.touch(model.node_object(node))
    return model


async def _planned(model: ModelCluster, to: str, options: Options) -> str:
    if options.waivers:
        await _move_to_cgroup_v1(model)
    checked = await check_upgrade(simulated_world(model), RequestedVersion.parse(to), options)
    return write(plan_upgrade(checked))


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("file", "model", "to", "options"),
    [
        ("three-control-planes.yaml", sample(3, 3, NOW), NEXT, PLAIN),
        ("single-control-plane.yaml", sample(1, 1, NOW), "v1.36.8", PLAIN),
        ("with-a-waiver.yaml", sample(3, 3, NOW), NEXT, WAIVED),
        ("two-minors.yaml", sample(3, 3, "v1.35.4"), NEXT, VIA),
        # kubeadm 1.33 installs etcd 3.5.24, and the upgrade to 1.34 needs 3.5.26 first
        ("old-etcd.yaml", sample(3, 3, "v1.33.4"), "v1.34.4", PLAIN),
        ("two-steps.yaml", sample(3, 3, NOW), NEXT, Options(two_step=True)),
        ("machine-deployments.yaml", with_pools(sample(3, 1, NOW)), NEXT, PLAIN),
        ("canary-and-window.yaml", sample(3, 8, NOW), NEXT, BATCHES),
        (
            "containerd.yaml",
            _with_containerd_1(sample(3, 3, NOW)),
            "",
            Options(maintenance=Maintenance(containerd=ContainerdRelease("2.3")), same_version=True),
        ),
        (
            "patch-night.yaml",
            sample(3, 3, NOW),
            "",
            Options(maintenance=Maintenance(updates="security"), same_version=True),
        ),
    ],
)
async def test_examples_are_what_the_planner_writes(file: str, model: ModelCluster, to: str, options: Options) -> None:
    text = await _planned(model, to, options)
    golden.check_file(PLANS / file, text)
    assert "result: blocker" not in text


@pytest.mark.slow
async def test_the_example_of_a_rollback_is_what_rollback_writes():
    operator = Operator(sample(3, 3, NOW))
    await operator.apply(await operator.plan(NEXT))
    text = write((await plan_rollback(simulated_world(operator.model), PLAIN)).plan)
    golden.check_file(PLANS / "rollback.yaml", text)


async def test_the_example_of_new_settings_is_what_plan_writes() -> None:
    text = write(await Operator(with_new_settings()).plan("", RECONFIGURE))
    golden.check_file(PLANS / "new-settings.yaml", text)


@pytest.mark.parametrize("file", sorted(path.name for path in PLANS.glob("*.yaml")))
def test_examples_use_documentation_addresses(file):
    plan = load_checked((PLANS / file).read_bytes(), file)
    endpoint = plan.cluster_configuration.control_plane_endpoint.rpartition(":")[0]
    nodes = [*plan.control_planes, *(node for pool in plan.pools for node in pool.nodes)]
    documentation = ip_network("192.0.2.0/24")
    assert all(ip_address(address) in documentation for address in (endpoint, *(node.address for node in nodes)))
