"""A run looks long enough, guards whatever serves, and waits for what is merely slow."""

import asyncio

import pytest

from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import update_revision
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import NAMESPACES, PODS, REPLICA_SETS
from tests.support import harm
from tests.support.apps import App, fail, live, restart_forever, timestamp
from tests.support.drains import notes, options, small
from tests.support.health_gate import crash, finish, place, pods_of, stop
from tests.support.operator import when_step_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.rollback import rollback_plan
from tests.support.workloads import add_stateful_set

pytestmark = pytest.mark.slow


async def planned_rollback(operator):
    await operator.apply(await operator.plan(options=options()))
    return await rollback_plan(operator)


async def test_a_slow_crash_loop_stops_the_run():
    operator = small(workers=2)
    model = operator.model
    harm.deploy(model, "operator", "w2")
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    when_step_ends(
        operator, "cp1", "replace-control-plane", lambda: restart_forever(model, *live(model, "operator"), 120)
    )
    assert "shop/operator" in (await stop(operator, plan)).fix


async def test_a_workload_that_restarted_before_the_run_is_guarded():
    operator = small(workers=1)
    model, when = operator.model, timestamp(operator.model)
    (pod,) = App(model, "cart", "w1", space="shop").pods
    last = {"terminated": {"startedAt": when, "finishedAt": when}}
    status = {"restartCount": 4, "state": {"running": {"startedAt": when}}, "lastState": last}
    pod["status"] = {**pod["status"], "containerStatuses": [status]}
    await asyncio.sleep(300)
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: crash(model, "cart"))
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.parametrize("is_new", [False, True])
async def test_replicas_that_were_added_during_the_run_are_guarded(is_new):
    operator = small(workers=2)
    model = operator.model
    if not is_new:
        app = App(model, "cart", "w2", space="shop")

    def grow():
        if is_new:
            App(model, "cart", "w1", "w2", "w2", space="shop")
        else:
            app.scale(4)
        # these pods arrive on w1 with the last drain, so that no node's record has them
        when_step_ends(
            operator, "w2", "unmark-node", lambda: model.later(20, lambda: fail(model, live(model, "cart")[0]))
        )

    when_step_ends(operator, "cp1", "mark-node", grow)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


async def test_the_preview_pods_of_a_rollout_do_not_make_up_for_its_active_pods():
    operator = small(workers=1)
    model = operator.model

    def add_revision(revision):
        labels = {"k8s-app": revision, "rollouts-pod-template-hash": revision}
        made = objects.workload("ReplicaSet", f"cart-{revision}", "shop", "example.org/c:1", labels=labels, replicas=1)
        model.workloads.start(model.store.add(REPLICA_SETS, made), "w1", at_once=True)

    def preview():
        add_revision("preview")
        fail(model, *live(model, "active"))

    add_revision("active")
    when_step_ends(operator, "cp1", "replace-control-plane", preview)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.parametrize("was_edited", [False, True])
async def test_a_new_revision_is_a_release_only_with_a_new_generation(was_edited):
    operator = small(workers=1)
    model = operator.model
    database = add_stateful_set(model, "database", "w1")
    database["status"]["currentRevision"] = update_revision(database)

    def roll():
        database["spec"]["template"]["metadata"]["annotations"] = {"changes-the-hash": ""}
        database["metadata"]["generation"] += was_edited
        crash(model, "database")
        model.workloads.end(*live(model, "database"))

    plan = await operator.plan(options=options())
    when_step_ends(operator, "cp1", "replace-control-plane", roll)
    if was_edited:
        assert lines_with(await finish(operator, plan), "StatefulSet shop/database", "redeployed:")
    else:
        assert "shop/database" in (await stop(operator, plan)).fix


@pytest.mark.parametrize("clients", [("cart",), ("cart", "checkout", "search")])
async def test_several_failures_soon_after_a_drain_are_not_unrelated(clients):
    operator = small()
    model = operator.model
    harm.deploy(model, "slow", "w1")  # so the control plane has settled when w1 is done
    harm.start_slowly(model, {"slow": 200})
    apps = [App(model, name, "w3", space="shop") for name in clients]

    def break_clients():
        for app in apps:
            crash(model, app.label)
            fail(model, *app.pods)

    when_step_begins(operator, "w2", "drain-node", lambda: model.later(1, break_clients))
    plan = await operator.plan(options=options())
    if len(clients) == 1:
        assert lines_with(await finish(operator, plan), "shop/cart", "unrelated:")
    else:
        assert "shop/checkout" in (await stop(operator, plan)).fix
        assert "shop/checkout" in (await stop(operator.successor(), plan, await operator.run_id())).fix


