"""Rollbacks of clusters that change after the plan was made, or that an interrupted run has left in between."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PlanError, StepError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.options import Selection
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DEPLOYMENTS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from tests.resilience.world import state_of
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, when_step_begins
from tests.support.rollback import BY_KUBEADM, FROM, OPTIONS, TO, rollback_plan, upgraded
from tests.support.stages import stage_named

WAIVER = Waiver(check="changed-since-upgrade", reason="we set it again", until="2026-02-01")


async def add_a_zone(api):
    path = f"/api/v1/namespaces/{KUBE_SYSTEM}/configmaps/coredns"
    corefile = (await api.get(path))["data"]["Corefile"]
    await api.patch(path, {"data": {"Corefile": f"{corefile}corp.example:53 {{\n    forward . 192.0.2.53\n}}\n"}})


async def raise_max_pods(api):
    path = f"/api/v1/namespaces/{KUBE_SYSTEM}/configmaps/kubelet-config"
    kubelet = (await api.get(path))["data"]["kubelet"]
    await api.patch(path, {"data": {"kubelet": f"{kubelet}maxPods: 250\n"}})


async def give_more_memory(api):
    path = f"/apis/apps/v1/namespaces/{KUBE_SYSTEM}/deployments/coredns"
    containers = (await api.get(path))["spec"]["template"]["spec"]["containers"]
    containers[0]["resources"] = {"limits": {"memory": "1Gi"}}
    await api.patch(path, {"spec": {"template": {"spec": {"containers": containers}}}})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "field"),
    [(add_a_zone, "coredns"), (raise_max_pods, "kubeletConfig"), (give_more_memory, "coredns")],
)
async def test_what_was_changed_since_the_review_is_not_overwritten(change, field):
    operator, _, _ = await upgraded(1, 1)
    rollback = await rollback_plan(operator)
    await change(simulated_world(operator.model).cluster)
    with pytest.raises(PlanError, match=f"stale.*\n  replacedObjects.{field}: was sha256:"):
        await operator.apply(rollback)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "value"), [("dns_tag", "v1.14.9"), ("repository", "mirror.example.org/k8s"), ("proxy_disabled", True)]
)
async def test_a_rollback_goes_on_after_it_has_restored_other_settings(setting, value):
    operator, _, before = await upgraded(3, 1)
    setattr(operator.model.configuration, setting, value)
    operator.model.publish_configuration()
    options = replace(OPTIONS, waivers=(WAIVER,))
    rollback = await rollback_plan(operator, options=options)
    operator.limits = Limits(pause_after="configuration")
    with pytest.raises(StoppedError):
        await operator.apply(rollback)
    operator.limits = Limits()
    await operator.apply(rollback)
    assert await state_of(operator.model) == before


@pytest.mark.slow
async def test_settings_that_were_restored_are_compared_from_then_on():
    operator, _, _ = await upgraded(3, 1)
    rollback = await rollback_plan(operator)
    operator.limits = Limits(pause_after="configuration")
    with pytest.raises(StoppedError):
        await operator.apply(rollback)
    operator.model.configuration.repository = "mirror.example.org/k8s"
    operator.model.publish_configuration()
    with golden.raises(PlanError, "imageRepository", "registry.k8s.io", "mirror.example.org/k8s"):
        await operator.apply(rollback)


async def given_up(operator, plan, stage):
    """Apply the plan up to this stage, and abort it there."""
    operator.limits = Limits(pause_after=stage)
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.limits = Limits()
    await operator.abort()
    await asyncio.sleep(300)


@pytest.mark.slow
@pytest.mark.parametrize(("target", "options"), [("w1", OPTIONS), ("cp2", BY_KUBEADM)], ids=["worker", "control plane"])
async def test_a_kubelet_that_an_upgrade_has_only_installed_goes_back(target, options):
    """A run has ended between the installation of a kubelet and its restart."""
    operator = Operator(sample(3, 2, version=FROM))
    before = await state_of(operator.model)
    await given_up(operator, await operator.plan(TO, options), "add-ons")
    node = operator.model.nodes[target]
    node.packages["kubelet"] = Version.parse(TO)
    assert str(node.kubelet.version) == FROM
    await operator.apply(await rollback_plan(operator, options=options))
    assert await state_of(operator.model) == before
    reboot(operator.model, node)
    await asyncio.sleep(300)
    assert str(node.kubelet.version) == FROM


@pytest.mark.slow
async def test_a_kubelet_that_a_rollback_has_only_installed_goes_forwards():
    operator, _, _ = await upgraded(3, 2)
    after = await state_of(operator.model)
    await given_up(operator, await rollback_plan(operator), "restored-add-ons")
    operator.model.nodes["w1"].packages["kubelet"] = Version.parse(FROM)
    await operator.apply(await operator.plan(TO))
    assert await state_of(operator.model) == after


@pytest.mark.slow
async def test_no_control_plane_goes_back_while_a_newer_kubelet_lies_on_a_disk():
    """Neither is etcd told to go back before that is known."""
    operator, _, _ = await upgraded(3, 2)
    rollback = await rollback_plan(operator)
    begun = len(operator.model.trace)

    def install():
        operator.model.nodes["w1"].packages["kubelet"] = operator.model.nodes["cp1"].packages["kubelet"]

    when_step_begins(operator, "w2", "unmark-node", install)
    with golden.raises(StepError, TO, "w1"):
        await operator.apply(rollback)
    actions = {record.action for record in operator.model.trace[begun:]}
    assert not actions & {"allow-etcd-downgrade", "restore-control-plane"}


@pytest.mark.slow
async def test_a_worker_that_is_down_stops_the_plan_until_it_is_left_out():
    operator, _, _ = await upgraded(workers=4)
    worker = operator.model.nodes["w4"]
    worker.up = worker.kubelet.active = False
    operator.model.settle(worker)
    await asyncio.sleep(120)
    world = simulated_world(operator.model, operator.folder)
    stops = [result.check for result in blockers((await plan_rollback(world, OPTIONS)).check_results)]
    assert "nodes-reachable" in stops
    options = replace(OPTIONS, selection=Selection(exclude=("w4",)))
    assert not blockers((await plan_rollback(world, options)).check_results)


@pytest.mark.slow
async def test_a_patch_follows_a_rollback_that_was_given_up_at_its_last_step():
    """The newer kubeadm is left on one control plane."""
    operator, _, _ = await upgraded(3, 1)
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="apt-install-kubeadm"))
    with pytest.raises(StepError):
        await operator.apply(await rollback_plan(operator))
    await operator.abort()
    await asyncio.sleep(300)
    await operator.apply(await operator.plan("v1.36.8"))
    assert_upgraded(operator.model, "v1.36.8")


@pytest.mark.slow
async def test_a_patch_follows_an_upgrade_that_was_given_up_after_its_first_step():
    operator = Operator(sample(3, 1, version=FROM))
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-preflight"))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(TO))
    await operator.abort()
    await operator.apply(await operator.plan("v1.36.8"))
    assert_upgraded(operator.model, "v1.36.8")


async def test_coredns_keeps_its_resources():
    operator = Operator(sample(3, 1, version=FROM))
    coredns = operator.model.store.find(DEPLOYMENTS, "coredns", KUBE_SYSTEM)
    container = coredns["spec"]["template"]["spec"]["containers"][0]
    own = {"limits": {"memory": "1Gi"}, "requests": {"cpu": "100m", "memory": "70Mi"}}
    container["resources"] = own
    operator.limits = Limits(pause_after="other-control-planes")
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan(TO))
    assert container["resources"] == own
    golden.check_lines(await operator.abort(), "preserves")
    assert container["resources"] == own


@pytest.mark.slow
async def test_a_nodes_own_kubelet_settings_are_kept():
    operator, _, _ = await upgraded(1, 2)
    shared = operator.model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)["data"]["kubelet"]
    for name in ("cp1", "w2"):
        operator.model.nodes[name].kubelet.former_settings = f"{shared}maxPods: 200\n"
    plan = await rollback_plan(operator)
    keep = stage_named(plan.hops[0], "keep-settings")
    assert (keep.targets, *keep.steps_of(KeepSettings)) == (("cp1", "w2"), KeepSettings(settings=("kubelet/maxPods",)))
    await operator.apply(plan)
    assert str(operator.model.nodes["w2"].kubelet.version) == FROM
