"""A drain leaves a workload's last Ready replica alone, and evicts only what it found at the cordon."""

import pytest

from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, EVENTS, PODS, REPLICA_SETS, Location
from tests.support.drains import TO, add_workload, notes, options, small, upgraded_workers
from tests.support.health_gate import finish, place, pods_of, repair, stop
from tests.support.operator import assert_upgraded, when_step_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.workloads import add_provider_ids, fewest_ready, pinned, ready


def killed_after_evicting(pod):
    metadata = pod["metadata"]
    path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/eviction"
    return Fault(kind="client-kill", call="cluster.create", path=path, moment="after")


@pytest.mark.slow
async def test_replicas_on_one_node_are_evicted_one_after_their_successors():
    operator = small()
    add_workload(operator.model, "pair", "w1", "w1")
    plan = await operator.plan(options=options())
    assert await fewest_ready(operator.model, ["pair"], finish(operator, plan)) == 1
    assert "it is the last Ready replica of ReplicaSet shop/pair" in notes(operator)


@pytest.mark.slow
async def test_concurrent_drains_neither_empty_a_workload_nor_wait_for_each_other():
    operator = small(workers=3)
    for budget in operator.model.store.within(BUDGETS):
        budget["spec"]["maxUnavailable"] = 3
    add_workload(operator.model, "a", "w2", "w3")
    add_workload(operator.model, "b", "w3", "w2")
    plan = await operator.plan(options=options(max_unavailable="2"))
    assert await fewest_ready(operator.model, ["a", "b"], finish(operator, plan)) == 1


async def queue_that_starts_nowhere_else(operator):
    """Both replicas are on w1, and their successors crash."""
    add_workload(operator.model, "queue", "w1", "w1")
    operator.model.workloads.crashing["queue"] = operator.model.configuration.version
    plan = await operator.plan(options=options())
    return plan, await stop(operator, plan)


@pytest.mark.slow
async def test_the_last_replica_stays_while_its_successors_do_not_start():
    operator = small()
    plan, error = await queue_that_starts_nowhere_else(operator)
    assert "it is the last Ready replica of ReplicaSet shop/queue" in error.message
    assert "CrashLoopBackOff" in error.message
    assert "--ignore-workload shop/queue" in error.fix
    assert (ready(operator.model, "queue"), upgraded_workers(operator)) == (1, set())
    repair(operator.model, "queue")
    await finish(operator, plan)


@pytest.mark.slow
async def test_the_last_replica_of_an_ignored_workload_is_evicted():
    operator = small()
    plan, _ = await queue_that_starts_nowhere_else(operator)
    operator.ignored = frozenset({"shop/queue"})
    result = await finish(operator, plan)
    assert "Worse than before: ReplicaSet shop/queue" in result.splitlines()[-1]
    assert "ignored: --ignore-workload" in result
    assert ready(operator.model, "queue") == 0


@pytest.mark.slow
async def test_a_successor_knows_from_the_baseline_that_a_replica_is_the_last():
    operator = small()
    add_workload(operator.model, "queue", "w1", "w1")
    operator.model.workloads.crashing["queue"] = operator.model.configuration.version
    plan = await operator.plan(options=options())
    kill = killed_after_evicting(min(pods_of(operator.model, "queue"), key=lambda pod: pod["metadata"]["name"]))
    await operator.plan_and_crash(kill, plan)
    await stop(operator.successor(), plan, await operator.run_id())
    assert ready(operator.model, "queue") == 1


@pytest.mark.slow
async def test_the_only_worker_is_drained_also_after_a_killed_client():
    operator = small(workers=1)
    plan = await operator.plan(options=options())
    kill = killed_after_evicting(min(pods_of(operator.model, "web"), key=lambda pod: pod["metadata"]["name"]))
    await operator.plan_and_crash(kill, plan)
    await finish(operator, plan)
    assert "Deployment shop/web is down until w1 is uncordoned" in notes(operator)


@pytest.mark.slow
async def test_a_successor_that_tolerates_the_cordon_is_named_and_left():
    operator = small()
    add_workload(operator.model, "net-operator", "w1")
    placed = []
    place(operator.model, "net-operator", lambda: placed.append("w1") or "w1")
    await finish(operator, await operator.plan(options=options()))
    assert len(placed) == 1
    assert lines_with(notes(operator), "despite the cordon", "not evicted")


