"""A run asks little of the API server, and less if that is slow. Its gates and drains still see what they need."""

from dataclasses import replace
from itertools import pairwise

import pytest

from bench.api_load import CountingApi, cluster_of_teams, load_of_workers
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.operations.status import ShownNodes
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS, REPLICA_SETS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.workloads.evictions.last_replicas import LastReplicas
from kubectl_upgrade.workloads.health import DEPLOYMENT, Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from tests.support import harm
from tests.support.health_gate import place, pods_of

APP0, APP1 = (Workload(DEPLOYMENT, f"team0/app{number}") for number in range(2))


def counting_world(model):
    world = simulated_world(model)
    return replace(world, cluster=CountingApi(model))


async def reader_of(model):
    """A reader that has seen the whole cluster, as after the baseline, and the load that it causes from then on."""
    reader = HealthReader(world=counting_world(model), short_run_id="run", control_planes=(), notify=lambda _: None)
    await reader.cluster()
    reader.world.cluster.load.lists.clear()
    return reader, reader.world.cluster.load


def pauses(load, suffix):
    return [later.began - one.ended for one, later in pairwise(one for one in load.lists if one.path.endswith(suffix))]


async def test_only_the_pods_of_the_workloads_are_listed_in_one_request():
    reader, load = await reader_of(cluster_of_teams(2, 4, namespaces=1))
    for _ in range(2):
        health = await reader.pods_of([APP0, APP1])
    assert {one: health.tally(one).ready for one in health.instances} == {APP0: 4, APP1: 4}
    assert [one.objects for one in load.lists] == [14, 8, 8]  # the ReplicaSets only once


async def test_a_selector_covers_a_later_revision():
    model = cluster_of_teams(2, 4, namespaces=1)
    reader, _ = await reader_of(model)
    await reader.pods_of([APP0])
    metadata = pods_of(model, "app0")[0]["metadata"]
    metadata["labels"]["pod-template-hash"], metadata["ownerReferences"][0]["name"] = "new", "app0-new"
    assert "new" in (await reader.pods_of([APP0])).revisions(APP0)


async def test_a_workload_that_was_recreated_with_other_labels_is_found():
    model = cluster_of_teams(2, 4, namespaces=1)
    reader, _ = await reader_of(model)
    await reader.pods_of([APP0])
    for pod in pods_of(model, "app0"):
        pod["metadata"]["labels"]["k8s-app"] = "renamed"
    assert (await reader.pods_of([APP0, APP1])).tally(APP0).ready == 4


@pytest.mark.parametrize("is_forbidden", [True, False])
async def test_without_known_labels_the_namespace_is_listed(is_forbidden):
    model = cluster_of_teams(2, 4, namespaces=1)
    if is_forbidden:
        model.denied = {"list replicasets"}
    else:
        for owner in model.store.within(REPLICA_SETS):
            owner["spec"]["selector"] = {"matchExpressions": [{"key": "k8s-app", "operator": "Exists"}]}
    reader, load = await reader_of(model)
    assert (await reader.pods_of([APP0])).tally(APP0).ready == 4
    assert load.objects()["pods"] == 56


async def test_a_drain_waits_for_a_slow_api_server_and_then_decides_on_a_new_list():
    model = cluster_of_teams(2, 2, namespaces=1)
    reader, load = await reader_of(model)
    reader.world.cluster.extra_seconds = lambda path: 2 * path.endswith("pods")
    replicas, (last, other) = LastReplicas(reader), pods_of(model, "app0")
    await replicas.begin("elsewhere", pods_of(model, "app1")[:1], resumed=False)
    replicas.observe(await (await reader_of(model))[0].cluster())
    model.later(3, lambda: objects.set_crash_looping(other))
    node, uid = last["spec"]["nodeName"], last["metadata"]["uid"]
    await replicas.begin(node, [last], resumed=False, members=[uid])
    assert min(pauses(load, "pods")) >= 6
    assert uid in await replicas.held(node, [last])


