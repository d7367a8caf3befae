"""The result of a run tells what is broken at its end from what has recovered, or is still starting."""

import asyncio
import json
import zlib
from base64 import b64encode

import pytest

from kubectl_upgrade.engine.baseline.snapshot_store import decode_snapshot, encode_snapshot, unpack
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.report.workloads import workload_sections
from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import sync_stateful_set
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS
from kubectl_upgrade.workloads.snapshots.comparison import compare
from tests.support import golden, harm
from tests.support.add_ons import daemon_set
from tests.support.apps import App, evict_by_kubelet, fail, set_waiting, timestamp
from tests.support.drains import options, small
from tests.support.health_gate import finish, pods_of
from tests.support.operator import when_step_ends
from tests.support.snapshots import compare_around, end_job, names, snapshot_of
from tests.support.workloads import add_job, add_pod, add_replica, add_stateful_set


def listed_under(result):
    """The keys of the JSON report that have any items."""
    return " ".join(key for key, items in result.as_stored().items() if items and key != "compared")


def restarted(model, pod, times, ran):
    """The container has just exited after `ran` seconds, and is Ready again."""
    last = {"exitCode": 1, "startedAt": timestamp(model, ran), "finishedAt": timestamp(model)}
    running = {"running": {"startedAt": timestamp(model)}}
    container = {"restartCount": times, "state": running, "lastState": {"terminated": last}}
    pod["status"] = {**pod["status"], "containerStatuses": [container]}


def end_pod(model, pod, phase):
    pod["metadata"]["creationTimestamp"], pod["status"] = timestamp(model), {"phase": phase}


@pytest.mark.parametrize(
    ("reason", "seconds", "expected"),
    [
        ("CreateContainerError", 1, "worse"),
        ("ContainerCreating", 10, ""),
        ("ContainerCreating", 100, "starting"),
        ("ContainerCreating", 400, "worse"),
    ],
)
async def test_a_job_whose_pod_does_not_start(reason, seconds, expected):
    model = small().model

    def change():
        add_job(model, "backup", "w1")
        set_waiting(*pods_of(model, "backup"), reason)

    assert listed_under(await compare_around(model, change, seconds)) == expected
    assert not (await compare_around(model, lambda: None)).worse


@pytest.mark.parametrize(
    ("spec", "expected"),
    [({}, "worse"), ({"suspend": True}, ""), ({"parallelism": 0}, ""), ({"managedBy": "example.org/queue"}, "")],
)
async def test_a_job_that_gets_no_pod(spec, expected):
    model = small().model
    assert listed_under(await compare_around(model, lambda: add_job(model, "backup", **spec), 400)) == expected


@pytest.mark.parametrize(("failures", "expected"), [(2, "starting"), (3, "worse")])
async def test_a_job_during_its_retries(failures, expected):
    model = small().model

    def change():
        add_job(model, "import", *["w1"] * failures)
        for pod in pods_of(model, "import"):
            end_pod(model, pod, "Failed")

    assert listed_under(await compare_around(model, change)) == expected


@pytest.mark.parametrize(
    ("successor", "phase", "expected"),
    [
        ("etl-load-2", "Succeeded", "recovered"),
        ("etl-load-1-retry1", "Succeeded", "recovered"),
        ("etl-load-2", "Running", "starting"),
        ("etl-notify-2", "Succeeded", "worse"),
    ],
)
async def test_only_another_attempt_makes_up_for_a_failed_step(successor, phase, expected):
    model, owner = small().model, ("argoproj.io/v1alpha1", "Workflow")

    def change():
        for name, result in (("etl-load-1", "Failed"), (successor, phase)):
            end_pod(model, add_replica(model, "etl", name, "w1", owner=owner, restartPolicy="Never"), result)

    assert listed_under(await compare_around(model, change)) == expected


@pytest.mark.parametrize(("failures", "expected"), [(2, "oneOffFailures"), (3, "worse")])
async def test_new_pods_without_a_controller_are_worse_if_they_keep_failing(failures, expected):
    model = small().model

    def run_tests():
        for number in range(failures):
            end_pod(model, add_pod(model, f"test-{number}", "w1", restartPolicy="Never"), "Failed")

    assert listed_under(await compare_around(model, lambda: model.later(5, run_tests), 10)) == expected


