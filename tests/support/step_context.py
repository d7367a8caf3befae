"""Creates the context of a step, for tests that run a single step without the engine."""

from functools import partial

from kubectl_upgrade.engine.run_state.retry import until
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.workloads.evictions.last_replicas import LastReplicas
from kubectl_upgrade.workloads.read_health import HealthReader


def step_context(plan, target, world, notify=lambda _: None):
    return StepContext(
        configuration=plan.cluster_configuration,
        control_planes=plan.control_planes,
        machine_deployments=plan.machine_deployments,
        hop_ends=tuple(hop.to for hop in plan.hops),
        target=target,
        short_run_id="01234567",
        nodes=world.nodes,
        cluster=world.cluster,
        clock=world.clock,
        act=_no_action,
        until=partial(until, world.clock),
        replicas=LastReplicas(HealthReader(world=world, short_run_id="01234567", control_planes=(), notify=notify)),
        journal=_no_journal,
        progress=notify,
        notify=notify,
        record=lambda _: None,
    )


async def _no_journal(_):
    pass


async def _no_action():
    raise AssertionError("this step has no action")