@pytest.mark.parametrize("effect", ["a probe fails", "a kubelet is cut off"])
async def test_a_rollback_sees_what_its_last_step_causes(effect):
    operator = small(workers=1)
    model, plan = operator.model, await planned_rollback(operator)

    def show():
        if effect == "a probe fails":
            model.later(30, lambda: crash(model, "log-agent", "w1"))
        else:
            model.nodes["w1"].kubelet.active = False
            model.settle(model.nodes["w1"])

    when_step_ends(operator, "cp1", "restore-control-plane", show)
    assert "w1" in (await stop(operator, plan)).message


async def test_the_run_does_not_wait_if_other_work_has_taken_long_enough():
    for seconds, waits in ((0, True), (100, False)):
        operator = small(workers=1)
        harm.start_slowly(operator.model, {"web": seconds})
        await finish(operator, await operator.plan(options=options()))
        assert bool(lines_with(notes(operator), "waiting", "effects of the last change")) == waits


async def test_a_rollback_is_not_stopped_by_the_fault_that_it_repairs():
    operator = small(workers=2)
    model, plan = operator.model, await planned_rollback(operator)
    (pod,) = pods_of(model, "log-agent", "w2")

    def break_until_rolled_back():
        fail(model, pod)
        when_step_ends(operator, "w2", "replace-kubelet", lambda: objects.set_running(pod, running=True))

    when_step_ends(operator, "cp1", "restore-objects", break_until_rolled_back)
    assert "All workloads" in await finish(operator, plan)


@pytest.mark.parametrize("how", ["it crashes", "it never starts"])
@pytest.mark.parametrize("where", ["on the new version", "everywhere"])
async def test_a_moved_pod_has_to_work_on_a_worker_that_was_rolled_back(how, where):
    operator = small(workers=2)
    model, plan = operator.model, await planned_rollback(operator)
    App(model, "cart", "w1", space="shop")
    run_pod = model.workloads.run_pod

    def run_or_fail(pod):
        is_affected = where == "everywhere" or pod["spec"]["nodeName"] == "w2"
        if pod["metadata"]["labels"].get("k8s-app") != "cart" or not is_affected:
            run_pod(pod)
        elif how == "it crashes":
            run_pod(pod)
            fail(model, pod)

    model.workloads.run_pod = run_or_fail
    if where == "everywhere":
        assert "shop/cart" in (await stop(operator, plan)).fix
    else:
        assert "All workloads" in await finish(operator, plan)


async def test_a_restart_does_not_excuse_a_moved_pod_that_was_ready_and_then_fails_its_probe():
    operator = small(workers=2)
    model, plan = operator.model, await planned_rollback(operator)
    app = App(model, "cart", "w1", space="shop")

    def break_and_restart():
        fail(model, *app.pods, crashes=False)
        harm.start_slowly(model, {"cart": 10**6})
        model.later(200, lambda: app.release("-restarted", recreate=True))

    when_step_ends(operator, "cp1", "restore-control-plane", lambda: model.later(40, break_and_restart))
    assert "shop/cart" in (await stop(operator, plan)).fix


async def test_a_rollback_waits_for_the_pods_that_it_has_moved():
    operator = small(workers=2)
    model, plan = operator.model, await planned_rollback(operator)
    app, ready = App(model, "cart", "w1", space="shop"), []
    harm.start_slowly(model, {"cart": 90})
    when_step_begins(operator, "w2", "drain-node", lambda: ready.append(app.ready))
    await finish(operator, plan)
    assert ready == [1]
    assert not lines_with(notes(operator), "unrelated")


async def test_a_failure_is_traced_although_its_pod_is_replaced_while_the_run_waits_for_a_worker():
    operator = small()
    model = operator.model
    harm.deploy(model, "search", "w1")
    harm.start_slowly(model, {"search": 400})
    app = App(model, "cart", "w3", space="shop")
    place(model, app.replica_sets[0]["metadata"]["name"], lambda: "w3")

    def break_and_replace():
        crash(model, "cart")
        fail(model, *app.pods)
        model.later(300, lambda: model.workloads.end(*app.pods))

    when_step_begins(operator, "w1", "drain-node", break_and_replace)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


