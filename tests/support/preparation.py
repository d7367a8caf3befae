"""Run `prepare` on a simulated cluster."""

from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.simulation.world import simulated_world


async def prepared(operator, plan):
    return (await preparation_of(operator, plan)).found


async def preparation_of(operator, plan):
    preparation = Preparation(world=simulated_world(operator.model), plan=plan, watch=lambda _: None, stop=Stop())
    await preparation.prepare()
    return preparation
