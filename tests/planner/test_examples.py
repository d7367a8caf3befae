"""The files in plans/ are what the planner writes. `make examples` updates them."""

import shlex
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest

from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.program import run_program
from tests.support import golden
from tests.support.operator import Operator
from tests.support.pools import NEXT, NOW, with_pools
from tests.support.renewal import with_new_settings
from tests.support.sample_facts import waivers
from tests.support.simulated_program import connected_to

PLANS = Path(__file__).parents[2] / "plans"
SOON = "nodes move to cgroup v2 in the first quarter"
BATCHES = (
    "--max-unavailable 25% --canary 2 --soak 10m --pause-after-canary --max-failures 1 --on-drain-timeout skip-node "
    "--drain-limit 2h --window 'Mon-Thu 22:00-04:00 Europe/Berlin'"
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


def _written(monkeypatch, model: ModelCluster, command: str) -> str:
    with connected_to(model, monkeypatch):
        done = run_program(*shlex.split(command))
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("file", "model", "flags"),
    [
        ("three-control-planes.yaml", sample(3, 3, NOW), f"--to {NEXT}"),
        ("single-control-plane.yaml", sample(1, 1, NOW), "--to v1.36.8"),
        ("two-minors.yaml", sample(3, 3, "v1.35.4"), f"--to {NEXT} --via v1.36.8"),
        # kubeadm 1.33 installs etcd 3.5.24, and the upgrade to 1.34 needs 3.5.26 first
        ("old-etcd.yaml", sample(3, 3, "v1.33.4"), "--to v1.34.4"),
        ("two-steps.yaml", sample(3, 3, NOW), f"--to {NEXT} --two-step"),
        ("machine-deployments.yaml", with_pools(sample(3, 1, NOW)), f"--to {NEXT}"),
        ("canary-and-window.yaml", sample(3, 8, NOW), f"--to {NEXT} {BATCHES}"),
        ("containerd.yaml", _with_containerd_1(sample(3, 3, NOW)), "--containerd 2.3"),
        ("patch-night.yaml", sample(3, 3, NOW), "--os-updates security"),
        ("new-settings.yaml", with_new_settings(), "--reconfigure --no-availability-probe"),
    ],
)
def test_examples_are_what_plan_writes(file: str, model: ModelCluster, flags: str, monkeypatch) -> None:
    golden.check_file(PLANS / file, _written(monkeypatch, model, f"plan {flags}"))


@pytest.mark.slow
async def test_the_example_of_a_waiver_is_what_the_planner_writes() -> None:
    """The command would refuse the waiver once the real date has passed it."""
    model, until = sample(3, 3, NOW), "2027-03-31"
    await _move_to_cgroup_v1(model)
    plan = await Operator(model).plan(NEXT, Options(waivers=waivers("cgroup-v1", reason=SOON, until=until)))
    origin = f"with: kubectl upgrade-cp plan --to {NEXT} --waive 'cgroup-v1={SOON}@until={until}'"
    assert all(entry.result != "blocker" for entry in plan.preflight)
    golden.check_file(PLANS / "with-a-waiver.yaml", write(replace(plan, origin=origin)))


@pytest.mark.slow
async def test_the_example_of_a_rollback_is_what_rollback_writes():
    operator = Operator(sample(3, 3, NOW))
    await operator.apply(await operator.plan(NEXT))
    plan = (await plan_rollback(simulated_world(operator.model), Options())).plan
    golden.check_file(PLANS / "rollback.yaml", write(replace(plan, origin="with: kubectl upgrade-cp rollback")))


@pytest.mark.parametrize("file", sorted(path.name for path in PLANS.glob("*.yaml")))
def test_examples_use_documentation_addresses(file):
    plan = load_checked((PLANS / file).read_bytes(), file)
    endpoint = plan.cluster_configuration.control_plane_endpoint.rpartition(":")[0]
    nodes = [*plan.control_planes, *(node for pool in plan.pools for node in pool.nodes)]
    documentation = ip_network("192.0.2.0/24")
    assert all(ip_address(address) in documentation for address in (endpoint, *(node.address for node in nodes)))
