"""Updates of the operating system and reboots: each node once, in one drain, whatever interrupts the run."""

from collections import Counter
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.model.errors import AccessError, PreflightError, StepError, UpgradeError
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.operations.status import status_of
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.hooks import HOOKS
from tests.support.operator import Operator, assert_upgraded, leftovers, when_step_begins
from tests.support.pools import with_pools

AT = "v1.36.3"
OPTIONS = Options(availability_probe=False, maintenance=Maintenance(updates="security"))
NIGHT = replace(OPTIONS, same_version=True)


def versions(model: ModelCluster) -> dict[str, str]:
    return {node.name: f"{node.kubelet.version} {node.packages}" for node in model.nodes.values()}


def boots(model: ModelCluster) -> dict[str, int]:
    """How often each node was rebooted."""
    return {node.name: node.boots - 1 for node in model.nodes.values()}


def drains(operator: Operator) -> Counter[str]:
    begun = (event.id for event in operator.events if isinstance(event, StepBegins))
    return Counter(step.target for step in begun if step.step == "drain-node")


async def planned(operator: Operator, options: Options = NIGHT, to: str = "") -> Plan:
    """Plan, and read the plan as `apply` does."""
    return load_checked(write(await operator.plan(to, options)).encode(), "p.yaml")


@pytest.mark.slow
async def test_kubernetes_stays_and_kubelets_may_stay_behind() -> None:
    operator = Operator(sample(3, 3, AT))
    old = operator.model.nodes["w2"]
    old.kubelet.version = old.kubelet.reported = old.packages["kubelet"] = Version.parse("v1.34.8")
    operator.model.store.touch(operator.model.node_object(old))
    before = versions(operator.model)
    plan = await planned(operator, replace(NIGHT, pool_options=PoolOptions(canary=1, soak_seconds=60)))
    assert plan.version_path == (Version.parse(AT),)
    await operator.apply(plan)
    assert versions(operator.model) == before
    assert set(boots(operator.model).values()) == {1}
    assert {node.kernel for node in operator.model.nodes.values()} == {"6.1.0-41-amd64"}
    assert await leftovers(operator.model) == []
    # nothing is left to update, so that nothing is rebooted
    await operator.apply(await planned(operator))
    assert set(boots(operator.model).values()) == {1}


@pytest.mark.slow
@pytest.mark.parametrize("to", ["v1.36.8", "v1.37.3"])
@pytest.mark.parametrize("one_restart", [True, False])
async def test_an_upgrade_takes_updates_along_in_one_drain(to: str, *, one_restart: bool) -> None:
    operator = Operator(sample(3, 2, AT))
    await operator.apply(await planned(operator, replace(OPTIONS, one_restart=one_restart), to))
    assert_upgraded(operator.model, to)
    assert set(boots(operator.model).values()) == {1}
    assert drains(operator) == dict.fromkeys(operator.model.nodes, 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [
        Fault(kind="client-kill", call="hooks.run", node="cp2", action="after-drain"),
        Fault(kind="client-kill", node="cp2", action="install-updates", phase="install"),
        Fault(kind="client-kill", node="cp2", action="reboot-node", phase="reboot"),
        Fault(kind="client-kill", node="w1", action="reboot-node", phase="reboot"),
        Fault(kind="node-reboot", node="w1", action="install-updates", phase="install"),
    ],
    ids=str,
)
async def test_whatever_interrupts_it_no_node_is_rebooted_twice(fault: Fault) -> None:
    operator = Operator(sample(3, 2, AT), hooks=HOOKS)
    plan = await planned(operator)
    if fault.kind == "client-kill":
        await operator.plan_and_crash(fault, plan)
    else:
        operator.model.faults.add(fault)
    await operator.apply(plan)
    unplanned = {"w1": 1} if fault.kind == "node-reboot" else {}
    assert boots(operator.model) == {name: 1 + unplanned.get(name, 0) for name in operator.model.nodes}
    assert await leftovers(operator.model) == []
    assert operator.model.stopped_together == []


@pytest.mark.slow
async def test_status_names_what_no_node_can_tell() -> None:
    killed = Fault(kind="client-kill", node="cp2")
    for fault, said in (
        (replace(killed, call="hooks.run", action="before-drain"), "at the hook before-drain"),
        (replace(killed, action="reboot-node", phase="reboot"), "is rebooting"),
    ):
        operator = Operator(sample(3, 2, AT), hooks=HOOKS)
        await operator.plan_and_crash(fault, await planned(operator))
        await simulated_world(operator.model).clock.sleep(2)
        found = await status_of(simulated_world(operator.model))
        assert found.step == f"{AT}/control-planes/cp2/{fault.action}"
        assert {node.name: node.doing for node in found.nodes}["cp2"].startswith(said)


