"""Gates share their lists of pods, but never judge by one that is known to be outdated."""

from types import SimpleNamespace

from bench.api_load import cluster_of_teams
from kubectl_upgrade.engine.health.record_node import _pods_of
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.workloads.health import DEPLOYMENT, Workload
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.workloads.shared_reads import SharedReads
from tests.support.health_gate import pods_of

APP = Workload(DEPLOYMENT, "team0/app0")


def reader_of(model):
    return HealthReader(world=simulated_world(model), short_run_id="run", control_planes=(), notify=lambda _: None)


async def test_a_slow_list_does_not_replace_a_later_one():
    model = cluster_of_teams(2, 4, namespaces=1)
    reader = reader_of(model)
    reads, requested_at = SharedReads(reader), model.now
    slow = await reader.cluster()
    objects.set_crash_looping(pods_of(model, "app0")[0])
    await reads.pods([APP])
    reads.remember(slow, requested_at)
    assert (await reads.pods([APP], since=requested_at - 1)).tally(APP).ready == 3


async def test_a_recent_list_is_reused_only_if_it_agrees_with_the_pods_of_the_node():
    model = cluster_of_teams(2, 200, namespaces=1, pods_per_worker=100)
    reader = reader_of(model)
    reads = SharedReads(reader)
    run = SimpleNamespace(world=reader.world, shared_reads=reads)
    ready = (await reads.pods([APP])).tally(APP).ready
    listed_at = reads.listed_at(APP)
    await _pods_of(run, await reader.node("w1"), [APP])
    assert reads.listed_at(APP) == listed_at
    objects.set_crash_looping(pods_of(model, "app0", "w1")[0])
    state = await reader.node("w1")
    assert (await _pods_of(run, state, [APP])).tally(APP).ready == ready - 1
