"""wait-control-plane and wait-etcd observe a restarted control plane together."""

from __future__ import annotations

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.apply import execute, preflight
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

    def __getattr__(self, name):
        return getattr(self.nodes, name)

    def watch(self, event):
        if isinstance(event, StepBegins):
            self.step = f"{event.id.target}/{event.id.step}"

    async def probe(self, machine, facts):
        if machine.name == "cp1" and "etcd" in facts:
            self.after.append(self.step)
        return await self.nodes.probe(machine, facts)


@pytest.mark.parametrize(("hooks", "checks"), [({}, 1), ({"after-uncordon": f"sha256:{'a' * 64}"}, 3)])
async def test_the_next_gate_checks_once_unless_a_hook_has_run_since_the_waits(hooks, checks):
    operator = Operator(sample(3, 1), hooks=hooks)
    plan, world = await operator.plan(options=Options(hooks=hooks)), operator.world()
    world = replace(world, nodes=EtcdChecks(world.nodes))
    await execute(world, await preflight(world, plan), ApplyOptions(who="ops", watch=world.nodes.watch, stop=Stop()))
    assert world.nodes.after.count("cp2/unmark-node") == checks
