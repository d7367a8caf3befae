"""A check applies to the plans whose steps have its hazard, whatever their kind."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.model.host.kubelet_config import ManagerState
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.checks import with_host
from tests.support.renewal import RECONFIGURE, with_kubelet_setting
from tests.support.workloads import add_pod

AT = "v1.35.3"
RENEW = Options(same_version=True, renew_certificates=True)
REBOOT = Options(same_version=True, maintenance=Maintenance(reboot="always"))


async def checked(model, options):
    return await check_upgrade(simulated_world(model), RequestedVersion.parse(""), options)


def found(check_results, check):
    return [(entry.result, entry.finding.node) for entry in check_results if entry.check == check and entry.finding]


@pytest.mark.parametrize(
    ("options", "node", "blocks"), [(REBOOT, "w1", True), (RENEW, "cp1", True), (RENEW, "w1", False)]
)
async def test_a_state_file_that_the_kubelet_refuses_blocks_every_restart(options, node, blocks):
    upgrade = await checked(sample(1, 1, AT), options)
    state = ManagerState(resource="cpu", policy="static", file="/var/lib/kubelet/cpu_manager_state")
    config = replace(upgrade.facts.hosts[node].kubelet_config, managers=(state,))
    results = run_checks(with_host(upgrade.facts, node, kubelet_config=config), upgrade.context)
    assert found(results, "kubelet-state") == [("blocker", node)] * blocks


async def test_a_reconfiguration_does_not_roll_out_another_static_pod_path():
    upgrade = await checked(with_kubelet_setting("staticPodPath: /etc/pods", AT), RECONFIGURE)
    results = run_checks(replace(upgrade.facts, static_pod_path="/etc/pods"), upgrade.context)
    assert found(results, "kubeadm-config-maps") == [("blocker", None)]


async def test_a_defect_of_the_running_kubelet_is_reported_when_it_only_restarts():
    model = with_kubelet_setting("maxPods: 200", AT)
    sidecar = {"name": "proxy", "restartPolicy": "Always", "startupProbe": {"httpGet": {"port": 80}}}
    add_pod(model, "meshed", "w1", initContainers=[sidecar])
    assert found((await checked(model, RECONFIGURE)).check_results, "undrained-pods") == [("warn", "w1")]
    assert found((await checked(model, RENEW)).check_results, "undrained-pods") == []