@pytest.mark.slow
async def test_a_node_that_stays_away_stops_the_run_in_time() -> None:
    operator = Operator(sample(3, 3, AT))
    plan = await planned(operator, replace(NIGHT, pool_options=PoolOptions(max_failures=1), max_unavailable="2"))
    operator.model.faults.add(Fault(kind="node-stays-away", node="w1", action="reboot-node", seconds=7200))
    with golden.raises(StepError, "900 s", "w1"):
        await operator.apply(plan)
    assert boots(operator.model) == {"cp1": 1, "cp2": 1, "cp3": 1, "w1": 0, "w2": 1, "w3": 1}
    found = {node.name: node for node in (await status_of(simulated_world(operator.model))).nodes}
    assert (found["w1"].doing, found["w1"].said[:9]) == ("", "no answer")
    with golden.raises(StepError, "w1"):
        await operator.apply(plan)
    await simulated_world(operator.model).clock.sleep(7200)
    await operator.apply(plan)
    assert set(boots(operator.model).values()) == {1}
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_an_upgrade_goes_on_without_a_worker_that_is_lost() -> None:
    operator = Operator(sample(3, 3, AT))
    plan = await planned(operator, OPTIONS, "v1.37.3")
    operator.model.faults.add(Fault(kind="node-stays-away", node="w1", action="reboot-node", seconds=7200))
    for _ in range(2):
        with pytest.raises(UpgradeError) as stopped:
            await operator.apply(plan)
        golden.check(stopped.value.fix, "w1")
    leave(operator.model, operator.model.nodes["w1"])
    await operator.apply(plan)
    assert_upgraded(operator.model, "v1.37.3")
    assert await leftovers(operator.model) == []


async def test_no_further_control_plane_is_begun_when_one_stays_away() -> None:
    operator = Operator(sample(3, 1, AT))
    plan = await planned(operator)
    operator.model.faults.add(Fault(kind="node-stays-away", node="cp1", action="reboot-node", seconds=7200))
    with golden.raises(StepError, "900 s", "cp1") as stopped:
        await operator.apply(plan)
    golden.check(stopped.value.fix)
    assert set(boots(operator.model).values()) == {0}
    assert "cp2" not in drains(operator)
    with pytest.raises(AccessError, match="cp1: ssh to") as stopped:
        await operator.apply(plan)
    assert "`kubectl upgrade-cp abort --without NODE`" in stopped.value.fix
    await operator.abort("cp1")
    assert {line.partition(":")[0] for line in await leftovers(operator.model)} == {"cp1"}


@pytest.mark.slow
async def test_a_machine_whose_clock_is_wrong_after_its_boot_gets_no_pods() -> None:
    operator = Operator(sample(3, 1, AT))
    plan = await planned(operator)
    clock = operator.model.nodes["w1"].health
    when_step_begins(operator, "w1", "reboot-node", lambda: setattr(clock, "clock_ahead", -3600))
    with golden.raises(StepError, "3600 s", "w1"):
        await operator.apply(plan)
    assert "w1: cordoned" in await leftovers(operator.model)
    clock.clock_ahead = 0
    await operator.apply(plan)
    assert await leftovers(operator.model) == []


async def test_nodes_of_machines_are_left_to_their_images() -> None:
    operator = Operator(with_pools(sample(1, 1, AT)))
    checked = await check_upgrade(simulated_world(operator.model), RequestedVersion(), NIGHT)
    golden.check(checked.why[1])
    plan = plan_upgrade(checked)
    assert plan.managed == ()
    await operator.apply(plan)
    assert {node for node, count in boots(operator.model).items() if count} == {"cp1", "w1"}


@pytest.mark.slow
async def test_reboots_can_be_chosen() -> None:
    for reboot, expected in (("always", 1), ("never", 0)):
        operator = Operator(sample(1, 2, AT))
        for node in operator.model.nodes.values():
            node.updates = ("vim 1 2",)
        await operator.apply(
            await planned(operator, replace(NIGHT, maintenance=Maintenance(updates="all", reboot=reboot)))
        )
        assert set(boots(operator.model).values()) == {expected}
        assert all(not node.updates for node in operator.model.nodes.values())


@pytest.mark.slow
async def test_an_upgrade_is_finished_first() -> None:
    operator = Operator(sample(3, 1, "v1.34.4"))
    plan = await operator.plan("v1.35.4")
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="replace-control-plane"))
    with pytest.raises(StepError):
        await operator.apply(plan)
    await operator.abort()
    with golden.raises(PreflightError, "cp2", "v1.34.4") as refused:
        await planned(operator)
    assert "plan --to v1.35.4" in refused.value.fix
