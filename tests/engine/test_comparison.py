"""The result of a run says what is worse than before, whoever has caused it."""

import asyncio
import json
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.baseline.snapshot_store import decode_snapshot, encode_snapshot, shorten_snapshot
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.workloads import workload_sections
from kubectl_upgrade.simulation.controllers.restarts import join, leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.resources.api_paths import POD_SETS, PODS
from kubectl_upgrade.simulation.resources.objects import set_unschedulable
from kubectl_upgrade.workloads.snapshots.comparison import compare
from kubectl_upgrade.workloads.snapshots.snapshot import Snapshot, State
from tests.support import harm
from tests.support.apps import App, fail, timestamp
from tests.support.drains import options, small
from tests.support.health_gate import crash, finish, pods_of, stop
from tests.support.operator import when_step_ends
from tests.support.rollback import rollback_plan
from tests.support.snapshots import compare_around, end_job, names, snapshot_of
from tests.support.workloads import add_pod


def restart(pod, times):
    (container,) = pod["status"]["containerStatuses"]
    counted = {**container, "restartCount": container.get("restartCount", 0) + times}
    pod["status"] = {**pod["status"], "containerStatuses": [counted]}


async def test_a_workload_without_any_ready_pod_comes_first_also_if_it_is_new():
    model = small().model
    cart = App(model, "cart", "w1", "w2", space="shop")

    def change():
        fail(model, cart.pods[0], crashes=False)
        fail(model, App(model, "search", "w1", space="shop").pods[0])

    result = await compare_around(model, change)
    assert [(one.name, one.down) for one in result.worse] == [("shop/search", True), ("shop/cart", False)]
    assert "healthy" not in result.verdict


async def test_scale_downs_deletions_and_nodes_that_join_or_leave_are_not_worse():
    model = small().model
    cart, search = (App(model, name, "w1", "w2", space="shop") for name in ("cart", "search"))
    before = await snapshot_of(model)
    cart.scale(1)
    search.delete()
    leave(model, model.nodes["w3"])
    await asyncio.sleep(600)
    version = model.nodes["w1"].kubelet.version
    join(model, new_node(model.seed, "w9", "198.18.1.9", version, version))
    assert compare(before, await snapshot_of(model, before)).verdict.startswith("All workloads are as healthy")


@pytest.mark.parametrize(
    ("earlier", "meanwhile", "rebooted", "is_worse"),
    [(0, 2, False, False), (0, 3, False, True), (40, 2, False, False), (0, 3, True, False), (0, 4, True, True)],
)
async def test_only_repeated_restarts_during_the_run_count(earlier, meanwhile, rebooted, is_worse):
    model = small().model
    (pod,) = pods_of(model, "log-agent", "w1")
    restart(pod, earlier)

    def change():
        restart(pod, meanwhile)
        if rebooted:
            model.nodes["w1"].kubelet.reported_boot_id = "another"

    assert names((await compare_around(model, change)).worse) == ["DaemonSet monitoring/log-agent"] * is_worse


async def test_a_pod_that_is_pending_does_not_hide_the_restarts_of_another():
    model = small().model
    pending, running = App(model, "cart", "w1", "w2", space="shop").pods
    set_unschedulable(pending)
    assert names((await compare_around(model, lambda: restart(running, 3))).worse) == ["Deployment shop/cart"]


@pytest.mark.parametrize("spreads", [False, True])
async def test_a_crash_loop_that_continues_is_worse_only_if_it_spreads(spreads):
    model = small().model
    first, second = App(model, "cart", "w1", "w2", space="shop").pods
    fail(model, first)
    result = await compare_around(model, lambda: restart(second if spreads else first, 3))
    assert (len(result.worse), len(result.still_unhealthy)) == (spreads, not spreads)


@pytest.mark.parametrize(("back_off", "is_worse"), [(0, True), (300, False)])
async def test_a_ready_pod_was_unhealthy_before_only_if_the_kubelet_had_backed_off(back_off, is_worse):
    model = small().model
    (pod,) = App(model, "cart", "w1", space="shop").pods
    last = {"startedAt": timestamp(model, back_off + 20), "finishedAt": timestamp(model, back_off)}
    container = {"restartCount": 4, "state": {"running": {"startedAt": timestamp(model)}}}
    pod["status"] = {**pod["status"], "containerStatuses": [{**container, "lastState": {"terminated": last}}]}
    result = await compare_around(model, lambda: fail(model, pod))
    assert (len(result.worse), len(result.still_unhealthy)) == (is_worse, not is_worse)


