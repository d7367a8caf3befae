"""Which workloads count as left down by a run, and how a campaign's result keeps them."""

import asyncio
from dataclasses import replace
from functools import partial

import pytest

from kubectl_upgrade.engine.baseline.snapshot_store import decode_snapshot, encode_snapshot
from kubectl_upgrade.engine.campaigns.campaign_results import MAX_LISTED
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS
from kubectl_upgrade.workloads.health import Baseline
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.snapshots.left_down import left_down, not_recovered
from tests.support import harm
from tests.support.apps import App, break_by_release, fail, set_waiting, timestamp
from tests.support.campaigns import KILLED, scheduler
from tests.support.drains import small
from tests.support.health_gate import repair
from tests.support.operator import when_noted, when_step_ends
from tests.support.snapshots import snapshot_of
from tests.support.workloads import add_pod

_MACHINE = {"owner": ("kubevirt.io/v1", "VirtualMachineInstance"), "restartPolicy": "Never"}


async def down_after(model, change):
    before = decode_snapshot(encode_snapshot(await snapshot_of(model)))
    change()
    return [one.name for one in left_down(before, await snapshot_of(model, before), Baseline(entries={}))]


async def test_only_a_workload_that_was_ready_and_wants_pods_and_is_not_starting_is_down():
    model = small().model
    names = ("crashed", "without-pods", "cannot-pull", "degraded", "scaled", "deleted", "starting", "never-ready")
    apps = {name: App(model, name, "w1", "w2", space="shop") for name in names}
    debug = add_pod(model, "debug", "w1")
    for pod in apps["never-ready"].pods:
        fail(model, pod)

    def change():
        for pod in (*apps["crashed"].pods, apps["degraded"].pods[0], *App(model, "new", "w1", space="shop").pods):
            fail(model, pod)
        for pod in (*apps["without-pods"].pods, debug):
            harm.delete(model, PODS, pod)
        for name, reason in (("starting", "ContainerCreating"), ("cannot-pull", "ImagePullBackOff")):
            for pod in apps[name].pods:
                pod["metadata"]["creationTimestamp"] = timestamp(model)
                set_waiting(pod, reason)
        apps["scaled"].scale(0)
        apps["deleted"].delete()

    assert await down_after(model, change) == ["shop/cannot-pull", "shop/crashed", "shop/without-pods"]


async def test_a_virtual_machine_is_down_if_its_pod_fails_or_cannot_start_but_not_if_it_was_shut_down():
    model = small().model
    pods = {name: add_pod(model, name, "w1", **_MACHINE) for name in ("hung", "stuck", "off", "fine")}
    for name, pod in pods.items():
        pod["metadata"]["ownerReferences"][0]["name"] = name

    def change():
        fail(model, pods["hung"], crashes=False)
        set_waiting(pods["stuck"], "ImagePullBackOff")
        harm.delete(model, PODS, pods["off"])

    assert await down_after(model, change) == ["shop/hung", "shop/stuck"]
    objects.set_running(pods["hung"], running=True)
    machines = [("VirtualMachineInstance", f"shop/{name}") for name in ("hung", "stuck")]
    assert not_recovered(machines, await snapshot_of(model)) == (machines[1],)


async def test_without_the_earlier_snapshot_the_baseline_says_what_was_ready():
    operator = small()
    app = App(operator.model, "cart", "w1", space="shop")
    reader = HealthReader(world=operator.world(), short_run_id="run", control_planes=(), notify=lambda _: None)
    baseline = Baseline.of(await reader.cluster(), 0)
    fail(operator.model, app.pods[0])
    after = await snapshot_of(operator.model)
    assert [one.name for one in left_down(None, after, baseline)] == ["shop/cart"]
    assert not left_down(None, after, replace(baseline, ignored=frozenset({"shop"})))


async def test_pods_alone_show_an_outage_but_a_missing_permission_proves_neither_that_nor_a_recovery():
    model = small().model
    app = App(model, "cart", "w1", space="shop")
    assert await down_after(model, lambda: model.denied.add("list pods")) == []
    model.denied.remove("list pods")
    model.denied.update(("list deployments", "list replicasets"))
    assert await down_after(model, lambda: fail(model, app.pods[0])) == ["shop/cart"]
    assert not_recovered([("Deployment", "shop/cart")], await snapshot_of(model))


@pytest.mark.slow
async def test_a_workload_that_recovers_just_after_the_first_snapshot_is_no_outage():
    operator = small(workers=1)
    app = App(operator.model, "cart", "w1", space="shop")
    recover = partial(repair, operator.model, "cart")

    def release():
        break_by_release(app)
        when_noted(operator, "before the last comparison", lambda: operator.model.later(20, recover))

    when_step_ends(operator, "w1", "unmark-node", release)
    history = await operator.apply(await operator.plan("v1.34.5"))
    assert app.is_rolling_out
    assert not history.left_down


async def _paused_with_broken_apps(count):
    job = await scheduler()
    apps = [App(job.model, f"app{number}", "w1", space="shop") for number in range(count)]
    job.limits = replace(job.limits, only=frozenset({"w1"}))
    assert await job.apply() == 8
    job.limits = replace(job.limits, only=frozenset())
    for app in apps:
        break_by_release(app)
    return job, apps


@pytest.mark.slow
async def test_outages_that_do_not_fit_into_the_result_need_an_approval():
    job, apps = await _paused_with_broken_apps(MAX_LISTED + 1)
    assert await job.apply(await job.approval()) == 9
    for app in apps:
        repair(job.model, app.label)
    assert await job.apply() == 9
    assert await job.apply(await job.approval()) == 0


@pytest.mark.slow
async def test_a_client_that_only_releases_the_lock_still_exits_with_9():
    job, _ = await _paused_with_broken_apps(1)
    delete = job.model.store.delete

    def delete_and_kill(at, *args, **kwargs):
        deleted = delete(at, *args, **kwargs)
        if at.name == "upgrade-cp-baseline":
            job.model.clients[-1].kill()
        return deleted

    job.model.store.delete = delete_and_kill
    assert await job.apply(await job.approval()) == KILLED
    await asyncio.sleep(60)
    assert [await job.apply(), await job.apply()] == [9, 9]


@pytest.mark.slow
@pytest.mark.parametrize("meanwhile", ["nothing", "recovery", "ignored"])
async def test_an_apply_that_finishes_the_cleanup_looks_at_the_outage_again(meanwhile):
    operator = small(workers=1)
    app = App(operator.model, "cart", "w1", space="shop")
    when_step_ends(operator, "w1", "unmark-node", lambda: break_by_release(app))
    plan = await operator.plan_and_crash(
        Fault(kind="client-kill", call="nodes.release"), await operator.plan("v1.34.5")
    )
    if meanwhile == "recovery":
        repair(operator.model, "cart")
    operator.ignored = frozenset({"shop/cart"} if meanwhile == "ignored" else ())
    history = await operator.apply(plan)
    assert [one.name for one in history.left_down] == (["shop/cart"] if meanwhile == "nothing" else [])