@pytest.mark.slow
async def test_a_drain_waits_for_an_operator_that_moves_its_primary():
    operator = small()
    model = operator.model
    primary, *_ = add_workload(model, "db", "w3", "w1", "w2")
    primary["metadata"]["labels"]["role"] = "primary"
    budget = objects.budget("db-primary", "shop", labels={"role": "primary"}, max_unavailable=0)
    budget["metadata"]["ownerReferences"] = [{"kind": "Cluster", "name": "db", "controller": True}]
    model.store.add(BUDGETS, budget)
    plan = await operator.plan(options=options(waivers=()))
    when_step_begins(operator, "w3", "drain-node", lambda: model.later(10, primary["metadata"]["labels"].clear))
    await finish(operator, plan)
    assert_upgraded(model, str(TO))
    assert lines_with(notes(operator), "Cluster db", "manages")
    assert "never" not in notes(operator)


@pytest.mark.slow
async def test_a_count_from_before_a_scale_down_does_not_release_the_last_replica():
    operator = small(workers=30)
    model = operator.model
    pods = add_workload(model, "api", "w3", "w3", *[f"w{number}" for number in range(10, 18)])

    def scale_down():
        model.store.find(REPLICA_SETS, "api", "shop")["spec"]["replicas"] = 2
        for pod in pods[2:]:
            model.store.delete(Location(PODS, "shop", pod["metadata"]["name"]), pod["metadata"]["uid"])

    plan = await operator.plan(options=options(max_unavailable="1"))
    when_step_ends(operator, "w2", "drain-node", scale_down)
    assert await fewest_ready(model, ["api"], finish(operator, plan)) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("sign", "seconds"), [("nominated", 45), ("event", 45), ("none", 15)])
async def test_the_last_replica_waits_for_a_preemption_and_for_an_autoscaler(sign, seconds):
    operator = small()
    model, pods = operator.model, add_workload(operator.model, "ingress", "w1", "w1")
    template_of(model, "ingress")["spec"] |= pinned("full")
    add_provider_ids(model)

    def announce():
        (pending,) = (pod for pod in pods_of(model, "ingress") if pod not in pods)
        if sign == "nominated":
            pending["status"]["nominatedNodeName"] = "w2"
        if sign == "event":
            model.store.add(EVENTS, event_of(pending, "Normal", "TriggeredScaleUp"))

    def make_room():
        template_of(model, "ingress")["spec"]["nodeSelector"].clear()
        model.workloads.schedule_pending()

    plan = await operator.plan(options=options(drain_seconds=300))
    when_step_begins(operator, "w1", "drain-node", lambda: (model.later(5, announce), model.later(seconds, make_room)))
    assert await fewest_ready(model, ["ingress"], finish(operator, plan)) == 1


def template_of(model, app):
    return model.store.find(REPLICA_SETS, app, "shop")["spec"]["template"]


def event_of(pod, kind, reason):
    metadata = {"name": pod["metadata"]["name"], "namespace": "shop"}
    return {"metadata": metadata, "involvedObject": {"uid": pod["metadata"]["uid"]}, "type": kind, "reason": reason}


def when_replaced(operator, app, original, kind, reason):
    """Soon after the drain of w1 has begun, the new pods of this workload get an Event."""

    def add():
        for pod in pods_of(operator.model, app):
            if pod not in original:
                operator.model.store.add(EVENTS, event_of(pod, kind, reason))

    when_step_begins(operator, "w1", "drain-node", lambda: operator.model.later(10, add))


@pytest.mark.slow
async def test_an_autoscaler_that_adds_no_node_delays_the_drain_but_does_not_stop_it():
    operator = small()
    pods = add_workload(operator.model, "ingress", "w1", "w1")
    template_of(operator.model, "ingress")["spec"] |= pinned("w1")
    plan = await operator.plan(options=options())
    when_replaced(operator, "ingress", pods, "Normal", "TriggeredScaleUp")
    await finish(operator, plan)
    assert "shop/ingress is down until w1 is uncordoned" in notes(operator)


async def test_a_held_drain_backs_off_and_reads_events_only_for_its_error():
    operator = small()
    model, pods = operator.model, []
    for number in range(5):
        pods += add_workload(model, f"slow{number}", "w1", "w1")
        model.workloads.crashing[f"slow{number}"] = model.configuration.version
    plan = await operator.plan(options=options(drain_seconds=600))
    when_replaced(operator, "slow4", pods, "Warning", "FailedMount")
    lists, request = [], model.faults.due

    def counting(point, moment):
        lists.extend([point.path] if moment == "before" else [])
        return request(point, moment)

    model.faults.due = counting
    assert "FailedMount" in str(await stop(operator, plan))
    assert lists.count("/api/v1/namespaces/shop/events") <= 2
    assert 0 < lists.count("/api/v1/namespaces/shop/pods") < 300
