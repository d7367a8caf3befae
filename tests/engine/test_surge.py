"""`--surge`: the replacement of a Deployment's only pod is available before that pod stops."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import AccessError, PlanError
from kubectl_upgrade.model.names import SURGE_ANNOTATION
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.summary.overview import overview
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.review.departures import departures
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, DEPLOYMENTS, REPLICA_SETS
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.admission import Webhook, register_webhook
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import crash, finish, pods_of, repair, stop
from tests.support.operator import leftovers, when_noted, when_step_begins, when_step_ends
from tests.support.surge import REBOOT_W1, SURGE, add, add_deployment
from tests.support.workloads import with_drains

PATH = "/apis/apps/v1/namespaces/shop/deployments/cart"


def live(model, app="cart"):
    return [pod for pod in pods_of(model, app) if "deletionTimestamp" not in pod["metadata"]]


async def has_gap(model, work, app="cart"):
    task, gap = asyncio.ensure_future(work), False
    while not task.done():
        gap = gap or not any(map(objects.is_ready, live(model, app)))
        await asyncio.sleep(0.5)
    await task
    return gap


def never_start(model):
    model.workloads.crashing["cart"] = model.configuration.version


def strict(plan):
    """The plan with drains that never evict a pod whose restart has failed."""
    return with_drains(plan, failed_surge="stop")


def patched(model):
    return [one.what for one in model.landed if "/shop/deployments/" in one.what]


@pytest.fixture
def operator():
    made = small(workers=2)
    add_deployment(made.model)
    return made


@pytest.mark.slow
@pytest.mark.parametrize("surge", [True, False])
async def test_a_single_replica_has_a_gap_only_without_surge(operator, surge):
    plan = await operator.plan(options=replace(SURGE, surge=surge))
    assert plan.surge == (("shop/cart",) if surge else ())
    assert await has_gap(operator.model, finish(operator, plan)) is not surge
    assert len(live(operator.model)) == 1


@pytest.mark.slow
async def test_repeated_moves_use_only_two_replica_sets(operator):
    await finish(operator, await operator.plan(options=SURGE))
    assert len(patched(operator.model)) == 2
    own = [one for one in operator.model.store.within(REPLICA_SETS) if one["metadata"]["name"].startswith("cart-")]
    assert [one["spec"]["replicas"] for one in own] == [1, 0]


@pytest.mark.slow
async def test_concurrent_drains_leave_no_gap():
    operator = small(workers=4)
    for name, node in {"cart": "w2", "till": "w3"}.items():
        add_deployment(operator.model, name, node)
    plan = await operator.plan(options=replace(SURGE, max_unavailable="3", drain_seconds=300))
    assert not await has_gap(operator.model, finish(operator, plan))


@pytest.mark.slow
async def test_the_review_names_the_deployments_and_only_those_are_touched(operator):
    add_deployment(operator.model, "till")
    plan = load_checked(write(await operator.plan(options=REBOOT_W1)).encode(), "p.yaml")
    assert "shop/cart, shop/till" in overview(plan)["Surge"]
    assert any("shop/cart, shop/till" in str(one) for one in departures(plan))
    add_deployment(operator.model, "late")
    await finish(operator, replace(plan, surge=("shop/cart",)))
    assert set(patched(operator.model)) == {f"patch {PATH}"}


@pytest.mark.parametrize("name", ["cart", "shop/../cart", "shop/cart/scale", "shop/cart?dryRun=All"])
async def test_a_plan_can_only_name_deployments(operator, name):
    plan = replace(await operator.plan(options=REBOOT_W1), surge=(name,))
    with pytest.raises(PlanError, match="surge"):
        load_checked(write(plan).encode(), "p.yaml")


@pytest.mark.slow
async def test_min_available_one_no_longer_blocks(operator):
    add(operator.model, BUDGETS, "cart", {"minAvailable": 1, "selector": {"matchLabels": {"k8s-app": "cart"}}})
    without = await operator.plan(options=replace(SURGE, surge=False))
    assert [entry.check for entry in without.preflight if entry.result == "blocker"] == ["disruption-budgets"]
    assert not await has_gap(operator.model, finish(operator, await operator.plan(options=SURGE)))
    assert "never allows" not in notes(operator)


@pytest.mark.slow
async def test_a_deployment_that_has_changed_since_the_plan_is_judged_again(operator):
    plan = await operator.plan(options=REBOOT_W1)
    operator.model.store.find(DEPLOYMENTS, "cart", "shop")["spec"]["strategy"] = {"type": "Recreate"}
    await finish(operator, plan)
    assert "Deployment shop/cart is evicted without a replacement: its strategy is Recreate" in notes(operator)
    assert not patched(operator.model)


@pytest.mark.slow
async def test_a_replacement_that_never_starts_is_removed_and_the_pod_stays(operator):
    never_start(operator.model)
    (pod,) = live(operator.model)
    plan = strict(await operator.plan(options=SURGE))
    error = await stop(operator, plan)
    assert "CrashLoopBackOff" in error.message
    assert "--ignore-workload shop/cart" in error.fix
    await asyncio.sleep(10)
    assert (live(operator.model), upgraded_workers(operator)) == ([pod], set())
    repair(operator.model, "cart")
    assert not await has_gap(operator.model, finish(operator, plan))


@pytest.mark.slow
async def test_an_ignored_deployment_is_evicted(operator):
    never_start(operator.model)
    plan = strict(await operator.plan(options=REBOOT_W1))
    await stop(operator, plan)
    await asyncio.sleep(10)
    operator.ignored = frozenset({"shop/cart"})
    assert await has_gap(operator.model, finish(operator, plan))


@pytest.mark.slow
async def test_a_skipped_node_keeps_its_pod(operator):
    never_start(operator.model)
    plan = strict(await operator.plan(options=replace(SURGE, pool_options=PoolOptions(on_drain_timeout="skip-node"))))
    await stop(operator, plan)
    assert ([pod["spec"]["nodeName"] for pod in live(operator.model)], upgraded_workers(operator)) == (["w1"], {"w2"})


def meanwhile(operator, change):
    """Patch the Deployment as soon as the drain has restarted it."""
    patch = simulated_world(operator.model).cluster.patch
    when_noted(operator, "starting its replacement", lambda: operator.model.spawn(patch(PATH, {"spec": change})))


@pytest.mark.slow
async def test_a_reverted_restart_stops_the_run_without_a_gap(operator):
    plan = strict(await operator.plan(options=REBOOT_W1))
    meanwhile(operator, {"template": {"metadata": {"annotations": {SURGE_ANNOTATION: None}}}})
    error = await stop(operator, plan)
    assert "reverted" in error.message
    assert [pod["spec"]["nodeName"] for pod in live(operator.model)] == ["w1"]


def deny_changes(model):
    register_webhook(model, Webhook(name="policy", kinds=frozenset({"Deployment"}), spares=frozenset({"kube-system"})))


@pytest.mark.slow
async def test_a_refused_restart_stops_the_run_at_once(operator):
    plan = strict(await operator.plan(options=replace(REBOOT_W1, drain_seconds=900)))
    deny_changes(operator.model)
    error = await stop(operator, plan)
    assert 'admission webhook "policy" denied' in error.message
    assert operator.model.now < 900
    assert [pod["spec"]["nodeName"] for pod in live(operator.model)] == ["w1"]


@pytest.mark.slow
async def test_the_node_of_a_stuck_replacement_does_not_repeat_a_cancelled_restart(operator):
    never_start(operator.model)
    for name in ("a", "b", "c"):
        add_deployment(operator.model, name, "w2")
    kill = Fault(kind="client-kill", call="cluster.patch", path=PATH, moment="after")
    await operator.plan_and_crash(kill, await operator.plan(options=SURGE))
    await asyncio.sleep(30)
    assert len(live(operator.model)) == 2
    await operator.abort()
    await asyncio.sleep(120)
    assert [objects.is_ready(pod) for pod in live(operator.model)] == [True]


async def test_a_refused_cancellation_does_not_block_an_abort(operator):
    never_start(operator.model)
    kill = Fault(kind="client-kill", call="cluster.patch", path=PATH, moment="after")
    await operator.plan_and_crash(kill, await operator.plan(options=REBOOT_W1))
    deny_changes(operator.model)
    assert "the restart of Deployment shop/cart could not be cancelled" in "\n".join(await operator.abort())
    assert await leftovers(operator.model) == []


async def test_a_pod_that_is_not_ready_anyway_is_evicted(operator):
    plan = await operator.plan(options=REBOOT_W1)
    crash(operator.model, "cart")
    await finish(operator, plan)
    assert not patched(operator.model)


async def test_replicas_that_somebody_sets_meanwhile_stay(operator):
    plan = await operator.plan(options=REBOOT_W1)
    meanwhile(operator, {"replicas": 3})
    assert not await has_gap(operator.model, finish(operator, plan))
    assert len(live(operator.model)) == 3


@pytest.mark.slow
async def test_the_health_gate_does_not_take_a_restart_for_a_new_release(operator):
    plan = await operator.plan(options=SURGE)
    when_step_ends(operator, "w1", "drain-node", lambda: crash(operator.model, "cart"))
    assert "Deployment shop/cart" in (await stop(operator, plan)).message
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
async def test_a_rollback_surges_too(operator):
    await finish(operator, await operator.plan(options=options()))
    plan = (await plan_rollback(simulated_world(operator.model), SURGE)).plan
    assert plan.surge == ("shop/cart",)
    assert not await has_gap(operator.model, finish(operator, plan))


async def test_missing_permissions_are_named_before_anything_changes(operator):
    plan = await operator.plan(options=REBOOT_W1)
    operator.model.denied.update({"patch deployments", "list horizontalpodautoscalers"})
    with pytest.raises(AccessError, match=r"patch deployments\.apps cart in shop"):
        await operator.apply(plan)
    with pytest.raises(AccessError, match="--surge") as caught:
        await operator.plan(options=REBOOT_W1)
    assert "upgrade-cp-surge" in caught.value.fix
    assert operator.model.landed == []


async def kill_in_drain(operator, fault, ending, *, starts):
    """Kill the client, end the run in this way, and check what is left."""
    model = operator.model
    plan = await operator.plan(options=REBOOT_W1)
    when_step_begins(operator, "w1", "drain-node", lambda: model.faults.add(fault))
    if not starts:
        never_start(model)

    async def scenario():
        with pytest.raises(ClientKilled):
            await operator.apply(plan)
        if ending == "resume":
            await finish(operator, plan)
        elif ending == "take-over":
            await finish(operator.successor(), plan, await operator.run_id())
        elif ending == "abort":
            await operator.successor().abort(run=await operator.run_id(), plan=plan)
            assert await leftovers(model) == []
        await asyncio.sleep(15)

    assert not await has_gap(model, scenario())
    assert len(live(model)) == model.store.find(DEPLOYMENTS, "cart", "shop")["spec"]["replicas"] == 1


ENDINGS = [("resume", True), ("take-over", True), ("abort", True), ("abort", False), ("none", True)]


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "starts"), ENDINGS)
@pytest.mark.parametrize("moment", ["before", "after"])
async def test_a_kill_at_the_restart_leaves_one_pod_and_no_gap(operator, moment, ending, starts):
    fault = Fault(kind="client-kill", call="cluster.patch", path=PATH, moment=moment)
    await kill_in_drain(operator, fault, ending, starts=starts)


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "starts"), ENDINGS)
@pytest.mark.parametrize("nth", range(1, 81, 4))
async def test_a_kill_at_other_calls_of_the_drain_leaves_one_pod_and_no_gap(operator, nth, ending, starts):
    await kill_in_drain(operator, Fault(kind="client-kill", moment="after", nth=nth), ending, starts=starts)
