"""How a simulated node recovers when the replacement of its control plane is disturbed."""

import asyncio

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_begins
from tests.support.output import lines_with

ACTION = "replace-control-plane"
DOWN_SECONDS = 900


def _last_attempt(operator: Operator, node: str) -> str:
    return [record.output for record in operator.model.trace if (record.node, record.action) == (node, ACTION)][-1]


@pytest.mark.slow
@pytest.mark.parametrize(("phase", "kept"), [("exchange", False), ("restart", True)])
async def test_a_killed_attempt_is_kept_if_its_new_components_are_ready(phase: str, *, kept: bool) -> None:
    operator = Operator(sample(3, 0))
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="kubeadm-killed", node="cp2", action=ACTION, phase=phase, moment="after"))
    with pytest.raises(StepError, match="exited 137"):
        await operator.apply(plan)
    await operator.apply(plan)
    golden.check(_last_attempt(operator, "cp2"))
    assert bool(lines_with(_last_attempt(operator, "cp2"), "all files", "up to date")) == kept
    assert_upgraded(operator.model)
    assert operator.model.nodes["cp2"].certificates_made > 0


async def test_new_components_stay_when_the_other_members_fail_during_the_restart() -> None:
    operator = Operator(sample(3, 0))
    model, node = operator.model, operator.model.nodes["cp1"]
    plan = await operator.plan()

    async def fail_the_others() -> None:
        while node.running("etcd"):  # noqa: ASYNC110 - simulated time
            await asyncio.sleep(0.5)
        for other in model.control_planes[1:]:
            other.boot_seconds = DOWN_SECONDS
            reboot(model, other)

    when_step_begins(operator, "cp1", ACTION, lambda: model.spawn(fail_the_others()))
    with golden.raises(StepError, "cp2", "cp3"):
        await operator.apply(plan)
    assert node.static_pods["kube-apiserver"].image.endswith(":v1.35.4")
    assert node.unfinished is not None
    await asyncio.sleep(DOWN_SECONDS + 60)
    await operator.apply(plan)
    golden.check(_last_attempt(operator, "cp1"))
    assert_upgraded(model)
    assert await leftovers(model) == []
