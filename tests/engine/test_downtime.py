"""The result says which workloads had no Ready pod, and for how long. A judge measures the same from outside."""

import asyncio
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from hashlib import sha256
from math import inf

import pytest

from bench.api_load import cluster_of_teams
from kubectl_upgrade.cli.commands import status
from kubectl_upgrade.cli.terminal.output import error_lines
from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.engine.baseline.outage_store import decode_outages, encode_outages
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import StoppedError
from kubectl_upgrade.model.run.downtime import Downtime
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planner.options import Maintenance
from kubectl_upgrade.report.formats.as_html import html_of
from kubectl_upgrade.report.formats.as_markdown import markdown_of
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden, harm
from tests.support.apps import App, restart_forever
from tests.support.drains import options
from tests.support.health_gate import pods_of, stop
from tests.support.operator import Operator, when_step_begins, when_step_ends
from tests.support.outages import (
    add_virtual_machine,
    date_conditions,
    lose_readiness,
    measuring_outages,
    report_data,
    reported_outages,
    restart_container,
    set_ready,
    stored_report,
)
from tests.support.output import lines_with
from tests.support.workloads import add_job, add_pod, add_stateful_set, pinned, succeed_after

PATCH = "v1.34.5"
ADD_ONS = ("kube-system/coredns", "kube-system/kube-proxy")
WORKFLOW, RUNNER = ("argoproj.io/v1alpha1", "Workflow"), ("actions.github.com/v1alpha1", "EphemeralRunner")
# for each period: a drain polls every second, and timestamps are rounded down to seconds
TOLERANCE = 2.25


def site(workers=2):
    """shop/db cannot leave its node and takes 20 s to start. shop/solo has one replica, and shop/cart two."""
    model, node = sample(1, workers, pods_per_worker=0), "w1" if workers else "cp1"
    if not workers:
        model.node_object(model.nodes["cp1"])["spec"]["taints"] = []
    harm.deploy(model, "solo", node)
    harm.deploy(model, "cart", node, "w2" if workers else node)
    add_stateful_set(model, "db", node, pod=pinned(node))
    date_conditions(model)
    harm.start_slowly(model, {"db": 16, "solo": 6})
    return Operator(model)


def assert_agrees(operator, measured, *names):
    """Check that exactly these workloads were down, and that the run says for how long."""
    measured = {name.replace("kube-dns", "coredns"): seconds for name, seconds in measured.items()}
    assert sorted(measured) == sorted(names)
    assert sorted(reported_outages(operator)) == sorted(names)
    for workload in report_data(operator)["downtime"]:
        expected = pytest.approx(measured[workload["name"]], abs=TOLERANCE * len(workload["periods"]))
        assert workload["seconds"] == expected, workload


async def upgrade(operator, to="v1.35.4", **changes):
    """Returns the judge's figures, and the last lines of the summary."""
    plan = await operator.plan(to, options(**changes))
    async with measuring_outages(operator.model) as measured:
        history = await operator.apply(plan)
    return measured, list(result_lines(plan, history, rehearsal=True))


async def test_a_pinned_and_a_moved_replica_are_in_the_summary_and_in_every_report():
    operator = site()
    measured, lines = await upgrade(operator)
    assert_agrees(operator, measured, "shop/db", "shop/solo")
    golden.check(lines, "shop/db", "shop/solo")
    report, data = stored_report(operator), report_data(operator)
    assert lines[-1].endswith(data["health"])
    solo = next(workload for workload in data["downtime"] if workload["name"] == "shop/solo")
    assert (solo["kind"], solo["ongoing"], len(solo["periods"])) == ("Deployment", False, 2)
    assert data["undrained"] is None
    for text in (markdown_of(report), html_of(report)):
        assert lines_with(text, "StatefulSet shop/db", "UTC")


async def test_a_single_node_whose_api_is_unavailable_during_the_outage():
    operator = site(workers=0)
    measured, _ = await upgrade(operator)
    assert_agrees(operator, measured, "shop/db", "shop/solo", "shop/cart", *ADD_ONS)


async def test_a_run_without_an_outage_names_none():
    operator = Operator(sample(1, 2))
    add_job(operator.model, "import", "w1", seconds=30)
    _, lines = await upgrade(operator)
    assert (report_data(operator)["downtime"], lines_with("\n".join(lines), "Down")) == ([], [])


