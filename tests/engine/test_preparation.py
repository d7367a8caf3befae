"""`prepare` does everything that changes nothing, days before the upgrade."""

from kubectl_upgrade.operations.standalone_actions import FENCE
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.targets import machine
from tests.support.operator import Operator, changed_nodes
from tests.support.preparation import prepared


async def test_every_node_is_prepared_and_only_packages_are_left():
    operator = Operator(sample(3, 2))
    found = await prepared(operator, await operator.plan())
    assert sorted(found) == ["cp1", "cp2", "cp3", "w1", "w2"]
    assert all(node.error is None and node.tried for node in found.values())
    for node in operator.model.nodes.values():
        assert (node.fence, node.units, node.bundle) == (None, {}, False)
        assert node.fetched
    assert not changed_nodes(operator.model)


async def test_the_upgrade_downloads_nothing_again():
    operator = Operator(sample(1, 1))
    plan = await operator.plan()
    await prepared(operator, plan)
    operator.model.withdrawn.add("all")
    await operator.apply(plan)
    assert operator.model.nodes["w1"].packages["kubelet"] == plan.cluster.to


async def test_other_nodes_are_prepared_when_one_fails():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    operator.model.nodes["w1"].lacks.add(plan.cluster.to.bare)
    found = await prepared(operator, plan)
    assert {name for name, node in found.items() if node.error is not None} == {"w1"}


async def test_an_upgrade_takes_over_the_fences_of_a_killed_preparation():
    operator = Operator(sample(1, 1))
    plan = await operator.plan()
    world = simulated_world(operator.model)
    await prepared(operator, plan)
    for target in plan.control_planes:
        await world.nodes.install(machine(target))
        await world.nodes.raise_fence(machine(target), FENCE)
    await operator.apply(plan)
    assert operator.model.nodes["cp1"].fence is None
