"""The result names the pods that were restarted or replaced on nodes whose kubelet was upgraded without a drain."""

import asyncio

import pytest

from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.apps import App, restart_forever
from tests.support.drains import options, small
from tests.support.health_gate import finish, pods_of
from tests.support.operator import Operator, when_step_ends
from tests.support.outages import report_data, restart_container, stored_report
from tests.support.output import lines_with
from tests.support.workloads import add_job, add_stateful_set

PATCH = "v1.34.5"


@pytest.fixture
def operator():
    operator = small(workers=2)
    add_stateful_set(operator.model, "db", "w1")
    return operator


def changes(operator):
    return [(pod["name"], pod["node"], pod["how"]) for pod in report_data(operator)["undrained"]["pods"]]


async def test_it_says_so_if_only_kubeadm_has_replaced_pods(operator):
    proxy = pods_of(operator.model, "kube-proxy", "cp1")[0]
    lines = await finish(operator, await operator.plan(PATCH, options()))
    assert proxy not in pods_of(operator.model, "kube-proxy")
    assert report_data(operator)["undrained"] == {"nodes": ["cp1", "w1", "w2"], "pods": []}
    golden.check(lines, "cp1, w1, w2")


async def test_a_rollback_that_returns_to_drained_nodes_for_etcd_does_not_call_them_undrained():
    operator = Operator(sample(3, 1, "v1.33.4", pods_per_worker=0))
    await operator.apply(await operator.plan("v1.34.3", options()))
    plan = (await plan_rollback(operator.world(), options())).plan
    assert any(stage.changes_kubelet_undrained for stage in plan.hops[0].stages)
    lines = await finish(operator, plan)
    assert (report_data(operator)["undrained"], lines_with(lines, "drain")) == (None, [])


async def test_restarted_replaced_and_removed_pods_are_named(operator):
    model = operator.model
    solo, cart = App(model, "solo", "w1", space="shop"), App(model, "cart", "w2", "w1", space="shop")
    replaced, removed = (f"shop/{pod['metadata']['name']}" for pod in (solo.pods[0], cart.pods[1]))
    restart_forever(model, App(model, "crashing", "w1", space="shop").pods[0], 5)
    await asyncio.sleep(400)

    def disturb():
        restart_container(model, pods_of(model, "db")[0], 5)
        model.workloads.forget(solo.pods[0])
        cart.scale(1)

    when_step_ends(operator, "w1", "replace-kubelet", disturb)
    lines = await finish(operator, await operator.plan(PATCH, options()))
    assert changes(operator) == [
        (removed, "w1", "removed"),
        ("shop/db-0", "w1", "restarted"),
        (replaced, "w1", "replaced"),
    ]
    for text in (lines, markdown_of(stored_report(operator)), html_of(stored_report(operator))):
        assert lines_with(text, "shop/db-0 on w1 was restarted")


@pytest.mark.slow
async def test_a_restart_that_shows_only_after_the_grace_period(operator):
    model = operator.model
    when_step_ends(
        operator,
        "w1",
        "unmark-node",
        lambda: model.later(30, lambda: restart_container(model, pods_of(model, "db")[0], 5)),
    )
    await finish(operator, await operator.plan(PATCH, options()))
    assert changes(operator) == [("shop/db-0", "w1", "restarted")]


@pytest.mark.slow
async def test_the_pods_from_before_survive_a_killed_client(operator):
    kill = Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet", moment="after")
    plan = await operator.plan_and_crash(kill, await operator.plan(PATCH, options()))
    restart_container(operator.model, pods_of(operator.model, "db")[0], 5)
    await asyncio.sleep(60)
    await finish(operator, plan)
    assert changes(operator) == [("shop/db-0", "w1", "restarted")]


@pytest.mark.slow
async def test_a_rejected_pod_of_a_job_is_named_and_a_completed_one_is_not(operator):
    model = operator.model
    job, _ = add_job(model, "import", "w1"), add_job(model, "export", "w1")
    (rejected,), (completed,) = pods_of(model, "import"), pods_of(model, "export")

    def restart_kubelet():
        rejected["status"], completed["status"] = {"phase": "Failed", "reason": "NodeAffinity"}, {"phase": "Succeeded"}
        model.workloads.start(job)

    when_step_ends(operator, "w1", "replace-kubelet", restart_kubelet)
    await finish(operator, await operator.plan(PATCH, options()))
    assert changes(operator) == [(f"shop/{rejected['metadata']['name']}", "w1", "removed")]
