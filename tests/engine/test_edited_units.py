"""A package overwrites a manual edit of its systemd unit only if the plan lists that edit in a waiver."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.no_drain import UNTIL
from tests.support.operator import Operator, assert_upgraded, changed_nodes

DROP_IN = "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"
CONTAINERD_UNIT = "/lib/systemd/system/containerd.service"
WAIVED = Options(waivers=(Waiver(check="changed-files", reason="obsolete", until=UNTIL),))
CONTAINERD = Options(same_version=True, maintenance=Maintenance(containerd=ContainerdRelease("2.3")))


@pytest.fixture
def operator():
    return Operator(sample(1, 2))


def edit(operator, node, file=DROP_IN):
    operator.model.nodes[node].changed_files.append(file)


def blockers(plan):
    return [(entry.check, entry.node) for entry in plan.preflight if entry.result == "blocker"]


async def pause(operator, plan):
    operator.limits = Limits(pause_after="backup")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    operator.limits = Limits()


async def test_an_edit_after_the_plan_stops_the_run_before_any_change(operator):
    edit(operator, "w1")
    plan = await operator.plan(options=WAIVED)
    assert [waiver.covers for waiver in plan.waivers] == [(f"w1:{DROP_IN}",)]
    edit(operator, "w2")
    with pytest.raises(PreflightError, match=f"does not cover w2:{DROP_IN}"):
        await operator.apply(plan)
    assert not changed_nodes(operator.model)


async def test_an_edit_that_no_check_has_seen_stops_the_run_at_its_node(operator):
    edit(operator, "w1")
    plan = await operator.plan(options=WAIVED)
    await pause(operator, plan)
    edit(operator, "w2")
    worker = operator.model.nodes["w2"]
    before = dict(worker.packages)
    with golden.raises(StepError, "w2", DROP_IN):
        await operator.apply(plan)
    assert worker.packages == before
    assert not operator.model.node_object(worker)["spec"].get("unschedulable")
    worker.changed_files.clear()
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def test_a_waiver_with_covers_all_accepts_every_edit(operator):
    plan = replace(await operator.plan(), waivers=(replace(WAIVED.waivers[0], covers="all"),))
    edit(operator, "w1")
    await operator.apply(plan)
    assert_upgraded(operator.model)


async def test_files_that_are_not_overwritten_or_hold_no_settings_stop_nothing(operator):
    edit(operator, "w1", "/usr/bin/kubelet")
    edit(operator, "w1", CONTAINERD_UNIT)
    await operator.apply(await operator.plan())
    edit(operator, "w2")
    operator.model.nodes["w1"].changed_files.clear()
    assert blockers(await operator.plan("", CONTAINERD)) == []


async def test_a_rollback_is_blocked_too(operator):
    await operator.apply(await operator.plan())
    edit(operator, "w1")
    assert blockers((await plan_rollback(operator.world(), Options())).plan) == [("changed-files", "w1")]


async def test_the_unit_of_containerd_is_protected(operator):
    plan = await operator.plan("", CONTAINERD)
    edit(operator, "w1", CONTAINERD_UNIT)
    assert blockers(await operator.plan("", CONTAINERD)) == [("changed-files", "w1")]
    with golden.raises(PreflightError, "w1", CONTAINERD_UNIT):
        await operator.apply(plan)

    operator.model.nodes["w1"].changed_files.clear()
    operator.on_event = lambda _: operator.model.nodes["cp1"].fence and edit(operator, "w2", CONTAINERD_UNIT)
    with pytest.raises(StepError, match=f"w2: .*{CONTAINERD_UNIT}"):
        await operator.apply(plan)
    assert not operator.model.nodes["w2"].fetched_containerd
