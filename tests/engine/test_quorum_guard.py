"""An etcd member fails after the gate has let a control plane pass: the node itself refuses to stop its own."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, leftovers, when_step_begins

OPTIONS = Options(availability_probe=False)
DOWN_SECONDS = 900
# step → the target version, and the options of a plan that has it
PLANS = {
    "reboot-node": ("", replace(OPTIONS, same_version=True, maintenance=Maintenance(reboot="always"))),
    "install-updates": ("", replace(OPTIONS, same_version=True, maintenance=Maintenance(updates="security"))),
    "replace-control-plane": ("v1.37.3", OPTIONS),
    "restart-kubelet": ("v1.37.3", replace(OPTIONS, one_restart=False)),
    "renew-certificates": ("", replace(OPTIONS, same_version=True, renew_certificates=True)),
}


def _fail_before(operator: Operator, step: str, name: str) -> None:
    node = operator.model.nodes[name]

    def fail() -> None:
        node.boot_seconds = DOWN_SECONDS
        reboot(operator.model, node)

    when_step_begins(operator, "cp1", step, fail)


@pytest.mark.repeated
@pytest.mark.parametrize("step", PLANS)
async def test_the_run_stops_with_the_api_up_and_finishes_after_the_repair(step: str) -> None:
    operator = Operator(sample(3, 1, "v1.36.8"))
    plan = await operator.plan(*PLANS[step])
    _fail_before(operator, step, "cp3")
    with golden.raises(StepError):
        await operator.apply(plan)
    assert operator.model.etcd_members_up() == ["cp1", "cp2"]
    assert operator.model.nodes["cp1"].boots == 1
    await asyncio.sleep(DOWN_SECONDS + 60)
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
