"""Plan and apply find webhooks and budgets that would block kubeadm or a drain, before anything changes."""

import pytest

from kubectl_upgrade.model.errors import PreflightError, StepError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, PODS
from tests.support import golden
from tests.support.admission import Webhook, register_webhook
from tests.support.operator import Operator, assert_upgraded
from tests.support.sample_facts import waivers

WEBHOOK = Webhook(name="owners.example.org", kinds=frozenset({"Job", "Pod"}), text="every pod needs an owner")


async def preflight(operator: Operator, check: str, options: Options | None = None) -> list[tuple[str, str]]:
    plan = await operator.plan(options=options)
    return [(entry.result, entry.message) for entry in plan.preflight if entry.check == check]


def waiving(check: str) -> Options:
    return Options(waivers=waivers(check), availability_probe=False)


async def test_a_webhook_that_comes_after_planning_stops_apply_before_anything_is_changed(operator: Operator) -> None:
    plan = await operator.plan()
    register_webhook(operator.model, WEBHOOK)
    with golden.raises(PreflightError, "owners.example.org", "CreateJob"):
        await operator.apply(plan)
    assert operator.model.trace == []
    assert operator.model.landed == []


@pytest.mark.slow
async def test_a_waiver_lets_kubeadm_ignore_the_job(operator: Operator) -> None:
    register_webhook(operator.model, WEBHOOK)
    ((result, _),) = await preflight(operator, "webhooks")
    assert result == "blocker"

    plan = await operator.plan(options=waiving("webhooks"))
    assert [waiver.kubeadm_errors for waiver in plan.waivers] == [("CreateJob",)]
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def test_kubeadm_fails_when_the_webhook_comes_after_the_checks(operator: Operator) -> None:
    plan = await operator.plan()
    # added only after apply has run its checks
    operator.on_event = lambda _: register_webhook(operator.model, WEBHOOK) if not operator.model.trace else None
    with pytest.raises(StepError, match="CreateJob"):
        await operator.apply(plan)


async def test_two_budgets_for_one_pod_block(operator: Operator) -> None:
    second = objects.budget("all", "payments", labels={"k8s-app": "ledger"}, max_unavailable=1)
    operator.model.store.add(BUDGETS, second)
    ((result, message),) = await preflight(operator, "disruption-budgets")
    assert result == "blocker"
    assert "PDBs all and ledger in payments" in message


@pytest.mark.slow
async def test_a_bare_pod_is_deleted_by_a_plan_that_says_so(operator: Operator) -> None:
    pod = objects.pod("bare", "shop", "example.org/bare:1", labels={}, node="w1")
    objects.set_running(pod, running=True)
    operator.model.store.add(PODS, pod)
    ((result, message),) = await preflight(operator, "unmanaged-pods")
    assert (result, "shop/bare" in message) == ("blocker", True)

    with pytest.raises(PreflightError, match="shop/bare"):
        await operator.apply(await operator.plan())
    await operator.apply(await operator.plan(options=waiving("unmanaged-pods")))
    assert_upgraded(operator.model)
    assert operator.model.store.find(PODS, "bare", "shop") is None