async def test_a_terminating_pod_serves_nobody_although_it_stays_ready():
    operator = site()
    for app in ("db", "solo"):
        pods_of(operator.model, app)[0]["spec"]["terminationGracePeriodSeconds"] = 25
    measured, _ = await upgrade(operator)
    assert measured["shop/db"] > 25 + 20
    assert_agrees(operator, measured, "shop/db", "shop/solo")


async def test_an_evicted_single_replica_is_named_however_quickly_it_is_back():
    model = sample(1, 2, pods_per_worker=0)
    harm.deploy(model, "solo", "w1")
    date_conditions(model)
    start, run_pod = model.workloads.start, model.workloads.run_pod

    def start_quickly(*args, **fields):
        pod = start(*args, **fields)
        model.later(0.3, lambda: run_pod(pod))
        return pod

    model.workloads.start, model.workloads.run_pod = start_quickly, lambda _: None
    operator = Operator(model)
    measured, _ = await upgrade(operator)
    assert measured["shop/solo"] < 1
    assert_agrees(operator, measured, "shop/solo")


async def test_a_virtual_machine_is_in_the_review_and_in_the_result():
    operator = Operator(sample(1, 2, pods_per_worker=0))
    add_virtual_machine(operator.model, "billing", "w1")
    assert (await operator.plan(options=options())).applications.down == ("shop/billing",)
    measured, lines = await upgrade(operator)
    assert_agrees(operator, measured, "shop/billing")
    golden.check(lines, "shop/billing")


async def test_an_operators_pod_that_finishes_by_itself_and_an_evicted_runner_are_no_outages():
    operator = Operator(sample(1, 2, pods_per_worker=0))
    workflow = add_pod(operator.model, "workflow", "w2", owner=WORKFLOW, restartPolicy="Never")
    add_pod(operator.model, "runner", "w1", owner=RUNNER, restartPolicy="Never")
    assert (await operator.plan(options=options())).applications.restart == ("shop/workflow",)
    when_step_ends(operator, "w1", "drain-node", lambda: succeed_after(operator.model, workflow, 0))
    await upgrade(operator)
    assert (reported_outages(operator), report_data(operator)["comparison"]["worse"]) == ({}, [])


async def test_a_virtual_machine_that_stays_off_is_worse_than_before():
    operator = Operator(sample(1, 2, pods_per_worker=0))
    add_virtual_machine(operator.model, "billing", "w1", restart_seconds=None)
    measured, lines = await upgrade(operator)
    assert_agrees(operator, measured, "shop/billing")
    assert [problem["name"] for problem in report_data(operator)["comparison"]["worse"]] == ["shop/billing"]
    golden.check(lines, "shop/billing")


BETWEEN_APPLIES = {
    "it is still not Ready": lambda model, pod: lose_readiness(model, pod, 200),
    "its container has restarted": lambda model, pod: restart_container(model, pod, 40),
    "it was deleted": lambda model, pod: model.workloads.end(pod),
}