async def test_what_every_upgrade_does_to_pods_is_not_worse():
    model = small().model

    def change():
        restart(model.store.find(PODS, "kube-controller-manager-cp1", "kube-system"), 5)
        end_job(model, "upgrade-health-check-x7k2p", "Failed")["metadata"]["namespace"] = "kube-system"
        test_pod = add_pod(model, "try-pod", "w1", restartPolicy="Never")
        test_pod["metadata"]["labels"]["app.kubernetes.io/managed-by"] = "upgrade-cp"
        test_pod["status"] = {"phase": "Failed"}
        replica_set = model.workloads.controller(pods_of(model, "web")[0])
        model.workloads.start(replica_set, "w1", at_once=True)["status"] = {"phase": "Failed", "reason": "NodeShutdown"}

    assert (await compare_around(model, change)).verdict.startswith("All workloads are as healthy")


@pytest.mark.parametrize(
    ("earlier", "later", "worse", "still"),
    [
        (["Complete"], ["Failed"], 1, 0),
        (["Failed", "Complete"], ["Failed"], 1, 0),
        (["Failed", "Complete"], ["Complete"], 0, 0),
        (["Failed"], ["Failed"], 0, 1),
        (["Complete", "Failed"], ["Failed"], 0, 1),
        (["Failed"], ["Complete", "Failed"], 1, 0),
    ],
)
async def test_the_jobs_of_a_cron_job_are_compared(earlier, later, worse, still):
    model = small().model
    for number, result in enumerate(earlier):
        end_job(model, f"backup-{number}", result, "backup")
        await asyncio.sleep(60)
    found = await compare_around(
        model, lambda: [end_job(model, f"backup-{one.lower()}", one, "backup") for one in later]
    )
    name = ["CronJob shop/backup"]
    assert (names(found.worse), names(found.still_unhealthy)) == (name * worse, name * still)


@pytest.mark.parametrize(("deleted_failures", "section"), [(0, "starting"), (1, "worse")])
async def test_a_cron_job_that_is_running_again_is_worse_only_after_several_failures(deleted_failures, section):
    model = small().model

    def run_jobs():
        for result, minutes_ago in (("Complete", 2 + deleted_failures), ("Failed", 1), ("Running", 0)):
            job = end_job(model, f"sync-{minutes_ago}", result, "sync")
            job["metadata"]["creationTimestamp"] = timestamp(model, 60 * minutes_ago)
        job["status"] = {"active": 1}

    assert names(getattr(await compare_around(model, run_jobs), section)) == ["CronJob shop/sync"]


async def test_a_failed_pod_without_a_controller_is_worse():
    model = small().model
    pod = add_pod(model, "runner", "w1", restartPolicy="Never")
    result = await compare_around(model, lambda: pod.update(status={"phase": "Failed"}))
    assert names(result.worse) == ["Pod shop/runner"]


@pytest.mark.parametrize(("spec", "worse", "unread"), [({"instances": 2}, 1, 0), ({"instances": 1}, 0, 0), ({}, 0, 1)])
async def test_an_operator_with_fewer_pods_is_asked_how_many_it_wants(spec, worse, unread):
    model = small().model
    harm.idle_operator(model, ("w1", "w2"))
    model.store.find(POD_SETS, "kafka", "shop")["spec"] = spec
    result = await compare_around(model, lambda: harm.delete(model, PODS, pods_of(model, "kafka")[0]))
    assert (len(result.worse), len(result.unread)) == (worse, unread)


@pytest.mark.parametrize("lose", [harm.hugepages, harm.dra_driver, harm.pressure])
async def test_devices_drivers_and_conditions_are_compared_on_each_node(lose):
    model = small().model
    damage = lose(model, ("w1", "w2"))
    (problem,) = (await compare_around(model, lambda: damage("w2"))).worse
    assert problem.problem.endswith(" on w2")


@pytest.mark.parametrize("resource", ["pods", "jobs", "deployments", "daemonsets", "apiservices", "csinodes"])
async def test_nothing_is_claimed_about_what_may_not_be_listed(resource):
    model = small().model
    result = await compare_around(model, lambda: model.denied.add(f"list {resource}"))
    assert (result.worse, "healthy" in result.verdict) == ((), False)
    assert any(resource in text for text in result.unread)


async def test_without_the_earlier_state_nothing_is_called_healthy_or_worse():
    model = small().model
    crash(model, "web")
    result = compare(decode_snapshot(""), await snapshot_of(model))
    assert (result.worse, result.verdict) == ((), "No workloads could be compared.")
    assert any("Deployment shop/web" in text for text in result.unread)


@pytest.mark.slow
def test_a_snapshot_with_150000_restarted_pods_is_shortened_and_says_so():
    nodes = {f"ip-10-{number * 7919 % 65_536}.eu-central-1.compute.internal": f"{number:04x}" for number in range(5000)}
    snapshot = Snapshot(
        states={("Deployment", f"a/b{number}"): State(wanted=3, ready=2) for number in range(3000)},
        boots=nodes,
        present={("CSI driver", "disk.example.org"): frozenset(nodes)},
        restarts={number * 2_654_435_761 % 2**32: 1 for number in range(150_000)},
    )
    shortened = decode_snapshot(shorten_snapshot(encode_snapshot(snapshot), 125_000))
    assert replace(shortened, restarts=snapshot.restarts, unread={}) == snapshot
    assert "restarts" in compare(shortened, snapshot).unread[0]