@pytest.mark.parametrize(
    ("times", "ran", "up", "expected"),
    [
        pytest.param(3, 10, 100, "recovered", id="a burst"),
        pytest.param(20, 10, 100, "worse", id="a long series"),
        pytest.param(3, 660, 600, "worse", id="every 11 minutes"),
        pytest.param(3, 660, 1500, "recovered", id="no longer"),
        pytest.param(3, 86_400, 100, "recovered", id="every night"),
    ],
)
async def test_restarts_are_worse_until_the_container_has_stayed_up(times, ran, up, expected):
    model = small().model
    (pod,) = pods_of(model, "log-agent", "w1")
    await asyncio.sleep(3600)
    assert listed_under(await compare_around(model, lambda: restarted(model, pod, times, ran), up)) == expected


async def test_an_init_container_that_has_succeeded_has_recovered():
    model = small().model
    (pod,) = pods_of(model, "log-agent", "w1")
    waited = {"initContainerStatuses": [{"restartCount": 3, "state": {"terminated": {"exitCode": 0}}}]}
    assert listed_under(await compare_around(model, lambda: pod.update(status=pod["status"] | waited))) == "recovered"


async def test_a_controller_that_exits_with_the_api_server_of_each_hop_has_recovered():
    model = small().model
    await asyncio.sleep(3600)

    def last_hop():
        model.show_static_pod(model.nodes["cp1"], "kube-apiserver")
        restarted(model, *pods_of(model, "log-agent", "cp1"), 3, 900)

    assert listed_under(await compare_around(model, last_hop, 300)) == "recovered"


@pytest.mark.parametrize("component", ["kube-controller-manager", "kube-apiserver"])
@pytest.mark.parametrize(("seconds", "expected"), [(700, ""), (3300, "worse")])
async def test_a_component_is_worse_if_it_exits_repeatedly_after_its_upgrade(component, seconds, expected):
    model = small().model
    pod = model.store.find(PODS, f"{component}-cp1", "kube-system")
    await asyncio.sleep(seconds)
    assert listed_under(await compare_around(model, lambda: restarted(model, pod, 5, 660), 300)) == expected


@pytest.mark.parametrize(
    ("pause", "seconds", "expected"), [(180, 600, "worse"), (180, 1200, "recovered"), (6, 30, "recovered")]
)
async def test_evictions_by_the_kubelet_are_worse_while_they_continue(pause, seconds, expected):
    model = small().model
    app = App(model, "cache", "w1", space="shop")

    def evict():
        evict_by_kubelet(model, *(pod for pod in app.pods if pod["status"]["phase"] == "Running"))

    def change():
        for number in (1, 2, 3):
            model.later(number * pause, evict)

    assert listed_under(await compare_around(model, change, seconds)) == expected


@pytest.mark.parametrize("nodes", [(), ("w1", "w2")])
@pytest.mark.parametrize(
    ("probe", "seconds", "expected"), [(0, 60, "starting"), (0, 200, "worse"), (30, 200, "starting")]
)
async def test_an_added_replica_has_its_usual_time_to_start(nodes, probe, seconds, expected):
    model = small().model
    app = App(model, "api", *nodes, space="shop")
    harm.start_slowly(model, {"api": 900}, {"api": {"startupProbe": {"failureThreshold": probe}}})
    result = await compare_around(model, lambda: app.scale(len(nodes) + 1), seconds)
    assert (listed_under(result), "healthy" in result.verdict) == (expected, False)


async def test_a_stateful_set_that_grows_starts_one_pod_at_a_time():
    model = small().model
    queue = add_stateful_set(model, "queue", "w1")

    def scale():
        queue["spec"]["replicas"] = 4
        sync_stateful_set(model, queue)

    assert listed_under(await compare_around(model, scale)) == "starting"


async def test_a_replica_that_was_lost_is_worse_although_its_successor_is_starting():
    model = small().model
    app = App(model, "api", "w1", "w2", space="shop")
    assert listed_under(await compare_around(model, lambda: model.workloads.end(app.pods[0]))) == "worse"


async def test_a_new_pod_that_has_been_ready_is_not_starting():
    model = small().model

    def change():
        (pod,) = App(model, "api", "w1", space="shop").pods
        model.later(20, lambda: fail(model, pod, crashes=False))

    assert listed_under(await compare_around(model, change, 30)) == "worse"


