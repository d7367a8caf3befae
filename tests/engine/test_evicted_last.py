"""A workload that no other node can run goes down last, and only if the drain can finish."""

import asyncio

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.review.departures import departures
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from tests.support import harm
from tests.support.add_ons import add_pdb, repeat
from tests.support.apps import App, fail
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import pods_of
from tests.support.scripted_copy import effects_on, forecast_of, with_copy
from tests.support.stages import stage_named
from tests.support.workloads import (
    add_pod,
    add_stateful_set,
    local_volume,
    near,
    pinned,
    ready,
    remove_taints,
    was_evicted,
)

# the simulated node's own upgrade, and the start of the replacement
BRIEF = 20
VIRTUAL_MACHINE = ("kubevirt.io/v1", "VirtualMachineInstance")


def with_database(workers=2):
    operator = small(workers)
    node = "w1" if workers else "cp1"
    add_stateful_set(operator.model, "db", node, pod=local_volume(operator.model, "data", node))
    return operator


def add_slow_neighbor(model, seconds=120):
    (pod,) = App(model, "queue", "w1", space="shop").pods
    pod["spec"]["terminationGracePeriodSeconds"] = seconds


def add_blocked_neighbor(model, space="shop", owner=""):
    app = App(model, "api", "w1", "w2", space=space)
    add_pdb(model, "api", {"k8s-app": "api"}, space=space, owner=owner, maxUnavailable=1)
    fail(model, app.pods[1])


def until_database_has_left(model, *pdbs):
    """As Longhorn does, delete these PodDisruptionBudgets once no pod uses a volume."""

    def reconcile():
        if ready(model, "db"):
            return False
        for pdb in pdbs:
            harm.delete(model, BUDGETS, pdb)
        return True

    repeat(model, 2, reconcile)


def add_instance_manager(model):
    add_pod(model, "manager", "w1", owner=("longhorn.io/v1beta2", "InstanceManager"), restartPolicy="Never")
    return add_pdb(model, "manager", {"k8s-app": "manager"}, minAvailable=1)


async def seconds_down(operator, **changes):
    """Upgrade the cluster, and sample the database from outside."""
    plan = await operator.plan(options=options(**({"drain_seconds": None} | changes)))
    run, down = asyncio.ensure_future(operator.apply(plan)), 0
    while not run.done():
        down += 0 if ready(operator.model, "db") else 0.5
        await asyncio.sleep(0.5)
    await run
    return down


async def test_a_slow_neighbor_does_not_extend_the_outage():
    operator = with_database()
    add_slow_neighbor(operator.model)
    assert 0 < await seconds_down(operator) < BRIEF
    assert "StatefulSet shop/db is down until w1 is uncordoned" in notes(operator)


async def test_without_the_permission_to_read_volumes_the_pod_is_evicted_like_any_other():
    operator = with_database()
    add_slow_neighbor(operator.model)
    add_stateful_set(operator.model, "files", "w1", pod=pinned("w1"))
    pods_of(operator.model, "files")[0]["spec"]["terminationGracePeriodSeconds"] = 120
    operator.model.denied.add("list persistentvolumes")
    assert 120 < await seconds_down(operator) < 120 + BRIEF


async def test_the_last_pods_are_not_evicted_just_before_the_timeout():
    operator = with_database()
    add_slow_neighbor(operator.model, 190)
    (database,) = pods_of(operator.model, "db")
    database["spec"]["terminationGracePeriodSeconds"] = 20
    with pytest.raises(StepError, match="reserved for the last evictions"):
        await seconds_down(operator, drain_seconds=200)
    assert not was_evicted(database)


async def test_a_grace_period_longer_than_the_timeout_does_not_keep_the_last_pods_from_being_evicted():
    operator = with_database()
    add_slow_neighbor(operator.model, 100)
    (database,) = pods_of(operator.model, "db")
    database["spec"]["terminationGracePeriodSeconds"] = 1800
    with pytest.raises(StepError, match="after 200 s"):  # a simulated pod uses its whole grace period
        await seconds_down(operator, drain_seconds=200)
    assert was_evicted(database)


@pytest.mark.parametrize("pdb_owner", ["", "Kafka"])
async def test_a_drain_that_times_out_on_a_neighbor_has_not_touched_it(pdb_owner):
    operator = with_database()
    add_blocked_neighbor(operator.model, owner=pdb_owner)
    machine = add_pod(operator.model, "vm", "w1", owner=VIRTUAL_MACHINE, restartPolicy="Never", **pinned("w1"))
    (database,) = pods_of(operator.model, "db")
    with pytest.raises(StepError, match=r"shop/db-0.*evicted last"):
        await seconds_down(operator, drain_seconds=60)
    assert not was_evicted(database)
    assert not was_evicted(machine)
    assert "is down" not in notes(operator)


async def test_a_pinned_pod_whose_pdb_refuses_does_not_cost_the_other_pinned_pods():
    operator = with_database()
    add_stateful_set(operator.model, "ledger", "w1", pod=pinned("w1"))
    add_pdb(operator.model, "ledger", {"k8s-app": "ledger"}, minAvailable=1)
    (database,) = pods_of(operator.model, "db")
    with pytest.raises(StepError, match="PDB shop/ledger"):
        await seconds_down(operator, drain_seconds=60)
    assert not was_evicted(database)


