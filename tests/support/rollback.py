"""Upgrade a simulated cluster, and plan its rollback."""

from dataclasses import replace

from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from tests.resilience.world import state_of
from tests.support.operator import Operator

OPTIONS = Options(availability_probe=False)
BY_KUBEADM = replace(OPTIONS, one_restart=False)
FROM, BETWEEN, TO = "v1.36.3", "v1.36.4", "v1.37.3"


async def rollback_plan(operator, short_run_id="", options=OPTIONS):
    found = await plan_rollback(operator.world(), options, short_run_id)
    return load_checked(write(found.plan).encode(), "rollback.yaml")


async def upgraded(control_planes=3, workers=2):
    operator = Operator(sample(control_planes, workers, version=FROM))
    before = await state_of(operator.model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    return operator, plan, before
