"""`--surge` does not fail a run that would have passed without it: a pod whose restart fails is evicted."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.model.names import SURGE_ANNOTATION
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, DEPLOYMENTS
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.admission import Webhook, register_webhook
from tests.support.drains import notes, small
from tests.support.health_gate import finish, pods_of, stop
from tests.support.operator import when_noted
from tests.support.scripted_copy import effects_on, forecast_of, with_copy
from tests.support.surge import REBOOT_W1, SURGE, add, add_deployment
from tests.support.workloads import findings_in, pinned, ready, was_evicted

EVICTED = "shop/cart is evicted without a replacement"
STALLED = {"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}


@pytest.fixture
def operator():
    made = small(workers=2)
    add_deployment(made.model)
    return made


def deployment(operator):
    return operator.model.store.find(DEPLOYMENTS, "cart", "shop")


def second_pod_gets(model, status):
    """While one pod of the Deployment is Ready, any other has this status instead of becoming Ready."""
    start = model.workloads.start

    def starting(owner, *args, **how):
        if not owner["metadata"]["name"].startswith("cart") or not ready(model, "cart"):
            return start(owner, *args, **how)
        pod = start(owner, *args, **how, at_once=True)
        status(pod)
        return pod

    model.workloads.start = starting


def waits_for_lease(pod):
    objects.set_running(pod, running=True)
    pod["status"] = {**pod["status"], "conditions": [{"type": "Ready", "status": "False"}]}


@pytest.mark.slow
@pytest.mark.parametrize("status", [waits_for_lease, objects.set_crash_looping])
async def test_a_pod_that_needs_the_old_one_to_stop_delays_only_one_drain(operator, status):
    second_pod_gets(operator.model, status)
    await finish(operator, await operator.plan(options=SURGE))
    assert (notes(operator).count("starting its replacement"), notes(operator).count(EVICTED)) == (1, 2)
    assert [objects.is_ready(pod) for pod in pods_of(operator.model, "cart")] == [True]
    assert SURGE_ANNOTATION not in deployment(operator)["spec"]["template"]["metadata"].get("annotations", {})


@pytest.mark.slow
async def test_a_pod_whose_replacement_cannot_start_its_container_is_kept(operator):
    (old,) = pods_of(operator.model, "cart")
    second_pod_gets(operator.model, lambda pod: objects.set_running(pod, running=False))
    assert "--ignore-workload shop/cart" in (await stop(operator, await operator.plan(options=SURGE))).fix
    assert not was_evicted(old)


@pytest.mark.slow
async def test_a_second_pod_without_a_node_is_not_waited_for(operator):
    second_pod_gets(operator.model, lambda pod: (operator.model.store.bind(pod, ""), objects.set_unschedulable(pod)))
    await finish(operator, await operator.plan(options=replace(REBOOT_W1, drain_seconds=900)))
    assert (EVICTED in notes(operator), operator.model.now < 900) == (True, True)


async def test_a_second_pod_that_a_quota_rejects_is_not_waited_for(operator):
    plan, model = await operator.plan(options=replace(REBOOT_W1, drain_seconds=900)), operator.model
    start = model.workloads.start

    def within_quota(owner, *args, **how):
        if not owner["metadata"]["name"].startswith("cart") or not ready(model, "cart"):
            return start(owner, *args, **how)
        failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "exceeded quota"}
        deployment(operator)["status"]["conditions"] = [failure]
        return None

    model.workloads.start = within_quota
    await finish(operator, plan)
    assert (EVICTED in notes(operator), "exceeded quota" in notes(operator), model.now < 900) == (True, True, True)


async def test_a_restart_that_a_gitops_tool_reverts_is_not_repeated(operator):
    plan = await operator.plan(options=REBOOT_W1)
    path = "/apis/apps/v1/namespaces/shop/deployments/cart"
    undo = {"spec": {"template": {"metadata": {"annotations": {SURGE_ANNOTATION: None}}}}}
    patch = simulated_world(operator.model).cluster.patch
    when_noted(operator, "starting its replacement", lambda: operator.model.spawn(patch(path, undo)))
    await finish(operator, plan)
    assert EVICTED in notes(operator)
    assert deployment(operator)["metadata"]["generation"] == 3


@pytest.mark.slow
async def test_a_restart_that_admission_refuses_ends_in_an_eviction(operator):
    plan = await operator.plan(options=REBOOT_W1)
    webhook = Webhook(name="policy", kinds=frozenset({"Deployment"}), spares=frozenset({"kube-system"}))
    register_webhook(operator.model, webhook)
    await finish(operator, plan)
    assert EVICTED in notes(operator)


@pytest.mark.slow
@pytest.mark.parametrize("when", ["before the plan", "after the plan", "without a deadline"])
async def test_an_old_failed_rollout_stops_nothing(operator, when):
    model, made = operator.model, deployment(operator)
    made["spec"]["template"]["spec"]["containers"][0]["image"] = "example.org/cart:2"
    objects.set_crash_looping(model.workloads.start(model.workloads.replica_set(made), "w2", at_once=True))
    made["status"]["conditions"] = [STALLED] if when == "before the plan" else []
    plan = await operator.plan(options=replace(REBOOT_W1, drain_seconds=900))
    left_out = when == "before the plan"
    assert (bool(findings_in(plan, "single-replicas")), bool(plan.surge)) == (left_out, not left_out)
    made["status"]["conditions"] = [] if when == "without a deadline" else [STALLED]
    await finish(operator, plan)
    await asyncio.sleep(10)
    assert (ready(model, "cart"), model.now > 900) == (1, when == "without a deadline")


@pytest.mark.parametrize(("pdb", "effect"), [(False, "down"), (True, "deadlock")])
async def test_the_forecast_evicts_a_pod_whose_surge_pod_has_no_node(operator, pdb, effect):
    if pdb:
        add(operator.model, BUDGETS, "cart", {"minAvailable": 1, "selector": {"matchLabels": {"k8s-app": "cart"}}})
    plan = await operator.plan(options=SURGE)
    pods_of(operator.model, "cart")[0]["spec"] |= pinned("w1")
    assert effects_on(await forecast_of(with_copy(operator.model), plan), "shop/cart") == {effect}
