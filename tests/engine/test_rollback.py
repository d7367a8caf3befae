"""A rolled back upgrade leaves the cluster as it was before."""

import asyncio
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

import pytest

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.engine.run_state.events import Note, StageBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Selection
from kubectl_upgrade.simulation.controllers.restarts import join
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DAEMON_SETS, DEPLOYMENTS, Location
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import from_plan, sample, without_unmatchable_hashes
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.world import state_of
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded
from tests.support.preparation import prepared
from tests.support.rollback import BETWEEN, BY_KUBEADM, FROM, OPTIONS, TO, rollback_plan, upgraded

ROOT = Path(__file__).parents[2]
NODES = ("cp1", "cp2", "cp3")


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_a_rollback_restores_the_old_state(options):
    operator, plan, before = await upgraded()
    rollback = await rollback_plan(operator, options=options)
    assert (rollback.cluster.from_, rollback.cluster.to) == (plan.cluster.to, plan.cluster.from_)
    await operator.apply(rollback)
    assert await state_of(operator.model) == before
    assert write(await operator.plan(TO)) == write(plan)


@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_an_earlier_kubeadm_finds_the_sockets_that_a_later_one_has_moved(options):
    """kubeadm 1.34 takes them off the Nodes, where that of 1.33 looks for them."""
    operator = Operator(sample(1, 1, version="v1.33.4"))
    before = await state_of(operator.model)
    await operator.apply(await operator.plan("v1.34.4"))
    assert await state_of(operator.model) != before
    await operator.apply(await rollback_plan(operator, options=options))
    assert await state_of(operator.model) == before


async def test_the_upgrade_that_is_undone_is_named():
    operator = Operator(sample(1, 1, version=FROM))
    history = await operator.apply(await operator.plan(TO))
    found = await plan_rollback(simulated_world(operator.model, operator.folder), OPTIONS)
    day = operator.model.epoch.date()
    golden.check(found.undoes(), TO, day, history.journal.run[:8])


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_no_kubelet_is_ever_newer_than_an_api_server_that_it_uses(options):
    operator, _, _ = await upgraded()
    seen = []

    def look(_):
        images = {node.name: node.static_pods["kube-apiserver"].image for node in operator.model.control_planes}
        servers = {name: image.rpartition(":v")[2] for name, image in images.items()}
        # in one restart, a control plane's kubelet goes back together with the only API server that it uses
        own = servers if options.one_restart else {}
        for node in operator.model.nodes.values():
            assert not (own and node.control_plane and node.kubelet.via_endpoint)
            seen.append(node.kubelet.version.bare <= own.get(node.name, min(servers.values())))

    operator.on_event = look
    await operator.apply(await rollback_plan(operator, options=options))
    assert all(seen)
    assert len(seen) > 50


@pytest.mark.slow
async def test_an_upgrade_that_failed_on_the_second_control_plane_can_be_rolled_back():
    operator = Operator(sample(3, 1, version=FROM))
    before = await state_of(operator.model)
    plan = await operator.plan(TO)
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="kubeadm-node"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    await operator.abort()
    await operator.apply(await rollback_plan(operator))
    assert await state_of(operator.model) == before


async def test_an_upgrade_that_changed_nothing_does_not_undo_the_one_before():
    operator = Operator(sample(3, 1, version=FROM))
    first = await operator.apply(await operator.plan(BETWEEN))
    operator.limits = Limits(pause_after="backup")
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan(TO))
    await operator.abort()
    with golden.raises(PreflightError):
        await rollback_plan(operator)
    assert str((await rollback_plan(operator, first.journal.run[:8])).cluster.to) == FROM


@pytest.mark.slow
async def test_a_patch_that_failed_in_its_backups_does_not_undo_the_minor_upgrade():
    operator, _, _ = await upgraded()
    operator.model.newest_patches["v1.37"] = 4
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="backup-etcd"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan("v1.37.4"))
    await operator.abort()
    with golden.raises(PreflightError, TO):
        await rollback_plan(operator)


@pytest.mark.slow
async def test_a_rollback_is_not_followed_by_another_one():
    operator = Operator(sample(3, 1, version="v1.35.4"))
    await operator.apply(await operator.plan(FROM))
    await operator.apply(await operator.plan(TO))
    await operator.apply(await rollback_plan(operator))
    with golden.raises(PreflightError, TO, FROM):
        await rollback_plan(operator)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "action"), [(OPTIONS, "restore-control-plane"), (BY_KUBEADM, "restore-manifests")])
async def test_a_rollback_that_was_given_up_can_be_planned_again(options, action):
    operator, _, before = await upgraded()
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action=action))
    with pytest.raises(StepError):
        await operator.apply(await rollback_plan(operator, options=options))
    await operator.abort()
    await asyncio.sleep(120)
    await operator.apply(await rollback_plan(operator))
    assert await state_of(operator.model) == before


