"""A node that could pull an image before its reboot must be able to afterwards."""

import pytest

from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, leftovers, when_noted, when_step_ends

UPDATES = Options(availability_probe=False, same_version=True, maintenance=Maintenance(updates="security"))
NO_HOST = "dial tcp: lookup registry.k8s.io: no such host"


def cluster(workers=1):
    return Operator(sample(1, workers, pods_per_worker=1))


def fail_pulls(operator, error, *nodes):
    for name in nodes or operator.model.nodes:
        operator.model.nodes[name].pull_error = error


def break_with_updates(operator, node, error=NO_HOST):
    when_step_ends(operator, node, "install-updates", lambda: fail_pulls(operator, error, node))


def rebooted(operator):
    return [node.name for node in operator.model.nodes.values() if node.boots > 1]


async def skipped_in_run(operator):
    history = await operator.apply(await operator.plan("", UPDATES))
    assert rebooted(operator) == list(operator.model.nodes)
    return [why for step, reasons in history.not_tried.items() if step.endswith("/wait-machine") for why in reasons]


@pytest.mark.parametrize("nodes", [["cp1"], pytest.param(["cp1", "w1"], marks=pytest.mark.slow)], ids=["cp1", "w1"])
async def test_the_run_stops_at_the_node_until_it_pulls_again(nodes):
    operator = cluster(len(nodes))
    plan = await operator.plan("", UPDATES)
    break_with_updates(operator, nodes[-1])
    for _ in range(2):
        with pytest.raises(StepError, match=NO_HOST) as stopped:
            await operator.apply(plan)
        assert rebooted(operator) == nodes
        assert operator.model.node_object(operator.model.nodes[nodes[-1]])["spec"]["unschedulable"]
    golden.check([stopped.value.message, stopped.value.fix], nodes[-1])
    fail_pulls(operator, "")
    await operator.apply(plan)
    assert await leftovers(operator.model) == []


async def test_a_registry_that_is_down_only_warns():
    operator = cluster()
    when_step_ends(operator, "cp1", "reboot-node", lambda: fail_pulls(operator, NO_HOST))
    golden.check(await skipped_in_run(operator), NO_HOST)


@pytest.mark.slow
@pytest.mark.parametrize("error", ["429 Too Many Requests", "toomanyrequests: slow down", "503 Service Unavailable"])
async def test_a_registry_that_refuses_only_this_node_for_its_load_only_warns(error):
    operator = cluster()
    break_with_updates(operator, "cp1", error)
    assert [error in why for why in await skipped_in_run(operator)] == [True]


@pytest.mark.slow
@pytest.mark.parametrize(("error", "skipped"), [("", 0), (NO_HOST, 1)], ids=["node-recovers", "registry-fails"])
async def test_a_change_during_the_retries_stops_nothing(error, skipped):
    operator = cluster()

    def break_pulls():
        fail_pulls(operator, NO_HOST, "cp1")
        when_noted(operator, "whether other nodes", change_soon)

    def change_soon():
        operator.model.later(40, lambda: fail_pulls(operator, error))

    when_step_ends(operator, "cp1", "install-updates", break_pulls)
    assert len(await skipped_in_run(operator)) == skipped


@pytest.mark.slow
async def test_a_node_that_could_not_pull_before_need_not():
    operator = cluster()
    fail_pulls(operator, NO_HOST, "w1")
    assert await skipped_in_run(operator) == []


@pytest.mark.slow
async def test_without_a_registry_only_the_first_nodes_are_tested():
    operator = cluster(4)
    fail_pulls(operator, NO_HOST)
    assert await skipped_in_run(operator) == []
    assert sum(isinstance(event, Note) and NO_HOST in event.line for event in operator.events) == 3
