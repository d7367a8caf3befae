"""Clusters with external etcd: backups, rollbacks, and reboots of nodes that run its members as services."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import PlanError, PreflightError, StepError
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.default_plan import default_plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.sample import from_plan, sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.world import state_of
from tests.support import golden
from tests.support.backups import apply_with_backups, assert_copied
from tests.support.external_etcd import with_external_etcd
from tests.support.operator import Operator, when_step_begins
from tests.support.rollback import BY_KUBEADM, OPTIONS, rollback_plan
from tests.support.stages import with_edited_stage

FROM, TO = "v1.36.3", "v1.37.3"
REBOOT = Options(
    availability_probe=False, same_version=True, maintenance=Maintenance(reboot="always"), max_unavailable="100%"
)


async def external(*members, workers=1):
    """An operator of a cluster whose etcd is external, with members on these nodes."""
    model = from_plan(with_external_etcd(await Operator(sample(3, workers, FROM)).plan(TO)))
    for name in members:
        model.nodes[name].etcd_service = True
    return Operator(model)


def checked(plan):
    return load_checked(write(plan).encode(), "p.yaml")


async def test_no_check_misses_a_stacked_member():
    operator = await external("cp1", "cp2", "cp3")
    found = await check_upgrade(simulated_world(operator.model), RequestedVersion.parse(TO))
    assert [str(result) for result in found.check_results if result.result == "unknown"] == []


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_an_upgrade_is_rolled_back_without_touching_etcd(options):
    operator = await external()
    before = await state_of(operator.model)
    await operator.apply(checked(await operator.plan(TO, options)))
    rollback = await rollback_plan(operator, options=options)
    stages = [stage.stage for stage in rollback.hops[0].stages]
    assert "trial" in stages
    assert not [stage for stage in stages if "etcd" in stage]
    assert [stage.stage for stage in default_plan(rollback).plan.hops[0].stages if "etcd" in stage.stage] == []
    await operator.apply(rollback)
    assert await state_of(operator.model) == before


@pytest.mark.slow
async def test_there_is_no_rollback_to_a_stacked_etcd_that_was_moved_out():
    operator = await external()
    await operator.apply(await operator.plan(TO))
    (saved,) = operator.model.nodes["cp2"].saved_states.values()
    saved.manifests["etcd"] = ("registry.k8s.io/etcd:3.6.8-0", "", "")
    with golden.raises(PreflightError, "cp2"):
        await rollback_plan(operator)


@pytest.mark.slow
async def test_a_backup_without_a_snapshot_is_announced_and_copied(tmp_path):
    operator = await external()
    operator.model.external_etcd_authenticates = True
    plan = await operator.plan(TO)
    assert [entry.result for entry in plan.preflight if entry.check == "external-etcd-backup"] == ["warn"]
    events = []
    await apply_with_backups(operator, plan, tmp_path, events)
    assert "the backup does not include a snapshot of the external etcd" in str(events)
    assert_copied(operator, tmp_path)
    assert not list(tmp_path.rglob("etcd.db"))


async def test_a_node_without_binaries_or_image_is_named():
    operator = await external("cp1")
    for node in operator.model.control_planes:
        node.lacks |= {"3.6.5-0"} if node.name == "cp2" else {"3.6.5-0", "3.7.0-0"}
    (entry,) = (entry for entry in (await operator.plan(TO)).preflight if entry.check == "external-etcd-backup")
    assert (entry.result, entry.node) == ("warn", "cp3")
    assert "registry.k8s.io/etcd:3.6.5-0, registry.k8s.io/etcd:3.7.0-0" in entry.message


@pytest.mark.slow
async def test_workers_with_members_are_rebooted_one_at_a_time():
    operator = await external("w1", "w2", "w3", workers=5)
    plan = checked(await operator.plan("", REBOOT))
    pools = [([node.name for node in pool.nodes], pool.etcd_members) for pool in plan.pools]
    assert pools == [(["w4", "w5"], False), (["w1", "w2", "w3"], True)]
    down = set()
    operator.on_event = lambda _: down.add(sum(not node.up for node in operator.model.etcd_services))
    await operator.apply(plan)
    assert max(down) <= 1
    assert {node.boots for node in operator.model.nodes.values()} == {2}
    (hop,) = plan.hops
    together = with_edited_stage(hop, "workers-2", max_unavailable="2")
    with golden.raises(PlanError, "reboot-node", "workers-2"):
        checked(replace(plan, hops=(together,)))


@pytest.mark.slow
async def test_a_worker_does_not_reboot_while_another_member_is_down():
    operator = await external("cp2", "cp3", "w1")
    plan = await operator.plan("", REBOOT)
    other = operator.model.nodes["cp3"]

    def fail():
        other.boot_seconds = 900
        reboot(operator.model, other)

    when_step_begins(operator, "w1", "reboot-node", fail)
    with golden.raises(StepError):
        await operator.apply(plan)
    assert operator.model.nodes["w1"].boots == 1
    await asyncio.sleep(1000)
    await operator.apply(plan)
    assert operator.model.nodes["w1"].boots == 2
