"""What `apply` reports when the steps of a repair are done."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.cli.flags.apply import ApplyFlags
from kubectl_upgrade.cli.repair.apply import perform
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.simulation.faults import ClientKilled
from tests.repair.matrix import EMPTY, SCENARIOS
from tests.repair.model import CA, Cluster
from tests.repair.world import Site
from tests.support import golden

ALL = "cp1 cp2 cp3"
FLAGS = ApplyFlags(
    confirm=False,
    pinned="",
    take_over="",
    campaign=None,
    pause_after="",
    only=frozenset(),
    ignored=frozenset(),
    backup_to=None,
    progress="plain",
    verbose=False,
)


async def summary(site, plan):
    options = ApplyOptions(who="ops", watch=site.events.append, stop=Stop())
    return await perform(site.world(), plan, site.leads, options, FLAGS)


async def planned(scenario):
    build, choices = SCENARIOS[scenario]
    site = Site(build())
    return site, await site.plan(**choices)


@pytest.mark.repeated
@pytest.mark.parametrize("scenario", SCENARIOS)
async def test_repaired_follows_a_write_through_each_api_server(scenario):
    site, plan = await planned(scenario)
    assert (await summary(site, plan))[0].startswith("Repaired")
    machines = tuple(node.machine for node in plan.control_planes)
    assert {node for action, node in site.started if action == "test-write"} == {one.name for one in machines}
    assert site.folder.nodes[CA].control_planes == machines


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("scenario", "nodes", "change", "named"),
    [
        ("backup", "cp1", {"data": replace(EMPTY, objects={"first"})}, "9 on cp1"),
        ("full", ALL, {"alarms": {(1, "a0")}}, "NOSPACE"),
        ("member", "cp2", {"damage": "pages"}, "cp2"),
        ("certificates", "w1", {"expired": True}, "w1"),
    ],
    ids=["two clusters", "alarm", "member", "certificate"],
)
async def test_a_fault_that_remains_is_a_failure(scenario, nodes, change, named):
    site, plan = await planned(scenario)
    site.on_point = lambda point: point == "release cp1" and site.cluster.change(nodes, **change)
    with golden.raises(StepError, named):
        await summary(site, plan)
    assert not site.holder


@pytest.mark.parametrize("scenario", ["member", "certificates"])
async def test_a_rejected_write_is_a_failure_even_after_a_kill(scenario):
    site, plan = await planned(scenario)
    site.cluster.rejects_writes = {"cp3"}
    site.on_point = lambda point: point == "release cp1" and site.kill_clients()
    with pytest.raises(ClientKilled):
        await summary(site, plan)
    with golden.raises(StepError, "cp3", "test-write"):
        await summary(site, plan)


@pytest.mark.parametrize("hidden", [{"isolated": True}, {"full": True, "alarms": {(1, "a0")}}], ids=["quorum", "space"])
async def test_a_fault_behind_expired_certificates_needs_another_plan(hidden):
    site = Site(Cluster().change(ALL, expired=True, **hidden))
    first, *_, last = await summary(site, await site.plan())
    assert (first.startswith("Repaired"), "--repair" in last, site.holder) == (False, True, "")


async def test_a_renewal_does_not_wait_for_a_damaged_member():
    site = Site(Cluster().change(ALL, expired=True).change("cp2", damage="pages"))
    assert "--repair" in (await summary(site, await site.plan()))[-1]
    assert ("wait-api-server", "cp2") not in site.started
    assert (await summary(site, await site.plan()))[0].startswith("Repaired")


async def test_a_component_that_is_still_starting_is_awaited():
    site, plan = await planned("member")

    def restart_etcd(point):
        if point == "release cp1":
            site.cluster.change("cp2", crash="restarting")
            asyncio.get_running_loop().call_later(20, lambda: site.cluster.change("cp2", crash=""))

    site.on_point = restart_etcd
    assert (await summary(site, plan))[0].startswith("Repaired")