@pytest.mark.slow
async def test_nodes_share_their_lists_of_replica_sets_while_the_controller_lags():
    model = cluster_of_teams(11, 11, namespaces=10, pods_per_worker=10, lag=120)
    load = await load_of_workers(model, "50%", lambda path: 3 * path.endswith("replicasets"))
    lists = [one for one in load.lists if one.path.endswith("replicasets")]
    at_once = (
        sum(one.path == other.path and other.began <= one.began < other.ended for other in lists) for one in lists
    )
    # the second is the comparison of the whole cluster
    assert max(at_once) <= 2
    assert all(one.path != REPLICA_SETS for one in lists)


@pytest.mark.slow
async def test_a_node_does_not_list_its_workloads_while_their_pods_start():
    load = await load_of_workers(cluster_of_teams(4, 200, namespaces=1, pods_per_worker=50), "1")
    lists = [one for one in load.lists if one.path.endswith("team0/pods") and one.objects > 1]
    assert 3 * 2 <= len(lists) <= 3 * 4  # the canary is not in this stage


@pytest.mark.slow
@pytest.mark.parametrize("position", [0, -1])
async def test_a_moved_pod_that_is_ready_for_only_a_moment_stops_its_node(position):
    """It is the last to become Ready, whether or not it is the one that the node polls."""
    model = cluster_of_teams(3, 120, namespaces=1, pods_per_worker=40)
    run_pod, started = model.workloads.run_pod, []
    doomed = range(len(pods_of(model, "app0", "w1")))[position]

    def run_or_crash(pod):
        is_app = pod["metadata"]["namespace"] == "team0"
        if is_app and len(started) == doomed:
            model.later(5, lambda: run_pod(pod))
            model.later(5 + 16 + 1.8, lambda: objects.set_crash_looping(pod))
        else:
            run_pod(pod)
        started.extend([pod] * is_app)

    model.workloads.run_pod = run_or_crash
    with pytest.raises(StepError, match="cannot finish w1"):
        await load_of_workers(model, "1")


@pytest.mark.slow
async def test_a_wait_pauses_longer_when_lists_become_slow():
    model, slow = cluster_of_teams(2, 4, namespaces=1, pods_per_worker=2, lag=200), []

    def extra_seconds(path):
        if path.endswith("team0/replicasets") and model.nodes["w1"].kubelet.version.minor == 35 and not slow:
            slow.append(model.now)
        if path == PODS and slow and 3 < model.now - slow[0] < 28:
            slow.append(model.now)
            return 2
        return 0

    await load_of_workers(model, "1", extra_seconds)
    assert 3 <= len(slow[1:]) <= 6


async def test_a_repeated_status_lists_only_the_nodes_in_progress():
    world, shown = counting_world(sample(1, 6)), ShownNodes()
    assert len(await shown.read(world, has_run=True)) == 7
    await world.cluster.patch("/api/v1/nodes/w3", {"metadata": {"labels": {RUN_LABEL: "01234567"}}})
    assert [node.name for node in await shown.read(world, has_run=True)] == ["cp1", "w3"]
    assert world.cluster.load.objects()["nodes"] == 7 + 1
    await world.clock.sleep(60)
    assert len(await shown.read(world, has_run=True)) == 7
    assert len(await shown.read(world, has_run=False)) == 7


@pytest.mark.slow
async def test_the_cluster_is_not_listed_again_because_a_node_has_finished_during_the_list():
    model = sample(1, 6, pods_per_worker=0)
    harm.deploy(model, "search", "w3")
    place(model, pods_of(model, "search")[0]["metadata"]["ownerReferences"][0]["name"], lambda: "w1")
    harm.start_slowly(model, {"search": 60})
    # only a comparison of the whole cluster lists APIServices, and it is repeated if it finds a regression
    load = await load_of_workers(model, "2", lambda path: 100 * path.endswith("apiservices"))
    assert sum(one.path.endswith("apiservices") for one in load.lists) <= 3


@pytest.mark.slow
async def test_the_cluster_is_listed_once_for_each_batch_while_kube_proxy_rolls_out():
    model = sample(1, 120, pods_per_worker=0)
    load = await load_of_workers(model, "30", lambda path: 10 * path.endswith("apiservices"))
    assert sum(one.path.endswith("apiservices") for one in load.lists) <= 5
