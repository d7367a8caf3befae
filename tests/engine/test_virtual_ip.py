"""The control plane that holds the endpoint's virtual IP goes last."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded
from tests.support.rollback import rollback_plan

OPTIONS = Options(availability_probe=False)
FROM, TO = "v1.36.8", "v1.37.3"


def _give(operator: Operator, holder: str) -> None:
    for node in operator.model.control_planes:
        node.virtual_ip_manager = "kube-vip.yaml" if node.name == holder else ""


def _order(plan: Plan, *stages: str) -> list[str]:
    return [name for stage in plan.hops[0].stages if stage.stage in stages for name in stage.targets]


@pytest.mark.parametrize(
    ("to", "options"),
    [
        (TO, OPTIONS),
        ("", replace(OPTIONS, same_version=True, maintenance=Maintenance(reboot="always"))),
        ("", replace(OPTIONS, same_version=True, renew_certificates=True)),
    ],
    ids=["upgrade", "maintenance", "renewal"],
)
async def test_the_holder_goes_last(to: str, options: Options) -> None:
    operator = Operator(sample(3, 0, FROM))
    for node in operator.model.control_planes:
        node.admin_conf = True
    _give(operator, "cp1")
    plan = await operator.plan(to, options)
    assert _order(plan, "first-control-plane", "other-control-planes", "control-planes") == ["cp2", "cp3", "cp1"]


async def test_the_only_node_with_admin_conf_stays_the_first() -> None:
    operator = Operator(sample(3, 0, FROM))
    for node in operator.model.control_planes:
        node.admin_conf = node.name == "cp1"
    _give(operator, "cp1")
    assert (await operator.plan(TO)).control_planes[0].name == "cp1"


@pytest.mark.slow
async def test_an_address_that_has_moved_is_no_drift_and_a_rollback_ends_with_its_holder() -> None:
    operator = Operator(sample(3, 0, FROM))
    _give(operator, "cp3")
    plan = await operator.plan(TO)
    _give(operator, "cp2")
    await operator.apply(plan)
    assert_upgraded(operator.model, TO)
    rollback = await rollback_plan(operator)
    assert _order(rollback, "control-planes") == ["cp3", "cp1", "cp2"]
    await operator.apply(rollback)
    assert_upgraded(operator.model, FROM)


@pytest.mark.slow
async def test_a_warning_of_an_action_is_a_note() -> None:
    operator = Operator(sample(3, 0, FROM))
    text = "Attention: the virtual IP was not moved"
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="replace-control-plane", text=text))
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(TO))
    golden.check_lines(operator.events, "cp1", "virtual")
