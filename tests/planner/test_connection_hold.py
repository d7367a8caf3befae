"""Which plans hold connections, and what their runs report."""

import pytest

from kubectl_upgrade.model.errors import PlanError, StoppedError
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.summary.overview import overview
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.report.availability import availability_lines, availability_of
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.restart import OneRestart
from tests.support import golden
from tests.support.operator import Operator


def holds(plan):
    return {step.hold_connections for step in plan.steps_of(OneRestart)}


@pytest.mark.slow
@pytest.mark.parametrize("options", [Options(), Options(two_step=True)], ids=["upgrade", "two-step"])
async def test_requests_to_a_single_control_plane_are_delayed_instead_of_failing(options):
    operator = Operator(sample(1, 1))
    plan = await operator.plan(options=options)
    assert holds(plan) == holds(default_plan(plan).plan) == {True}
    if options.two_step:
        with pytest.raises(StoppedError):
            await operator.apply(plan)
    history = await operator.apply(plan)
    found = availability_of(history)
    assert {(seen.failed, seen.delayed) for seen in found.values()} == {(0, len(plan.steps_of(OneRestart)))}
    golden.check(list(availability_lines(history))[-1], "delayed")


@pytest.mark.slow
async def test_a_reviewer_can_switch_the_hold_off():
    operator = Operator(sample(1, 1))
    text = write(await operator.plan(options=Options())).replace("holdConnections: true", "holdConnections: false")
    writes = availability_of(await operator.apply(load_checked(text.encode(), "p.yaml")))["writes"]
    assert writes.failed > writes.delayed == 0


async def test_the_plan_says_why_a_node_cannot_hold():
    operator = Operator(sample(1, 1))
    operator.model.nodes["cp1"].has_firewall = False
    plan = await operator.plan()
    assert holds(plan) == holds(default_plan(plan).plan) == {False}
    golden.check_lines(write(plan), "nft")


async def test_with_ipvs_the_plan_does_not_say_that_pods_on_the_control_plane_wait():
    operator = Operator(sample(1, 1))
    proxy = operator.model.store.find(CONFIG_MAPS, "kube-proxy", "kube-system")
    proxy["data"]["config.conf"] = proxy["data"]["config.conf"].replace('mode: ""', "mode: ipvs")
    operator.model.store.touch(proxy)
    plan = load_checked(write(await operator.plan()).encode(), "p.yaml")
    assert holds(plan) == holds(default_plan(plan).plan) == {True}
    golden.check(overview(plan)["API"], "pods on cp1")
    golden.check_lines(write(plan), "IPVS mode")


@pytest.mark.slow
async def test_a_plan_that_was_made_without_the_hold_gets_none_when_the_node_can_hold():
    """The hold changes the firewall, which only the reviewed plan can allow."""
    operator = Operator(sample(1, 1))
    operator.model.nodes["cp1"].has_firewall = False
    plan = await operator.plan(options=Options())
    operator.model.nodes["cp1"].has_firewall = True
    writes = availability_of(await operator.apply(plan))["writes"]
    assert writes.failed > writes.delayed == 0


async def test_several_api_servers_never_hold():
    plan = await Operator(sample(3, 1)).plan()
    assert holds(plan) == {False}
    step = "do: replace-control-plane, with: {"
    with pytest.raises(PlanError, match="holdConnections"):
        load_checked(write(plan).replace(step, f"{step}holdConnections: true, ").encode(), "p.yaml")
