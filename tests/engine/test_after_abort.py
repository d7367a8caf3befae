"""`abort` says in which state it leaves the cluster, and names the commands that lead on from there."""

from __future__ import annotations

import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planning import plan_rollback
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.operator import Operator, when_step_begins

OPTIONS = Options(availability_probe=False)
BY_KUBEADM = Options(availability_probe=False, one_restart=False)
TWO_STEPS = Options(availability_probe=False, two_step=True)
FINISH = "to finish the upgrade: kubectl upgrade-cp plan --to v1.37.3 -o upgrade.yaml"
ROLL_BACK = "to roll back: kubectl upgrade-cp rollback -o rollback.yaml"


async def stopped(options=OPTIONS, *, node="", step="", control_planes=3):
    """An upgrade from v1.36.3 to v1.37.3 that stops after this step, or where its plan pauses."""
    operator = Operator(sample(control_planes, 1, version="v1.36.3", pods_per_worker=1))
    if step:
        when_step_begins(operator, node, step, lambda: operator.stop.ask("Ctrl-C"))
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan("v1.37.3", options))
    return operator


async def test_half_the_control_planes_are_upgraded():
    operator = await stopped(node="cp1", step="kubeadm-apply")
    assert (await operator.abort())[-6:] == [
        "API servers run v1.37.3 (cp1), v1.36.3 (cp2, cp3)",
        "kubelets run v1.37.3 (cp1), v1.36.3 (cp2, cp3, w1)",
        "kubeadm's ConfigMaps are at v1.37.3",
        "kube-proxy runs v1.36.3",
        FINISH,
        ROLL_BACK,
    ]


async def test_control_planes_emulate_the_minor_before():
    operator = await stopped(TWO_STEPS, control_planes=1)
    notes = await operator.abort()
    assert "control planes keep emulating v1.36 until a new plan finalizes the upgrade" in notes
    assert notes[-2:] == [FINISH, ROLL_BACK]


async def test_a_kubelet_was_installed_and_not_started():
    operator = await stopped(BY_KUBEADM, node="cp1", step="install-kubelet", control_planes=1)
    notes = await operator.abort()
    assert "cp1: kubelet v1.37.3 is installed and will start when the node restarts" in notes


async def test_a_workers_package_manager_has_not_learnt_of_its_kubelet():
    operator = await stopped(node="w1", step="uncordon-node", control_planes=1)
    notes = await operator.abort()
    assert "w1: kubeadm, kubectl or the kubelet's package is at v1.36.3" in notes
    assert notes[-2:] == [FINISH, ROLL_BACK]
    await operator.apply(await operator.plan("v1.37.3", OPTIONS))
    assert set(operator.model.nodes["w1"].packages.values()) == {Version.parse("v1.37.3")}


async def test_an_installed_kubelet_is_newer_than_its_api_server():
    operator = await stopped(node="cp1", step="kubeadm-apply")
    operator.model.nodes["cp2"].packages["kubelet"] = Version.parse("v1.37.3")
    assert (
        "cp2: kubelet v1.37.3 is installed and will start when the node restarts; it is newer than the API server that "
        "it uses (v1.36.3). To revert it, downgrade the kubelet on that node to v1.36.3"
    ) in await operator.abort()


async def test_a_rollback_has_restored_the_config_maps_only():
    operator = Operator(sample(1, 1, version="v1.36.3", pods_per_worker=1))
    await operator.apply(await operator.plan("v1.37.3"))
    operator.limits = Limits(pause_after="configuration")
    with pytest.raises(StoppedError):
        await operator.apply((await plan_rollback(simulated_world(operator.model, operator.folder), OPTIONS)).plan)
    assert (await operator.abort())[-6:] == [
        "API servers run v1.37.3",
        "kubelets run v1.37.3",
        "kubeadm's ConfigMaps are at v1.36.3",
        "kube-proxy runs v1.36.3",
        "to upgrade again: kubectl upgrade-cp plan --to v1.37.3 -o upgrade.yaml",
        "to finish the rollback: kubectl upgrade-cp rollback -o rollback.yaml",
    ]


async def test_nothing_was_changed_yet():
    operator = await stopped(node="cp1", step="backup-etcd", control_planes=1)
    assert (await operator.abort())[-2:] == [
        "API servers, kubelets, kubeadm's ConfigMaps and kube-proxy are all at v1.36.3",
        "to upgrade: kubectl upgrade-cp plan --to v1.37.3 -o upgrade.yaml",
    ]