@pytest.mark.slow
async def test_etcd_3_7_meets_only_members_that_may_run_beside_it():
    operator, _, _ = await upgraded()
    seen = []

    def look(_):
        tags = {node.static_pods["etcd"].image.rpartition(":")[2] for node in operator.model.control_planes}
        if not seen or seen[-1] != tags:
            seen.append(tags)

    operator.on_event = look
    await operator.apply(await rollback_plan(operator))
    new, between, old = "3.7.0-0", "3.6.11-0", "3.6.8-0"
    assert seen == [{new}, {new, between}, {between}, {between, old}, {old}]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("control_planes", "waivers"),
    [(1, ()), (3, (Waiver(check="etcd-minimum", reason="the registry lacks it", until="2999-12-31"),))],
)
async def test_etcd_goes_back_directly_when_alone_or_waived(control_planes, waivers):
    operator, _, before = await upgraded(control_planes, 1)
    options = replace(OPTIONS, waivers=waivers)
    found = await plan_rollback(simulated_world(operator.model, operator.folder), options)
    assert not {"prepare-etcd", "etcd-members"} & {stage.stage for stage in found.plan.hops[0].stages}
    await operator.apply(load_checked(write(found.plan).encode(), "rollback.yaml"))
    assert await state_of(operator.model) == before


@pytest.mark.slow
async def test_an_abort_cancels_the_downgrade_of_etcd():
    operator, _, _ = await upgraded()
    operator.limits = Limits(pause_after="etcd-downgrade")
    with pytest.raises(StoppedError):
        await operator.apply(await rollback_plan(operator))
    await operator.abort()
    assert operator.model.trace[-1].action == "cancel-etcd-downgrade"


@pytest.mark.slow
async def test_preparing_a_rollback_leaves_etcd_alone():
    operator, _, _ = await upgraded()
    before = len(operator.model.trace)
    await prepared(operator, await rollback_plan(operator))
    actions = {record.action for record in operator.model.trace[before:]}
    assert actions == {"apt-fetch-packages", "pull-images", "take-pod-baseline", "try-control-plane"}


@pytest.mark.slow
async def test_control_planes_wait_for_workers_that_were_left_for_later():
    operator, _, before = await upgraded()
    rollback = await rollback_plan(operator)
    operator.limits = Limits(only=frozenset({"w1"}))
    with golden.raises(StepError, FROM, "w2"):
        await operator.apply(rollback)
    assert {pod.image for node in operator.model.control_planes for pod in [node.static_pods["kube-apiserver"]]} == {
        f"registry.k8s.io/kube-apiserver:{TO}"
    }
    operator.limits = Limits()
    await operator.apply(rollback)
    assert await state_of(operator.model) == before


async def test_control_planes_wait_for_a_newer_worker_that_has_joined():
    operator, _, _ = await upgraded(1)
    rollback = await rollback_plan(operator)
    version = operator.model.nodes["w1"].kubelet.version
    operator.limits = Limits(pause_after="configuration")
    with pytest.raises(StoppedError):
        await operator.apply(rollback)
    operator.limits = Limits()
    join(operator.model, new_node(operator.model.seed, "w3", "192.0.2.99", version, version))
    with golden.raises(StepError, TO, "w3") as refused:
        await operator.apply(rollback)
    golden.check(refused.value.fix, "w3")
    await operator.abort()
    await operator.apply(await rollback_plan(operator))
    assert {str(node.kubelet.version) for node in operator.model.nodes.values()} == {FROM}


@pytest.mark.slow
async def test_a_worker_that_is_down_can_be_left_out():
    operator, _, _ = await upgraded(workers=4)
    worker = operator.model.nodes["w4"]
    worker.up = worker.kubelet.active = False
    operator.model.settle(worker)
    await asyncio.sleep(120)
    options = replace(OPTIONS, selection=Selection(exclude=("w4",)))
    found = await plan_rollback(simulated_world(operator.model, operator.folder), options)
    golden.check(
        [result.finding.message for result in found.check_results if result.check == "left-out-workers"], TO, FROM
    )
    await operator.apply(load_checked(write(found.plan).encode(), "rollback.yaml"))
    assert operator.model.nodes["w1"].kubelet.version == operator.model.control_planes[0].kubelet.version


async def test_a_backup_of_an_older_upgrade_is_not_restored():
    """Something else has upgraded the cluster since, so that the backup's manifests and ConfigMaps are outdated."""
    operator = Operator(sample(1, 1, version=FROM))
    await operator.apply(await operator.plan(BETWEEN))
    (node,) = operator.model.control_planes
    node.saved_states = {name.replace(BETWEEN, "v1.36.9"): saved for name, saved in node.saved_states.items()}
    with pytest.raises(PreflightError, match="cannot roll back"):
        await rollback_plan(operator)