async def test_an_unrelated_failure_keeps_its_excuse_if_its_pod_moves_to_the_canary_during_the_soak():
    operator = small()
    model, app = operator.model, App(operator.model, "cart", "w3", space="shop")
    place(model, app.replica_sets[0]["metadata"]["name"], lambda: "w1")

    def fail_and_move():
        crash(model, "cart")
        fail(model, *app.pods)
        model.later(150, lambda: model.workloads.end(*app.pods))

    when_step_ends(operator, "w1", "unmark-node", lambda: model.later(300, fail_and_move))
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    assert lines_with(await finish(operator, plan), "shop/cart", "unrelated:")


async def test_the_summary_names_an_unrelated_crash_loop_whose_pod_the_last_drain_has_replaced():
    operator = small(workers=2)
    model, app = operator.model, App(operator.model, "cart", "w2", space="shop")
    when_step_ends(
        operator, "w1", "unmark-node", lambda: model.later(200, lambda: restart_forever(model, *app.pods, 70))
    )
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=900)))
    assert lines_with(await finish(operator, plan), "shop/cart", "unrelated:")


async def test_a_soak_does_not_guard_a_new_app_that_is_only_ready_until_its_first_crash():
    operator = small()
    model = operator.model

    def deploy_broken_app():
        App(model, "cart", "w1", space="shop")
        model.later(90, lambda: crash(model, "cart"))

    when_step_ends(operator, "w1", "unmark-node", lambda: model.later(200, deploy_broken_app))
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    assert "Worse than before: Deployment shop/cart" in await finish(operator, plan)


async def test_the_control_plane_settles_from_when_a_worker_is_really_started():
    operator = small()
    model, app = operator.model, App(operator.model, "cart", "w3", space="shop")
    plan = await operator.plan(options=options())
    # the first two patches are those of the label and of the record that follows the gate
    await operator.plan_and_crash(Fault(kind="client-kill", call="cluster.patch", path="/api/v1/nodes/w1", nth=2), plan)
    await asyncio.sleep(600)
    when_step_begins(operator, "w1", "drain-node", lambda: (crash(model, "cart"), fail(model, *app.pods)))
    assert "shop/cart" in (await stop(operator, plan)).fix


async def test_an_app_that_has_failed_by_itself_may_be_scaled_up_again():
    operator = small()
    model, app = operator.model, App(operator.model, "cart", "w3", "w3", "w3", space="shop")

    def shrink_fail_and_grow():
        app.scale(1)
        crash(model, "cart")
        fail(model, *app.pods)
        place(model, app.replica_sets[0]["metadata"]["name"], lambda: "w1")
        model.later(150, lambda: app.scale(3))

    when_step_ends(operator, "w1", "unmark-node", lambda: model.later(300, shrink_fail_and_grow))
    plan = await operator.plan(options=options(PoolOptions(canary=1, soak_seconds=600)))
    assert lines_with(await finish(operator, plan), "shop/cart", "unrelated:")


async def test_a_pod_that_was_crash_looping_before_the_run_may_be_moved_twice():
    operator = small(workers=2)
    model, app = operator.model, App(operator.model, "cart", "w1", space="shop")
    crash(model, "cart", "w1")
    ready = []
    when_step_begins(operator, "w2", "drain-node", lambda: (ready.append(app.ready), crash(model, "cart")))
    summary = await finish(operator, await operator.plan(options=options()))
    assert ready == [1]
    assert "still unhealthy: Deployment shop/cart" in summary


async def test_a_pod_may_use_its_grace_period_before_it_is_replaced():
    operator = small(workers=1)
    model = operator.model
    add_stateful_set(model, "ingester", "w1")

    def restart_slowly():
        (pod,) = live(model, "ingester")
        pod["spec"]["terminationGracePeriodSeconds"] = 900
        model.workloads.end(pod)

    when_step_ends(operator, "cp1", "replace-control-plane", restart_slowly)
    assert "All workloads" in await finish(operator, await operator.plan(options=options()))


async def test_a_namespace_that_is_being_deleted_wants_no_pods():
    operator = small(workers=1)
    model = operator.model
    app = App(model, "preview", "w1", space="pr-17")

    def delete():
        model.store.find(NAMESPACES, "pr-17")["metadata"]["deletionTimestamp"] = timestamp(model)
        harm.delete(model, PODS, *app.pods)

    when_step_ends(operator, "cp1", "replace-control-plane", delete)
    assert "All workloads" in await finish(operator, await operator.plan(options=options()))
