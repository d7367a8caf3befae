"""wait-control-plane and wait-etcd observe a restarted control plane together."""

import asyncio
from collections import Counter
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from tests.support.health_gate import stop
from tests.support.operator import Operator, when_step_begins

STAGE = "v1.35.4/first-control-plane/cp1"


async def test_wait_etcd_does_not_repeat_what_was_observed():
    operator = Operator(sample(3, 1))
    seconds = (await operator.apply(await operator.plan())).seconds
    assert seconds[f"{STAGE}/wait-etcd"] < 0.1
    assert seconds[f"{STAGE}/wait-control-plane"] >= 1


@pytest.mark.slow
@pytest.mark.parametrize("component", ["etcd", "kube-apiserver"])
async def test_a_failure_on_another_node_is_left_to_wait_etcd(component):
    operator = Operator(sample(3, 1))
    pod = operator.model.nodes["cp3"].static_pods[component]
    when_step_begins(operator, "cp1", "wait-control-plane", lambda: setattr(pod, "running", False))
    error = await stop(operator, await operator.plan())
    assert "3 healthy etcd members" in error.message
    assert "cp3" in error.message


class EtcdChecks:
    """Nodes that record, for each check of cp1's etcd member, which step has begun last."""

    def __init__(self, nodes):
        self.nodes, self.step, self.after = nodes, "", []
        self.asked = Counter()

    def __getattr__(self, name):
        return getattr(self.nodes, name)

    def watch(self, event):
        if isinstance(event, StepBegins):
            self.step = f"{event.id.target}/{event.id.step}"

    async def probe(self, machine, facts):
        self.asked.update((self.step, machine.name, fact) for fact in facts)
        if machine.name == "cp1" and "etcd" in facts:
            self.after.append(self.step)
        return await self.nodes.probe(machine, facts)


@pytest.mark.slow
@pytest.mark.parametrize(("hooks", "checks"), [({}, 1), ({"after-uncordon": f"sha256:{'a' * 64}"}, 3)])
async def test_the_next_gate_checks_once_unless_a_hook_has_run_since_the_waits(hooks, checks):
    operator = Operator(sample(3, 1), hooks=hooks)
    plan, world = await operator.plan(options=Options(hooks=hooks)), operator.world()
    world = replace(world, nodes=EtcdChecks(world.nodes))
    await execute(world, await preflight(world, plan), ApplyOptions(who="ops", watch=world.nodes.watch, stop=Stop()))
    assert world.nodes.after.count("cp2/unmark-node") == checks


@pytest.mark.slow
async def test_etcd_is_checked_only_once_the_node_is_ready_and_its_api_server_once_in_each_poll():
    operator = Operator(sample(3, 1))
    plan, world = await operator.plan(), operator.world()
    nodes, step = EtcdChecks(world.nodes), "cp1/wait-control-plane"

    def watch(event):
        nodes.watch(event)
        if nodes.step == step and isinstance(event, StepBegins):
            pod = operator.model.nodes["cp1"].static_pods["kube-scheduler"]
            pod.running = False
            asyncio.get_running_loop().call_later(10, lambda: setattr(pod, "running", True))

    world = replace(world, nodes=nodes)
    await execute(world, await preflight(world, plan), ApplyOptions(who="ops", watch=watch, stop=Stop()))
    assert nodes.asked[step, "cp1", "apiserver"] == nodes.asked[step, "cp1", "components"] > 3
    assert [nodes.asked[step, name, "etcd"] for name in ("cp1", "cp2", "cp3")] == [3, 3, 3]