@pytest.mark.parametrize(("why", "expected"), [("lost label", "worse"), ("edit", ""), ("successor", "")])
async def test_a_daemon_set_that_no_longer_selects_its_nodes(why, expected):
    model = small().model
    (pod,) = daemon_set(model, "driver-old", ["w1"], {"example.org/kernel": "old"})

    def change():
        del model.node_object(model.nodes["w1"])["metadata"]["labels"]["example.org/kernel"]
        harm.delete(model, PODS, pod)
        if why == "edit":
            model.store.find(DAEMON_SETS, "driver-old", "drivers")["metadata"]["generation"] += 1
        elif why == "successor":
            daemon_set(model, "driver-new", ["w1"], {"example.org/kernel": "new"})

    assert listed_under(await compare_around(model, change)) == expected


async def test_a_pod_without_a_controller_may_be_deleted_but_not_lost():
    model = small().model
    debug = add_pod(model, "debug", "w1")
    add_pod(model, "legacy-db", "w2")
    result = await compare_around(model, lambda: (harm.delete(model, PODS, debug), leave(model, model.nodes["w2"])), 30)
    assert names(result.worse) == ["Pod shop/legacy-db"]


@pytest.mark.parametrize(("nodes", "expected"), [(["w1"], ""), (["w1", "w2", "w3"], "worse")])
async def test_a_new_taint_is_worse_on_most_nodes(nodes, expected):
    model = small().model

    def change():
        for name in nodes:
            model.node_object(model.nodes[name])["spec"]["taints"] = [{"key": "no-agent", "effect": "NoSchedule"}]

    assert listed_under(await compare_around(model, change)) == expected


@pytest.mark.parametrize(("device", "expected"), [("example.org/gpu", "worse"), ("kubernetes.io/batch-cpu", "")])
async def test_fewer_devices_are_worse(device, expected):
    model, allocatable = small().model, {device: "8"}
    model.node_object(model.nodes["w1"])["status"] = {"allocatable": allocatable}
    assert listed_under(await compare_around(model, lambda: allocatable.update({device: "1"}))) == expected


async def test_the_worst_comes_first_and_a_dead_node_stands_for_its_pods():
    model = small().model
    database = App(model, "database", "w1", space="shop")
    App(model, "search", "w3", space="shop")

    def change():
        end_job(model, "backup-1", "Failed", "backup")
        model.later(200, lambda: restarted(model, *database.pods, 4, 700))
        model.nodes["w3"].kubelet.active = False
        model.settle(model.nodes["w3"])

    result = await compare_around(model, change, 210)
    assert [one.name for one in result.worse[:4]] == ["w3", "shop/search", "shop/database", "shop/backup"]
    assert {one.not_ready_nodes for one in result.worse[4:]} == {("w3",)}
    (lines,) = workload_sections(journal_event.Health(workloads=1, comparison=result.as_stored()), 4).values()
    golden.check([*lines, result.verdict], "Node w3", "monitoring/log-agent")


async def test_the_snapshot_of_an_earlier_release_is_compared_as_far_as_it_goes():
    model = small().model
    app = App(model, "api", "w1", space="shop")
    stored = json.loads(unpack(encode_snapshot(await snapshot_of(model))))
    released = {key: stored[key] for key in ("states", "boots", "present", "faulty", "restarts", "failures", "unread")}
    before = decode_snapshot(b64encode(zlib.compress(json.dumps(released).encode())).decode())
    model.workloads.end(*app.pods)
    assert names(compare(before, await snapshot_of(model, before)).worse) == ["Deployment shop/api"]


@pytest.mark.slow
async def test_the_summary_has_one_line_for_all_that_is_not_worse():
    operator = small(workers=1)
    model, app = operator.model, App(operator.model, "api", space="shop")
    harm.start_slowly(model, {"api": 90})

    def retry_and_scale():
        end_job(model, "sync-1", "Failed", "sync")
        model.later(20, lambda: (end_job(model, "sync-2", "Complete", "sync"), app.scale(1)))

    when_step_ends(operator, "w1", "unmark-node", retry_and_scale)
    summary = await finish(operator, await operator.plan(options=options()))
    assert "Worse" not in summary
    golden.check(summary, "shop/sync", "shop/api")