def test_the_summary_of_a_busy_cluster_is_a_few_lines():
    after = Snapshot(states={("Deployment", f"a/b{number}"): State(wanted=2, ready=1) for number in range(500)})
    result = compare(Snapshot(), after)
    (lines,) = workload_sections(journal_event.Health(workloads=500, comparison=result.as_stored()), 4).values()
    assert (len(lines), "496 more" in lines[-1], "498 more" in result.verdict) == (5, True, True)


@pytest.mark.slow
@pytest.mark.parametrize("killed", ["at a worker", "in the cleanup"])
async def test_a_client_that_takes_over_compares_with_the_state_before_the_run(killed):
    operator = small(workers=1)
    model, plan = operator.model, await operator.plan(options=options())
    end_job(model, "old", "Failed")
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: end_job(model, "backup-1", "Failed", "backup"))
    if killed == "at a worker":
        fault = Fault(kind="client-kill", node="w1", action="replace-kubelet")
    else:
        fault = Fault(kind="client-kill", call="nodes.release")
    await operator.plan_and_crash(fault, plan)
    successor = operator.successor()
    summary = await finish(successor, plan, await operator.run_id())
    assert "Worse than before: CronJob shop/backup (" in summary.splitlines()[-1]


@pytest.mark.slow
async def test_the_json_report_has_the_comparison():
    operator = small(workers=1)
    model, plan = operator.model, await operator.plan(options=options())
    when_step_ends(operator, "cp1", "mark-node", lambda: end_job(model, "import", "Failed"))
    await finish(operator, plan)
    (stored,) = model.folder.runs[plan.cluster.uid]
    report = json.loads(json_of(run_report_of(stored.run, [*map(json.loads, stored.entries)])))
    assert list(report["comparison"]) == [
        "compared",
        "worse",
        "leftDown",
        "stillUnhealthy",
        "unread",
        "recovered",
        "starting",
        "oneOffFailures",
    ]
    assert [(one["kind"], one["name"]) for one in report["comparison"]["worse"]] == [("Job", "shop/import")]
    assert "Job shop/import" in [one["subject"] for one in report["excuses"]]


@pytest.mark.slow
async def test_only_the_json_report_lists_what_was_scaled_down_or_deleted():
    operator = small(workers=1)
    model, plan = operator.model, await operator.plan(options=options())
    cart, search = (App(model, name, "w1", "w1", space="shop") for name in ("cart", "search"))
    when_step_ends(operator, "cp1", "mark-node", lambda: (cart.scale(1), search.delete()))
    summary = await finish(operator, plan)
    assert ("All workloads" in summary, "scaled down" in summary) == (True, False)
    (stored,) = model.folder.runs[plan.cluster.uid]
    report = json.loads(json_of(run_report_of(stored.run, [*map(json.loads, stored.entries)])))
    assert {one["subject"]: one["evidence"] for one in report["excuses"] if one["kind"] == "scaled down"} == {
        "Deployment shop/cart": "it wants fewer replicas",
        "Deployment shop/search": "it wants none, or was deleted",
    }


@pytest.mark.slow
async def test_a_rollback_names_the_damage_that_it_has_not_repaired():
    operator = small(workers=1)
    model, plan = operator.model, await operator.plan(options=options())
    App(model, "cart", "w1", space="shop")
    when_step_ends(operator, "w1", "drain-node", lambda: crash(model, "cart"))
    await stop(operator, plan)
    await operator.abort()
    last = (await finish(operator, await rollback_plan(operator))).splitlines()[-1]
    assert "still unhealthy: Deployment shop/cart" in last


_RUNS, _COMPLETED = {"state": {"running": {}}}, {"state": {"terminated": {"exitCode": 0}}}


@pytest.mark.parametrize(
    ("was_ready", "phase", "containers", "is_worse"),
    [
        (True, "Running", [_RUNS], True),
        (True, "Running", [_RUNS, {"state": {"terminated": {"exitCode": 1}}}], True),
        (True, "Running", [_RUNS, _COMPLETED], False),
        (True, "Succeeded", [_COMPLETED], False),
        (False, "Running", [_RUNS], False),
    ],
)
async def test_a_pod_that_never_restarts_and_is_no_longer_ready(was_ready, phase, containers, is_worse):
    model = small().model
    pod = add_pod(model, "vm", "w1", owner=("kubevirt.io/v1", "VirtualMachineInstance"), restartPolicy="Never")
    pod["status"] = {**pod["status"], "conditions": [{"type": "Ready", "status": str(was_ready)}]}
    status = {"phase": phase, "conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": containers}
    result = await compare_around(model, lambda: pod.update(status=status))
    assert names(result.worse) == ["VirtualMachineInstance shop/vm"] * is_worse
