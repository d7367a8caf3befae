"""A loss needs evidence to be excused, and the summary and the report name every excuse."""

import asyncio
import json

import pytest

from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.simulation.resources import objects
from tests.support import golden, harm, machine_deployments
from tests.support.apps import App, fail
from tests.support.drains import options, small, upgraded_workers
from tests.support.health_gate import crash, finish, repair, stop
from tests.support.operator import Operator, when_stage_begins, when_step_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.workloads import add_job, add_pod


def shop(operator, *nodes):
    return App(operator.model, "cart", *nodes, space="shop")


def release_a_bug(model, app):
    run = model.workloads.run_pod

    def run_or_crash(pod):
        run(pod)
        if pod["spec"]["containers"][0]["image"].endswith("-bug"):
            objects.set_crash_looping(pod)

    model.workloads.run_pod = run_or_crash
    app.release("-bug")


@pytest.mark.slow
@pytest.mark.parametrize("when", ["before the run", "during the run"])
async def test_a_stuck_rollout_does_not_excuse_the_pods_that_still_served(when):
    operator = small(workers=2)
    app = shop(operator, "w1", "w2")

    def break_with_control_plane():
        when_step_ends(operator, "cp1", "replace-control-plane", lambda: crash(operator.model, "cart"))

    if when == "before the run":
        release_a_bug(operator.model, app)
        break_with_control_plane()
    else:
        when_step_ends(
            operator, "cp1", "mark-node", lambda: (release_a_bug(operator.model, app), break_with_control_plane())
        )
    assert "shop/cart has 0 of 2" in (await stop(operator, await operator.plan(options=options()))).message
    assert upgraded_workers(operator) == set()


@pytest.mark.slow
async def test_a_stuck_rollout_excuses_no_more_without_the_permission_to_list_replica_sets():
    operator = small(workers=1)
    operator.model.denied.add("list replicasets")
    release_a_bug(operator.model, shop(operator, "w1"))
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: crash(operator.model, "cart"))
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.slow
async def test_a_stuck_rollout_that_is_scaled_down_stops_neither_a_drain_nor_the_gate():
    operator = small(workers=2)
    app = shop(operator, "w1", "w2")
    release_a_bug(operator.model, app)
    when_stage_begins(operator, "workers", lambda: app.scale(1))
    assert "Nothing is worse" in await finish(operator, await operator.plan(options=options()))


@pytest.mark.slow
async def test_a_pod_that_fails_for_a_while_does_not_cost_a_stuck_rollout_its_excuse():
    operator = small(workers=2)
    model, app = operator.model, shop(operator, "w1", "w1", "w2", "w2")

    def flap():
        pod = next(filter(objects.is_ready, app.pods))
        fail(model, pod, crashes=False)
        model.later(150, lambda: objects.set_running(pod, running=True))

    when_step_ends(operator, "cp1", "mark-node", lambda: (release_a_bug(model, app), model.later(20, flap)))
    assert lines_with(await finish(operator, await operator.plan(options=options())), "redeployed:", "shop/cart")


@pytest.mark.slow
async def test_a_release_that_worked_between_two_comparisons_is_guarded():
    operator = small(workers=2)
    app = shop(operator, "w1")

    def release():
        app.release("-next")
        when_step_ends(operator, "cp1", "unmark-node", lambda: crash(operator.model, "cart"))

    when_step_ends(operator, "cp1", "mark-node", release)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix
    assert not app.is_rolling_out


@pytest.mark.slow
async def test_a_release_that_worked_is_guarded_although_a_later_one_is_stuck():
    operator = small(workers=1)
    model, app = operator.model, shop(operator, "w1")

    def release_twice():
        app.release("-next")
        model.later(15, lambda: release_a_bug(model, app))
        when_step_ends(operator, "cp1", "unmark-node", lambda: crash(model, "cart"))

    when_step_ends(operator, "cp1", "mark-node", release_twice)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.slow