@pytest.mark.parametrize("is_taken_over", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("failure", BETWEEN_APPLIES)
async def test_an_outage_between_two_applies_is_dated_by_the_pod(failure, is_taken_over):
    operator = site()
    model, plan = operator.model, await operator.plan(PATCH, options())
    async with measuring_outages(model) as measured:
        with pytest.raises(StoppedError):
            await replace(operator, limits=Limits(only=frozenset({"w1"}))).apply(plan)
        await asyncio.sleep(100)
        BETWEEN_APPLIES[failure](model, pods_of(model, "solo")[0])
        await asyncio.sleep(150)
        operator = operator.successor() if is_taken_over else operator
        await operator.go_on(plan)
    assert_agrees(operator, measured, "shop/solo")


async def test_status_names_what_is_down_now_on_every_machine():
    operator = site()
    model = operator.model
    add_virtual_machine(model, "billing", "w1")
    kill = Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet")
    await operator.plan_and_crash(kill, await operator.plan(options=options()))
    await asyncio.sleep(100)
    for pod in pods_of(model, "cart"):
        set_ready(model, pod, ready=False)
    failed_at = operator.world().clock.now()
    await asyncio.sleep(100)
    for person in (operator, operator.successor()):
        report = await status_of(person.world())
        since = {down.name: datetime.fromisoformat(down.since) for down in report.down}
        assert sorted(since) == ["shop/billing", "shop/cart", "shop/db"]
        assert abs(since["shop/cart"] - failed_at) < timedelta(seconds=2)
        assert lines_with("\n".join(status.lines(report)), *since)


def test_the_lease_gets_the_worst_outages_that_fit():
    names = [f"shop/{sha256(bytes(number)).hexdigest()}" for number in range(2000)]
    outages = {("Deployment", name): [(1000.0, 1001.0 + number)] for number, name in enumerate(names)}
    outages["StatefulSet", "shop/db"] = [(2000.0, inf)]
    text = encode_outages(Downtime(outages), 4000, api_ahead=30)
    shared = decode_outages(text, api_ahead=20)
    assert len(text) < 256 * 1024 - 250_000 - 1000
    assert (shared.watched_until, shared.outages["StatefulSet", "shop/db"]) == (4010, [(2010, inf)])
    assert ("Deployment", names[-1]) in shared.outages


@pytest.mark.parametrize(("name", "since"), [("../secrets?/web", 1), ("shop/web", 1e300)])
def test_unusable_outages_in_the_lease_are_ignored(name, since):
    text = encode_outages(Downtime({("Deployment", name): [(since, inf)]}), 4000, api_ahead=0)
    assert decode_outages(text, 0).outages == decode_outages(text[:-9], 0).outages == {}


@dataclass
class WrongClock:
    inner: object
    ahead: float

    def __getattr__(self, name):
        return getattr(self.inner, name)

    def now(self):
        return self.inner.now() + timedelta(seconds=self.ahead)


@pytest.mark.slow
@pytest.mark.parametrize(("client", "worker"), [(400, 0), (-400, 0), (0, 45), (0, -45)])
async def test_wrong_clocks_do_not_change_the_figures(client, worker):
    class Skewed(Operator):
        def world(self):
            world = super().world()
            return replace(world, clock=WrongClock(world.clock, client))

    operator = Skewed(site().model)
    operator.model.nodes["w2"].health.clock_ahead = worker
    measured, _ = await upgrade(operator)
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [4, 40])
async def test_pods_that_a_restarted_kubelet_marks_as_not_ready(seconds):
    """The run looks at the node again after the shorter period, and before the end of the longer one."""
    operator = site()
    pods = [pod for app in ("db", "cart") for pod in pods_of(operator.model, app, "w1")]
    when_step_ends(
        operator, "w1", "replace-kubelet", lambda: [lose_readiness(operator.model, pod, seconds) for pod in pods]
    )
    measured, _ = await upgrade(operator, PATCH)
    assert_agrees(operator, measured, "shop/db")


@pytest.mark.slow
async def test_what_happens_between_two_looks_on_a_node_that_the_run_is_not_changing():
    operator = site()
    model = operator.model

    def disturb():
        restart_container(model, pods_of(model, "db")[0], 8)
        model.workloads.forget(pods_of(model, "solo")[0])

    when_step_ends(operator, "cp1", "mark-node", lambda: model.later(15, disturb))
    measured, _ = await upgrade(operator, PATCH)
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
async def test_what_others_do_to_their_workloads_is_no_outage():
    model = sample(1, 2, pods_per_worker=0)
    idle, deleted, released, broken, crashing = (
        App(model, name, "w2", space="shop") for name in ("idle", "deleted", "released", "broken", "crashing")
    )
    date_conditions(model)
    harm.start_slowly(model, {"released": 20, "idle": 20, "new": 20})
    set_ready(model, broken.pods[0], ready=False)
    restart_forever(model, crashing.pods[0], 5)
    await asyncio.sleep(400)
    operator = Operator(model)

    def change():
        idle.scale(0)
        deleted.delete()
        released.release("-new")
        set_ready(model, broken.pods[0], ready=True)
        App(model, "new", space="shop").scale(1)
        when_step_ends(operator, "w1", "unmark-node", lambda: idle.scale(1))

    when_step_ends(operator, "cp1", "mark-node", lambda: model.later(15, change))
    await upgrade(operator, PATCH)
    assert (idle.ready, released.is_rolling_out, reported_outages(operator)) == (1, False, {})


@pytest.mark.slow
async def test_a_daemon_set_is_down_while_its_only_node_reboots():
    operator = site(workers=0)
    model = operator.model
    (agent,) = pods_of(model, "log-agent")
    when_step_begins(operator, "cp1", "reboot-node", lambda: lose_readiness(model, agent, 50))
    measured, _ = await upgrade(operator, "", maintenance=Maintenance(reboot="always"))
    assert_agrees(operator, measured, "shop/db", "shop/solo", "shop/cart", *ADD_ONS, "monitoring/log-agent")


