"""Applying a repair to a simulated cluster."""

import json
from dataclasses import replace
from typing import get_args

import pytest

from kubectl_upgrade.cli.views.run_report import Form, format_report
from kubectl_upgrade.engine.remote.ended_elsewhere import close_ended_repair
from kubectl_upgrade.model.errors import (
    LockedError,
    NodeUnreachableError,
    PlanError,
    PreflightError,
    StepError,
    StoppedError,
)
from kubectl_upgrade.operations.status import status_from_fences
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.world import Fence
from tests.repair.matrix import SCENARIOS, cases, failures
from tests.repair.model import BACKUP, Cluster
from tests.repair.world import WAIVERS, Site
from tests.support import golden


async def planned(scenario):
    build, choices = SCENARIOS[scenario]
    site = Site(build())
    return site, await site.plan(**choices)


async def paused(scenario, stage):
    site, plan = await planned(scenario)
    with pytest.raises(StoppedError):
        await site.apply(plan, pause_after=stage)
    return site, plan


def assert_left_alone(site):
    assert "stop-control-plane" not in dict(site.started)
    assert not site.holder


@pytest.mark.slow
@pytest.mark.parametrize("every", [71, pytest.param(11, marks=pytest.mark.slow)])
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_an_interrupted_repair_finishes(scenario, every):
    assert list(failures(cases(scenario)[every // 2 :: every])) == []


@pytest.mark.parametrize("when", ["before", "action try-restore cp2"])
async def test_a_cluster_that_has_recovered_is_left_alone(when):
    site, plan = await planned("quorum")
    site.on_point = lambda point: point == when and site.cluster.change("cp1 cp3", damage="")
    site.on_point("before")
    with golden.raises(PlanError):
        await site.apply(plan)
    assert_left_alone(site)


async def test_a_control_plane_that_is_back_is_not_removed():
    site, plan = await planned("two-gone")
    site.cluster.change("cp1", up=True, stopped=True)
    with golden.raises(PreflightError, "cp1"):
        await site.apply(plan)
    assert_left_alone(site)


async def test_a_finished_restore_is_not_repeated_by_the_same_plan():
    site, plan = await planned("backup")
    await site.apply(plan)
    with golden.raises(PlanError, "etcd.members"):
        await site.apply(plan)


async def test_revisions_grow_even_if_all_data_is_lost_between_restores():
    site, revisions = Site(Cluster()), []
    for _ in range(3):
        site.cluster.change("cp1 cp2 cp3", damage="header")
        await site.apply(await site.plan(restore=BACKUP))
        revisions.append(site.cluster.served_revision)
    assert (site.cluster.violations, revisions) == ([], sorted(set(revisions)))


@pytest.mark.parametrize("fault", ["secrets", "all copies"])
async def test_nothing_stops_if_the_data_is_unusable(fault):
    site, plan = await planned("quorum")
    site.cluster.undecryptable = True
    site.cluster.change("cp2", damage="" if fault == "secrets" else "pages")
    with golden.raises(StepError):
        await site.apply(plan)
    assert_left_alone(site)


async def test_the_newest_intact_copy_is_restored():
    site = Site(Cluster(5).change("cp1 cp2 cp5", damage="pages").change("cp3", revision=49_999, objects={"first"}))
    await site.apply(await site.plan())
    assert ("restore-etcd", "cp4") in site.started


async def test_a_damaged_member_is_not_the_source_if_an_intact_one_is_as_new():
    site = Site(Cluster().change("cp1 cp3", damage="log"))
    await site.apply(await site.plan())
    assert ("restore-etcd", "cp2") in site.started


async def test_writes_since_the_copy_are_not_discarded():
    site, plan = await planned("quorum")
    later = {"damage": "", "revision": 50_009, "stopped": True}
    site.on_point = lambda point: point == "action stop-control-plane cp1" and site.cluster.change("cp1", **later)
    with golden.raises(PlanError, "cp1"):
        await site.apply(plan)
    await site.apply(await site.plan())
    assert [node for action, node in site.started if action == "restore-etcd"] == ["cp1"]


async def test_a_chosen_restore_continues_when_new_certificates_bring_quorum_back():
    site = Site(Cluster().change("cp1 cp2 cp3", expired=True))
    await site.apply(await site.plan(restore=BACKUP))
    assert site.cluster.nodes["cp2"].data.objects == {"first"}


async def test_an_edited_plan_cannot_remove_a_healthy_member():
    site, plan = await planned("member")
    with golden.raises(PlanError, "removeMembers"):
        await site.apply(replace(plan, etcd=replace(plan.etcd, remove_members=("a0",))))
    assert site.started == []


async def test_an_expired_waiver_and_another_kubeconfig_are_refused():
    site, plan = await planned("gone")
    with golden.raises(PlanError, "2020-01-01"):
        await site.apply(replace(plan, waivers=(replace(WAIVERS[0], until="2020-01-01"),)))
    site.leads = replace(site.leads, ca_hashes=frozenset())
    with golden.raises(PlanError, "CA"):
        await site.apply(plan)


async def test_an_unfinished_upgrade_gets_its_fences_back():
    upgrade = Fence("1" * 32, 2, "2" * 16)
    site = Site(SCENARIOS["quorum"][0]().change("cp1 cp2 cp3", fence=upgrade))
    node = site.cluster.nodes["cp1"]
    hanging = node.start(upgrade, "upgrade-cp-11111111-0123456789ab-1", "replace-control-plane", (), 0)
    await site.apply(await site.plan())
    assert (node.fence, list(node.units.values()), hanging.state) == (upgrade, [hanging], "interrupted")
    assert [entry.check for entry in (await site.plan()).diagnosis] == ["unfinished-run"]


async def test_the_record_of_a_repair_is_closed_once_a_colleague_has_finished_it():
    site, plan = await paused("quorum", "stop")
    own, run, machines = site.folder, site.holder, [node.machine for node in plan.nodes.values()]
    assert not await close_ended_repair(site.world(), plan.cluster.uid, machines)
    site.folder = Folder(0, "colleague")
    await site.apply(plan, take_over=run)
    site.folder = own
    assert (await close_ended_repair(site.world(), plan.cluster.uid, machines))[:8] == run
    assert not await site.world().state.unfinished()


async def test_a_colleague_has_to_take_over_or_abort():
    site, plan = await paused("quorum", "stop")
    site.folder = Folder(0, "colleague")
    other = await site.plan()
    with pytest.raises(LockedError):
        await site.apply(other)
    with golden.raises(PlanError, site.holder):
        await site.apply(other, take_over=site.holder)
    status = await status_from_fences(site.world(), [node.machine for node in plan.control_planes])
    assert (status.run[:8], status.ours, status.nodes[0].state) == (site.holder, False, "exited 0")
    await site.abort(other, site.holder)
    assert (site.holder, site.cluster.nodes["cp2"].held) == ("", True)
    await site.apply(other)
    assert (await site.plan()).diagnosis == ()


async def test_a_node_that_is_lost_during_a_repair_needs_only_a_new_plan():
    site, plan = await paused("quorum", "restore")
    site.cluster.change("cp3", up=False)
    with golden.raises(NodeUnreachableError, "cp3", "--repair"):
        await site.apply(plan)
    await site.apply(await site.plan(excluded={"cp3"}, waivers=WAIVERS))
    assert ((await site.plan()).diagnosis, site.cluster.listed) == ((), {"cp1", "cp2", "w1"})


async def test_a_dead_worker_does_not_hold_up_the_others():
    site, plan = await planned("certificates")
    site.cluster.change("w1", up=False)
    with pytest.raises(NodeUnreachableError):
        await site.apply(plan)
    assert [node.name for node in site.cluster.nodes.values() if node.expired] == ["w1"]
    site.cluster.change("w1", up=True, expired=False)
    await site.apply(plan)
    assert ("renew-kubelet-certificate", "w1") not in site.started
    assert "key-of" not in str((site.folder.runs, site.events))


async def test_the_report_of_a_resumed_repair():
    site, plan = await paused("quorum", "restore")
    await site.apply(plan)
    (run,) = site.folder.runs[plan.cluster.uid]
    reports = {form: format_report(run.run, [*map(json.loads, run.entries)], form) for form in get_args(Form)}
    data = json.loads(reports["json"])
    assert (data["state"], data["nodes"]) == ("done", {"done": 3, "planned": 3})
    assert "repair/rejoin" in reports["markdown"]
    assert "cp3" in reports["html"]