@pytest.mark.slow
async def test_settings_that_people_made_since_the_upgrade_block_until_they_are_waived():
    operator, _, before = await upgraded(workers=1)
    operator.model.configuration.extra_args["kube-apiserver"] = {"audit-log-path": "/var/log/audit.log"}
    operator.model.publish_configuration()
    world = simulated_world(operator.model, operator.folder)
    operator.model.control_planes[1].static_pods["kube-scheduler"].by_hand.append("--v=4")
    by_hand, stop = blockers((await plan_rollback(world, OPTIONS)).check_results)
    golden.check(str(by_hand), "cp2", "kube-scheduler.yaml")
    golden.check(str(stop), "apiServer.extraArgs.audit-log-path")
    waiver = Waiver(check=stop.check, reason="we set it again", until="2026-02-01")
    found = await plan_rollback(world, replace(OPTIONS, waivers=(waiver,)))
    await operator.apply(load_checked(write(found.plan).encode(), "rollback.yaml"))
    assert await state_of(operator.model) == before


@pytest.mark.slow
async def test_add_ons_that_were_removed_since_the_upgrade_stay_removed():
    operator, _, _ = await upgraded(workers=1)
    store = operator.model.store
    gone = [(CONFIG_MAPS, "kube-proxy"), (DAEMON_SETS, "kube-proxy"), (DEPLOYMENTS, "coredns")]
    for collection, name in gone:
        there = store.find(collection, name, KUBE_SYSTEM)
        store.delete(Location(collection, KUBE_SYSTEM, name), there["metadata"]["uid"])
    await operator.apply(await rollback_plan(operator))
    assert_upgraded(operator.model, FROM)
    assert [store.find(collection, name, KUBE_SYSTEM) for collection, name in gone] == [None] * len(gone)


async def test_the_plan_of_a_rollback_can_be_rehearsed():
    plan = load_checked((ROOT / "plans/rollback.yaml").read_bytes(), "rollback.yaml")
    model = from_plan(plan)
    await Operator(model).apply(without_unmatchable_hashes(plan, model))
    assert {node.kubelet.version for node in model.nodes.values()} == {plan.cluster.to}
    assert {
        pod.image.rpartition(":")[2]
        for node in model.control_planes
        for name, pod in node.static_pods.items()
        if name != "etcd"
    } == {str(plan.cluster.to)}


@pytest.mark.slow
@pytest.mark.parametrize("lacking", [("cp1",), ("cp2", "cp3"), NODES])
async def test_one_saved_copy_of_kubeadms_objects_is_enough(lacking):
    operator = Operator(sample(3, 1, version=FROM))
    before = await state_of(operator.model)
    for name in lacking:
        operator.model.nodes[name].admin_conf = False
    operator.limits = Limits(pause_after="backup")
    plan = await operator.plan(TO)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    told = [
        event.line
        for event in operator.events
        if isinstance(event, Note) and "the backup does not include" in event.line
    ]
    assert [line.partition(":")[0] for line in told] == [*lacking]
    for name in lacking:
        operator.model.nodes[name].admin_conf = True
    operator.limits = Limits()
    await operator.apply(plan)
    if lacking == NODES:
        with golden.raises(PreflightError, "ConfigMaps"):
            await rollback_plan(operator)
        return
    await operator.apply(await rollback_plan(operator))
    assert await state_of(operator.model) == before


async def test_trials_know_what_may_be_lost():
    operator, _, _ = await upgraded(1, 1)
    await operator.apply(
        await rollback_plan(operator, options=replace(OPTIONS, may_lose_kinds=("widgets.example.org",)))
    )
    tried = [record.args for record in operator.model.trace if record.action == "try-control-plane"]
    assert [args[2:] for args in tried if args[0] == FROM] == [("may-lose=widgets.example.org",)] * 2


async def test_a_rollback_needs_backups():
    operator = Operator(sample(1, 1))
    with pytest.raises(PreflightError, match="cannot roll back"):
        await rollback_plan(operator)


@pytest.mark.slow
async def test_an_outage_is_announced_only_for_stages_that_restart_something():
    operator, _, _ = await upgraded(1, 1)
    operator.events.clear()
    await operator.apply(await rollback_plan(operator))
    announced = {
        event.stage: isinstance(before, Note) and "while it restarts" in before.line
        for before, event in pairwise(operator.events)
        if isinstance(event, StageBegins)
    }
    assert [announced[stage] for stage in ("configuration", "etcd-downgrade", "control-planes")] == [False, False, True]
