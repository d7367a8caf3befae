"""`abort` says in which state it leaves the cluster, and names the commands that lead on from there."""

import asyncio

import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator, leftovers, when_step_begins

OPTIONS = Options(availability_probe=False)
BY_KUBEADM = Options(availability_probe=False, one_restart=False)
TWO_STEPS = Options(availability_probe=False, two_step=True)
FINISH = "kubectl upgrade-cp plan --to v1.37.3 "
ROLL_BACK = "to roll back: kubectl upgrade-cp rollback -o rollback.yaml"


async def stopped(options=OPTIONS, *, node="", step="", control_planes=3):
    """An upgrade from v1.36.3 to v1.37.3 that stops after this step, or where its plan pauses."""
    operator = Operator(sample(control_planes, 1, version="v1.36.3", pods_per_worker=1))
    if step:
        when_step_begins(operator, node, step, lambda: operator.stop.ask("Ctrl-C"))
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan("v1.37.3", options))
    return operator


@pytest.mark.slow
async def test_half_the_control_planes_are_upgraded():
    operator = await stopped(node="cp1", step="kubeadm-apply")
    golden.check((await operator.abort())[-9:], "cp1", "cp2", "cp3")


@pytest.mark.slow
async def test_control_planes_emulate_the_minor_before():
    operator = await stopped(TWO_STEPS, control_planes=1)
    notes = await operator.abort()
    golden.check_lines(notes, "v1.36", "emulating")
    assert (FINISH in notes[-2], notes[-1]) == (True, ROLL_BACK)


async def test_a_kubelet_was_installed_and_not_started():
    operator = await stopped(BY_KUBEADM, node="cp1", step="install-kubelet", control_planes=1)
    notes = await operator.abort()
    golden.check_lines(notes, "cp1", "v1.37.3")


@pytest.mark.slow
async def test_a_workers_package_manager_has_not_learnt_of_its_kubelet():
    operator = await stopped(node="w1", step="replace-kubelet", control_planes=1)
    await asyncio.sleep(10)  # until the Node shows the new version
    notes = await operator.abort()
    golden.check_lines(notes, "w1", "v1.36.3")
    assert (FINISH in notes[-2], notes[-1]) == (True, ROLL_BACK)
    await operator.apply(await operator.plan("v1.37.3", OPTIONS))
    assert set(operator.model.nodes["w1"].packages.values()) == {Version.parse("v1.37.3")}


@pytest.mark.slow
async def test_an_installed_kubelet_is_newer_than_its_api_server():
    operator = await stopped(node="cp1", step="kubeadm-apply")
    operator.model.nodes["cp2"].packages["kubelet"] = Version.parse("v1.37.3")
    golden.check_lines(await operator.abort(), "cp2", "downgrade")


@pytest.mark.slow
async def test_a_rollback_has_restored_the_config_maps_only():
    operator = Operator(sample(1, 1, version="v1.36.3", pods_per_worker=1))
    await operator.apply(await operator.plan("v1.37.3"))
    operator.limits = Limits(pause_after="configuration")
    with pytest.raises(StoppedError):
        await operator.apply((await plan_rollback(simulated_world(operator.model, operator.folder), OPTIONS)).plan)
    golden.check((await operator.abort())[-7:], "--to", "v1.37.3", "ConfigMaps")


async def test_nothing_was_changed_yet():
    operator = await stopped(node="cp1", step="backup-etcd", control_planes=1)
    golden.check((await operator.abort())[-3:], "--to", "ConfigMaps", "kube-proxy")


async def test_a_kubeadm_config_that_cannot_be_parsed_does_not_prevent_an_abort():
    operator = await stopped(node="cp1", step="backup-etcd", control_planes=1)
    api = simulated_world(operator.model).cluster
    text = (await api.get(PATH))["data"]["ClusterConfiguration"] + "certificateValidityPeriod: 365d\n"
    await api.patch(PATH, {"data": {"ClusterConfiguration": text}})
    assert "cannot determine the state of the cluster" in (await operator.abort())[-1]
    assert await leftovers(operator.model) == []
