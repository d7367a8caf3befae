"""A node's facts are read one after the other. An action that ends meanwhile does not make the plan look stale."""

import asyncio
from dataclasses import replace

from kubectl_upgrade.engine.preflight.examine import compare
from kubectl_upgrade.facts.gather import ON_CONTROL_PLANES
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.scripts.facts import observe
from kubectl_upgrade.simulation.world import simulated_world


class ActionEndsAfter:
    """Nodes, of which cp1 answers as `earlier` up to the fact `last`."""

    def __init__(self, nodes, earlier, last):
        self._nodes, self._earlier, self._last = nodes, earlier, last

    async def probe(self, machine, facts):
        found = await self._nodes.probe(machine, facts)
        early = facts[: facts.index(self._last) + 1] if machine.name == "cp1" and self._last in facts else ()
        return {**found, **{fact: self._earlier[fact] for fact in early}}


async def test_holds_that_the_action_has_lifted_are_no_drift(operator):
    model, node = operator.model, operator.model.nodes["cp1"]
    kill = Fault(kind="client-kill", node="cp1", action="replace-control-plane", phase="install")
    plan = await operator.plan_and_crash(kill)
    # as while apt installs kubelet and kubectl
    held, node.held = node.held, ["kubeadm"]
    earlier = observe(model, node, ON_CONTROL_PLANES)
    node.held = held
    await asyncio.sleep(60)
    world, run = simulated_world(model), await operator.run_id()

    for last in ON_CONTROL_PLANES:
        found = await compare(replace(world, nodes=ActionEndsAfter(world.nodes, earlier, last)), plan, run=run)
        assert found.drifts.refused == (), last