async def test_a_pod_that_its_own_pdb_keeps_is_not_reported_as_down():
    operator = with_database()
    add_pdb(operator.model, "db", {"k8s-app": "db"}, minAvailable=1)
    with pytest.raises(StepError, match="PDB shop/db"):
        await seconds_down(operator, drain_seconds=60)
    assert "is down" not in notes(operator)


async def test_a_pod_that_must_run_beside_a_pinned_one_is_evicted_last_too():
    operator = with_database()
    add_blocked_neighbor(operator.model)
    (client,) = App(operator.model, "client", "w1", space="shop").pods
    client["spec"] |= near("db")
    with pytest.raises(StepError, match="PDB shop/api"):
        await seconds_down(operator, drain_seconds=60)
    assert not was_evicted(client)


async def test_pinned_pods_leave_together():
    operator = with_database()
    add_stateful_set(operator.model, "files", "w1", pod=pinned("w1"))
    for app in ("db", "files"):
        pods_of(operator.model, app)[0]["spec"]["terminationGracePeriodSeconds"] = 40
    assert await seconds_down(operator) < 40 + BRIEF


@pytest.mark.parametrize("drain_seconds", [None, 30])
async def test_a_storage_operator_that_waits_for_the_pod_causes_no_deadlock(drain_seconds):
    operator = with_database()
    until_database_has_left(operator.model, add_instance_manager(operator.model))
    assert await seconds_down(operator, drain_seconds=drain_seconds) < BRIEF + 15
    assert upgraded_workers(operator) == {"w1", "w2"}


async def test_the_other_pdbs_of_that_operator_cause_no_deadlock_either():
    operator = with_database()
    App(operator.model, "csi-attacher", "w1", space="shop")
    attacher = add_pdb(operator.model, "csi-attacher", {"k8s-app": "csi-attacher"}, minAvailable=1)
    until_database_has_left(operator.model, add_instance_manager(operator.model), attacher)
    await seconds_down(operator)
    assert upgraded_workers(operator) == {"w1", "w2"}


async def test_an_operator_on_the_node_does_not_end_the_wait_for_an_application():
    operator = with_database()
    until_database_has_left(operator.model, add_instance_manager(operator.model))
    add_blocked_neighbor(operator.model, space="payments")
    (database,) = pods_of(operator.model, "db")
    with pytest.raises(StepError, match="PDB payments/api"):
        await seconds_down(operator, drain_seconds=60)
    assert not was_evicted(database)


async def test_the_advice_ends_a_deadlock_with_an_operator_that_is_not_recognized():
    operator = with_database()
    App(operator.model, "storage", "w1", space="shop")
    pdb = add_pdb(operator.model, "storage", {"k8s-app": "storage"}, minAvailable=1)
    until_database_has_left(operator.model, pdb)
    plan = await operator.plan(options=options())
    with pytest.raises(StepError) as stopped:
        await operator.apply(plan)
    assert "`--ignore-workload shop/db`" in stopped.value.fix
    operator.ignored = frozenset({"shop/db"})
    await operator.apply(plan)
    assert upgraded_workers(operator) == {"w1", "w2"}


async def test_the_wait_for_an_autoscaler_needs_a_provider_id_and_precedes_the_outage():
    async def upgrade(provider_id):
        operator = with_database(workers=0)
        remove_taints(operator.model, "cp1")
        operator.model.node_object(operator.model.nodes["cp1"])["spec"]["providerID"] = provider_id
        began = operator.model.now
        return await seconds_down(operator), operator.model.now - began

    (down, took), (down_in_cloud, took_in_cloud) = await upgrade(""), await upgrade("aws:///eu-1a/i-01")
    assert down_in_cloud == pytest.approx(down, abs=2)
    assert took_in_cloud - took == pytest.approx(20, abs=3)


@pytest.mark.parametrize(("replicas", "effects"), [(1, {"down"}), (2, set())])
async def test_the_forecast_does_not_take_it_down_in_a_drain_that_cannot_finish(replicas, effects):
    operator = small()
    add_stateful_set(operator.model, "db", "w1", pod=pinned("w1"))
    add_stateful_set(operator.model, "api", *["w1"] * replicas, pod=pinned("w1"))
    add_pdb(operator.model, "api", {"k8s-app": "api"}, maxUnavailable=1)
    plan = await operator.plan(options=options())
    assert effects_on(await forecast_of(with_copy(operator.model), plan), "shop/db") == effects


async def test_a_control_plane_stages_its_files_before_a_drain_that_causes_an_outage():
    def steps(plan):
        return [planned.name for planned in stage_named(plan.hops[0], "first-control-plane").steps]

    operator = with_database(workers=0)
    remove_taints(operator.model, "cp1")
    plan = await operator.plan(options=options())
    assert steps(plan).index("prepare-control-plane") + 1 == steps(plan).index("drain-node")
    assert "prepare-control-plane" not in str(departures(plan))
    assert "prepare-control-plane" not in steps(await with_database().plan(options=options()))