async def test_a_pod_that_had_only_just_failed_does_not_excuse_its_replacement():
    operator = small(workers=2)
    model, app = operator.model, shop(operator, "w2")
    harm.deploy(model, "search", "w1")  # so the control plane has settled when w1 is done
    harm.start_slowly(model, {"search": 200, "cart": 10**6})
    when_step_ends(
        operator, "w1", "unmark-node", lambda: model.later(180, lambda: fail(model, app.pods[0], crashes=False))
    )
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.slow
async def test_restarting_what_the_run_has_broken_does_not_excuse_it():
    operator = small(workers=1)
    app, plan = shop(operator, "w1"), await operator.plan(options=options())
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: crash(operator.model, "cart"))
    await stop(operator, plan)
    app.release("-restarted", recreate=True)
    await asyncio.sleep(60)
    successor = operator.successor()
    assert "shop/cart" in (await stop(successor, plan, await operator.run_id())).fix
    repair(operator.model, "cart")
    assert "All workloads" in await finish(successor, plan)


@pytest.mark.slow
async def test_a_restart_during_the_wait_does_not_excuse_a_failing_probe():
    operator = small(workers=1)
    model, app = operator.model, shop(operator, "w1")

    def break_and_restart():
        fail(model, app.pods[0], crashes=False)
        harm.start_slowly(model, {"cart": 10**6})
        model.later(200, lambda: app.release("-restarted", recreate=True))

    when_step_ends(operator, "cp1", "unmark-node", break_and_restart)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.slow
async def test_a_daemon_set_has_to_work_on_the_new_nodes_of_a_machine_deployment():
    model = machine_deployments.cluster(machine_deployments.pool(), control_planes=1, workers=1)
    operator, old, run = Operator(model), set(model.nodes), model.workloads.run_pod

    def crash_on_new_nodes(pod):
        run(pod)
        if pod["metadata"]["labels"].get("k8s-app") == "log-agent" and pod["spec"]["nodeName"] not in old:
            objects.set_crash_looping(pod)

    model.workloads.run_pod = crash_on_new_nodes
    assert "monitoring/log-agent" in (await stop(operator, await operator.plan(machine_deployments.TO))).fix


@pytest.mark.slow
async def test_what_the_control_plane_breaks_a_little_later_is_not_unrelated():
    operator = small()
    shop(operator, "w3")
    when_step_begins(operator, "w1", "drain-node", lambda: crash(operator.model, "cart"))
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
async def test_what_was_unhealthy_at_first_is_guarded_once_it_has_recovered():
    operator = small()
    shop(operator, "w3")
    crash(operator.model, "cart")

    def recover():
        repair(operator.model, "cart")
        when_step_begins(operator, "w1", "drain-node", lambda: crash(operator.model, "cart"))

    when_step_ends(operator, "cp1", "mark-node", recover)
    assert "shop/cart" in (await stop(operator, await operator.plan(options=options()))).fix


@pytest.mark.slow
async def test_an_ignored_taint_is_named_also_after_a_takeover():
    operator = small(workers=2)
    damage = {"w1": harm.taint(operator.model, ()), "w2": lambda name: crash(operator.model, "log-agent", name)}
    harm.after_new_kubelet(operator, lambda name: damage[name](name))
    operator.ignored = frozenset({"node.kubernetes.io/disk-pressure"})
    plan = await operator.plan(options=options())
    await stop(operator, plan)
    repair(operator.model, "log-agent")
    assert lines_with(await finish(operator.successor(), plan, await operator.run_id()), "ignored:", "disk-pressure")


@pytest.mark.slow
async def test_the_summary_and_every_report_have_the_comparison_and_the_excuses():
    operator = small(workers=2)
    model = operator.model
    shop(operator, "w1")
    crash(model, "cart")
    add_pod(model, "debug", "w1")
    job = add_job(model, "import", "w2")
    model.denied.add("list apiservices")
    model.nodes["w2"].pod_network_faults = {"dns": "no answer"}
    plan = await operator.plan(options=options())
    job["spec"]["backoffLimit"], start = 1, model.workloads.start
    failed = {"conditions": [{"type": "Failed", "status": "True"}]}
    model.workloads.start = lambda of, *rest, **how: (
        job["status"].update(failed) if of is job else start(of, *rest, **how)
    )
    names = ("shop/cart", "shop/debug", "shop/import", "APIService")
    golden.check(await finish(operator, plan), *names)

    (stored,) = model.folder.runs[plan.cluster.uid]
    report = run_report_of(stored.run, [*map(json.loads, stored.entries)])
    kinds = {one["kind"] for one in json.loads(json_of(report))["excuses"]}
    assert kinds == {"unstable before", "evicted", "not readable", "test skipped"}
    for text in (markdown_of(report), html_of(report)):
        assert [name for name in (*names, "Worse than before") if name not in text] == []
