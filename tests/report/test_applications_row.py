"""The summary of a plan says which workloads will be down, and which restart."""

from dataclasses import replace

from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.first_screen import review
from tests.support import golden, harm
from tests.support.drains import options, small
from tests.support.health_gate import pods_of
from tests.support.workloads import add_job, add_stateful_set, fewest_ready, local_volume, pinned, remove_taints


def row(plan):
    return review(plan).summary["Applications"]


def small_site():
    operator = small(workers=2)
    model = operator.model
    add_stateful_set(model, "db", "w1", pod=local_volume(model, "data", "w1"))
    add_stateful_set(model, "pair", "w2", "w2", pod=pinned("w2"))
    harm.deploy(model, "solo", "w2")
    harm.deploy(model, "cart", "w1", "w1")
    add_job(model, "report", "w1")
    return operator


async def test_the_row_names_the_workloads_that_lose_their_last_ready_pod_in_the_run():
    operator = small_site()
    plan = await operator.plan(options=options())
    expected = "down while their node is drained: shop/db, shop/pair; restart with their single replica: shop/solo"
    assert row(plan) == expected
    assert f"#   Applications  {expected}\n" in write(plan)
    assert not any(
        pod["metadata"]["name"] in write(plan) for app in ("db", "solo") for pod in pods_of(operator.model, app)
    )
    assert await fewest_ready(operator.model, ["cart", "web"], operator.apply(plan)) > 0


async def test_on_a_single_node_every_workload_is_down():
    operator = small(workers=0)
    remove_taints(operator.model, "cp1")
    harm.deploy(operator.model, "cart", "cp1", "cp1")
    plan = await operator.plan(options=options())
    assert row(plan) == "down while their node is drained: kube-system/coredns, shop/cart"


async def test_workloads_with_other_replicas_stay_available():
    assert row(await small().plan(options=options())).startswith("stay available")


async def test_a_plan_without_drains_records_nothing():
    plan = await small_site().plan("v1.34.9", options())
    assert (row(plan), plan.applications) == ("keep running: no node is drained", None)


async def test_the_row_says_what_is_unknown():
    operator = small_site()
    operator.model.denied.add("list persistentvolumes")
    plan = await operator.plan(options=options())
    assert "shop/db" not in plan.applications.down
    golden.check(row(plan), "unknown", "PersistentVolumes")
    golden.check(row(replace(plan, applications=None)), "unknown", "prepare")
