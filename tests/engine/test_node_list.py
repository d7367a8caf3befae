"""One list of all Nodes is shared between callers, and is never older than the call."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.gates.capacity import node_of
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Fault, Point
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.workloads.shared_list import SharedList
from kubectl_upgrade.world import World
from tests.support.operator import Operator


def _list_requests(model: ModelCluster) -> int:
    """How many lists of Nodes were requested."""
    list_of_nodes = Point(call="cluster.list", path="/api/v1/nodes", moment="before")
    return (model.faults.crossed or []).count(list_of_nodes)


def _node_list(world: World) -> SharedList[tuple[NodeObject, ...]]:
    return SharedList(world.clock, lambda: read_nodes(world.cluster))


def _model() -> ModelCluster:
    model = sample(1, 3)
    model.faults.crossed = []
    return model


def _cordoned(found: tuple[NodeObject, ...]) -> list[str]:
    return [node.name for node in found if node.cordoned]


async def test_simultaneous_callers_share_one_list() -> None:
    model = _model()

    look = _node_list(simulated_world(model))
    found = await asyncio.gather(*(look.fresh() for _ in range(50)))
    assert _list_requests(model) == 1
    assert all(one is found[0] for one in found)


async def test_a_caller_during_a_request_gets_the_next_list() -> None:
    """A list that is already running may miss a change. Whoever asks after the change gets a new one."""
    model = _model()

    world = simulated_world(model)
    look = _node_list(world)
    first = asyncio.create_task(look.fresh())
    await asyncio.sleep(0.015)  # the server has answered, and the response is on its way
    await simulated_world(model).cluster.patch("/api/v1/nodes/w1", {"spec": {"unschedulable": True}})
    later = await asyncio.gather(look.fresh(), look.fresh())
    assert [_cordoned(found) for found in later] == [["w1"], ["w1"]]
    assert _cordoned(await first) == []
    assert _list_requests(model) == 2


async def test_nodes_are_listed_at_most_once_a_second() -> None:
    model = _model()

    look = _node_list(simulated_world(model))
    for _ in range(10):
        await look.fresh()
    assert _list_requests(model) == 10
    assert 9 <= asyncio.get_running_loop().time() < 10


async def test_a_failure_reaches_every_caller_and_the_next_call_lists_again() -> None:
    model = _model()
    model.faults.add(Fault(kind="api-unreachable", call="cluster.list", seconds=5))

    look = _node_list(simulated_world(model))
    failed = await asyncio.gather(*(look.fresh() for _ in range(3)), return_exceptions=True)
    assert [type(error) for error in failed] == [ApiError] * 3
    assert _list_requests(model) == 1
    await asyncio.sleep(6)
    assert len(await look.fresh()) == 4


@pytest.mark.parametrize("seconds", [0, 0.005])
async def test_other_callers_are_served_when_the_first_is_cancelled(seconds: float) -> None:
    model = _model()

    look = _node_list(simulated_world(model))
    first = asyncio.create_task(look.fresh())
    await asyncio.sleep(0)
    others = [asyncio.create_task(look.fresh()) for _ in range(2)]
    await asyncio.sleep(seconds)
    first.cancel()
    assert [len(found) for found in await asyncio.gather(*others)] == [4, 4]
    with pytest.raises(asyncio.CancelledError):
        await first


async def test_every_worker_is_found_in_the_list_unless_it_was_replaced():
    model = sample(1, 12)
    workers = [one for one in node_targets(await Operator(model).plan()) if isinstance(one, Worker)]
    nodes = await _node_list(simulated_world(model)).fresh()
    assert [node_of(worker, nodes).name for worker in workers] == [worker.name for worker in workers]
    for changed in ({"uid": "another"}, {"name": "w99", "uid": "gone"}):
        assert node_of(replace(workers[0], node=replace(workers[0].node, **changed)), nodes) is None