async def test_a_failed_run_names_what_is_still_down_and_the_next_apply_ends_that_outage():
    operator = site()
    plan = await operator.plan(options=options())
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))
    async with measuring_outages(operator.model) as measured:
        error = await stop(operator, plan)
        assert_agrees(operator, measured, "shop/db", "shop/solo")
        golden.check(next(error_lines(error)), "shop/db")
        ongoing = {workload["name"]: workload["ongoing"] for workload in report_data(operator)["downtime"]}
        assert ongoing["shop/db"]
        assert lines_with(markdown_of(stored_report(operator)), "StatefulSet shop/db")
        assert lines_with(html_of(stored_report(operator)), "StatefulSet shop/db")
        await asyncio.sleep(300)
        await operator.apply(plan)
    assert measured["shop/db"] > 300
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
async def test_an_abort_does_not_prolong_an_outage_that_it_has_not_seen():
    operator = site()
    plan = await operator.plan(options=options())
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))
    await stop(operator, plan)
    before = reported_outages(operator)
    await asyncio.sleep(3600)
    await operator.abort()
    assert reported_outages(operator) == before


@pytest.mark.slow
async def test_a_pause_reports_the_figures_so_far_and_adds_nothing_to_them():
    operator = site()
    plan = await operator.plan(options=options())
    async with measuring_outages(operator.model) as measured:
        with pytest.raises(StoppedError) as paused:
            await replace(operator, limits=Limits(only=frozenset({"w1"}))).apply(plan)
        assert lines_with(next(error_lines(paused.value)), "shop/db", "shop/solo")
        assert_agrees(operator, measured, "shop/db", "shop/solo")
        await asyncio.sleep(600)
        await operator.apply(plan)
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
@pytest.mark.parametrize(
    "point",
    [
        {"call": "cluster.create", "path": "/api/v1/namespaces/shop/pods/db-0/eviction", "moment": "after"},
        {"call": "nodes.start", "node": "w1", "action": "replace-kubelet"},
        {"call": "nodes.start", "node": "w2", "action": "replace-kubelet"},
    ],
    ids=["before the journal has the outage", "during it", "after it"],
)
async def test_the_figures_survive_a_killed_client(point):
    operator = site()
    plan = await operator.plan(options=options())
    async with measuring_outages(operator.model) as measured:
        await operator.plan_and_crash(Fault(kind="client-kill", **point), plan)
        await asyncio.sleep(200)
        await operator.apply(plan)
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
async def test_a_client_that_takes_over_from_a_killed_one_dates_the_outages_by_the_pods():
    operator = site()
    plan = await operator.plan(options=options())
    successor = operator.successor()
    async with measuring_outages(operator.model) as measured:
        await operator.plan_and_crash(
            Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet"), plan
        )
        await asyncio.sleep(200)
        history = await successor.apply(plan, await operator.run_id())
    assert_agrees(successor, measured, "shop/db", "shop/solo")
    golden.check(history.with_downtime(), "shop/db")


@pytest.mark.slow
async def test_a_workload_is_down_while_its_controller_cannot_create_the_replacement():
    operator = site()
    model, start = operator.model, operator.model.workloads.start

    def start_late(owner, *args, **fields):
        if not owner["metadata"]["name"].startswith("solo"):
            return start(owner, *args, **fields)
        return model.later(120, lambda: start(owner, *args, **fields))

    model.workloads.start = start_late
    measured, _ = await upgrade(operator)
    assert measured["shop/solo"] > 120
    assert_agrees(operator, measured, "shop/db", "shop/solo")


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [1, 2])
async def test_many_workloads_on_workers_that_are_drained_together(replicas):
    operator = Operator(cluster_of_teams(8, replicas, namespaces=3, pods_per_worker=4))
    measured, _ = await upgrade(operator, max_unavailable="3")
    single = [f"team{number % 3}/app{number}" for number in range(32) if replicas == 1]
    assert_agrees(operator, measured, *single)


@pytest.mark.parametrize("is_taken_over", [False, True])
async def test_a_waived_pod_without_a_controller_is_named_although_the_client_was_killed(is_taken_over):
    operator = Operator(sample(1, 2, pods_per_worker=0))
    add_pod(operator.model, "debug", "w1")
    plan = await operator.plan(options=options(may_lose=("shop/debug",)))
    kill = Fault(kind="client-kill", path="/api/v1/namespaces/shop/pods/debug/eviction", moment="after")
    await operator.plan_and_crash(kill, plan)
    await asyncio.sleep(60)
    operator = operator.successor() if is_taken_over else operator
    await operator.go_on(plan)
    assert [problem["name"] for problem in report_data(operator)["comparison"]["worse"]] == ["shop/debug"]
