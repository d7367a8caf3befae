"""A drain evicts the server of a required webhook: `plan` finds a deadlock, and a run that meets one has a way out."""

import pytest

from kubectl_upgrade.model.errors import PreflightError, StepError, UpgradeError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.controllers.rollouts import deployment_changed
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS, VALIDATING_WEBHOOKS
from tests.support import golden, harm
from tests.support.drains import small
from tests.support.health_gate import pods_of
from tests.support.operator import assert_upgraded, leftovers
from tests.support.sample_facts import waivers
from tests.support.webhooks import NAME, add_policy_engine, add_webhook, follow
from tests.support.workloads import findings_in, ready

CHECK = "drained-webhooks"
WAIVED = Options(waivers=waivers(CHECK), availability_probe=False)


def cluster(workers):
    operator = small(workers)
    harm.deploy(operator.model, "cart", "w1")
    return operator


@pytest.mark.slow
async def test_a_second_replica_resolves_the_blocker_of_a_webhook_for_its_own_pods():
    operator = cluster(2)
    plan = await operator.plan()
    add_policy_engine(operator.model, "Node Pod", "w1")
    with golden.raises(PreflightError, NAME, "policy/engine", "w1"):
        await operator.apply(plan)
    assert operator.model.landed == []
    deployment_changed(operator.model, scaled(operator.model, 2))
    await operator.world().clock.sleep(10)
    await operator.apply(plan)
    assert_upgraded(operator.model)


def scaled(model, replicas):
    deployment = model.store.find(DEPLOYMENTS, "engine", "policy")
    deployment["spec"]["replicas"] = replicas
    return deployment


@pytest.mark.slow
async def test_a_run_waits_for_a_webhook_that_restarts_on_another_node():
    operator = cluster(2)
    add_policy_engine(operator.model, "Node Pod Lease Eviction", "w1", spares=["policy"])
    harm.deploy(operator.model, "till", "w1", "w1")
    harm.start_slowly(operator.model, {"engine": 200})
    plan = await operator.plan(options=Options())
    golden.check(findings_in(plan, CHECK), NAME, "warn")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    assert await leftovers(operator.model) == []


async def deadlocked(kinds):
    """Returns the operator, the plan, and the error of `apply`."""
    operator = cluster(1)
    add_policy_engine(operator.model, kinds, "w1")
    add_webhook(operator.model, "labels.example.org", "Node")
    add_webhook(operator.model, "unrelated.example.org", "Secret")
    plan = await operator.plan(options=WAIVED)
    with pytest.raises(UpgradeError) as caught:
        await operator.apply(plan)
    assert (caught.value.exit_code, ready(operator.model, "engine")) == (6, 0)
    assert policies(operator.model) == {"Fail"}
    return operator, plan, caught.value


def policies(model):
    return {one["webhooks"][0]["failurePolicy"] for one in model.store.within(VALIDATING_WEBHOOKS)}


async def assert_recovered(operator, advice):
    await operator.world().clock.sleep(10)
    assert all(map(objects.is_ready, pods_of(operator.model, "engine")))
    follow(operator.model, advice, "Fail")
    assert policies(operator.model) == {"Fail"}
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize("kinds", ["Node", "Node Pod Lease"])
async def test_the_advice_of_apply_finishes_the_upgrade(kinds):
    operator, plan, error = await deadlocked(kinds)
    golden.check(error.fix, NAME, "labels.example.org", "apply")
    assert "unrelated" not in error.fix
    follow(operator.model, error.fix, "Ignore")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    await assert_recovered(operator, error.fix)


@pytest.mark.slow
@pytest.mark.parametrize("kinds", ["Node", "Node Pod Lease"])
async def test_the_advice_of_abort_ends_the_run(kinds):
    operator, _, _ = await deadlocked(kinds)
    with pytest.raises(UpgradeError) as caught:
        await operator.abort()
    assert caught.value.exit_code == 6
    golden.check_lines(caught.value.fix, "abort")
    follow(operator.model, caught.value.fix, "Ignore")
    await operator.abort()
    await assert_recovered(operator, caught.value.fix)
    assert operator.model.nodes["w1"].kubelet.version == operator.model.nodes["cp1"].kubelet.version


async def test_a_drain_whose_evictions_need_the_webhook_gives_the_same_advice():
    operator = cluster(1)
    add_policy_engine(operator.model, "Eviction", "w1")
    plan = await operator.plan(options=WAIVED)
    with pytest.raises(StepError, match=NAME) as caught:
        await operator.apply(plan)
    follow(operator.model, caught.value.fix, "Ignore")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    await assert_recovered(operator, caught.value.fix)
