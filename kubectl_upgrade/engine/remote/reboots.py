"""Handles nodes that a run reboots. They are unreachable for a while, and some never recover."""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial

from kubectl_upgrade.advice.lost_nodes import DELETE_NODE, abort_without
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError, PreflightError
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import node_targets
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.targets import NodeTarget, Worker, machine
from kubectl_upgrade.world import World


async def wait_for_rebooting(world: World, plan: Plan, steps: Mapping[str, datetime]) -> None:
    """Wait for the nodes that were rebooting when the previous client exited, up to their reboot timeout.

    Until they are back, the API of a single control plane is unavailable, and the cluster cannot be compared with the
    plan. `steps` maps the id of each unfinished step to its start time.
    """
    reboots = plan.steps_of(RebootStep)
    names = {step.NAME for step in reboots}
    since = {step_id.target: steps[str(step_id)] for step_id in StepId.among(steps) if step_id.step in names}
    limits = [step.timeout_seconds for step in reboots]

    async def wait(target: NodeTarget) -> None:
        left = max(limits) - (world.clock.now() - since[target.name]).total_seconds()
        ask = partial(world.nodes.probe, machine(target), ("boot",))
        with suppress(NodeUnreachableError):  # the next call to the node reports this
            await retry_ssh(world.clock, ask, left, expected=f"{target.name} is rebooting")

    await run_limited(wait, [target for target in node_targets(plan) if target.name in since])


async def if_lost(run: Run, target: NodeTarget) -> str:
    """Advice for a node that may never become reachable again. A Node that may still run pods must not be deleted."""
    end = abort_without(target.name)
    if not isinstance(target, Worker):
        others = "keep the other control planes up until it is back; " if len(run.plan.control_planes) > 1 else ""
        return f"{others}{end}"
    advice = f"{end}; it prints the command that plans the rest without {target.name}"
    with suppress(AccessError, PreflightError):
        node = await read_node(run.world.cluster, target.name)
        if node is not None and not node.ready:
            advice += f". Its Node is not Ready: after `kubectl delete node {node.name}`, apply skips it; {DELETE_NODE}"
    return advice
