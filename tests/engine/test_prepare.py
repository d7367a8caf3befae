"""Downloads come first and change nothing. A kubelet that does not stay up is rolled back."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Event, StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import PARALLEL, planned_steps
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.run_label import MarkNode
from tests.resilience.world import state_of
from tests.support import golden
from tests.support.operator import (
    Operator,
    assert_upgraded,
    changed_nodes,
    leftovers,
    when_stage_begins,
    when_step_begins,
)
from tests.support.stages import stage_named, with_edited_stage

OLD = Version.parse("v1.34.4")


def _withdraw_release(model: ModelCluster) -> None:
    model.withdrawn.add("1.35.4")


def _stop_registry(model: ModelCluster) -> None:
    model.registry_up = False


def _add_removed_flag(model: ModelCluster) -> None:
    model.nodes["w2"].kubelet.extra_flags = ["--pod-infra-container-image=pause"]


@pytest.mark.parametrize(
    "broken", [_withdraw_release, _stop_registry, _add_removed_flag], ids=["no such version", "no registry", "a flag"]
)
async def test_what_fails_in_prepare_has_changed_nothing(
    operator: Operator, broken: Callable[[ModelCluster], None]
) -> None:
    def on_event(event: Event) -> None:
        if isinstance(event, StepBegins):  # a check may find it earlier if it breaks earlier
            broken(operator.model)

    operator.on_event = on_event
    plan = await operator.plan()
    before = await state_of(operator.model)
    with pytest.raises(StepError, match="prepare"):
        await operator.apply(plan)
    assert changed_nodes(operator.model) == set()
    await operator.abort()
    after = await state_of(operator.model)
    for node in after["nodes"].values():
        node["kubelet"][3] = []
    for node in before["nodes"].values():
        node["kubelet"][3] = []
    assert after == before


@pytest.mark.slow
async def test_a_flag_that_is_known_to_be_removed_stops_before_anything_is_done(operator: Operator) -> None:
    plan = await operator.plan()
    _add_removed_flag(operator.model)
    with golden.raises(PreflightError, "--pod-", "w2", "removed-flags"):
        await operator.apply(plan)
    assert not operator.model.trace
    operator.model.nodes["w2"].kubelet.extra_flags = []
    await operator.apply(plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_the_same_run_goes_on_after_a_repair(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="w1", action="apt-fetch-packages", moment=""))
    with pytest.raises(StepError, match=r"v1\.35\.4/prepare/w1/fetch-packages"):
        await operator.apply(plan)
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    fetched = [r.node for r in operator.model.trace if r.action == "apt-fetch-packages"]
    assert sorted(fetched) == ["cp1", "cp2", "cp3", "w1", "w1", "w2", "w3"]


@pytest.mark.slow
async def test_installations_need_no_repository_after_preparation(operator: Operator) -> None:
    def on_event(event: Event) -> None:
        if isinstance(event, StepBegins) and event.id.stage != "prepare":
            operator.model.withdrawn.add("all")
            operator.model.registry_up = False

    operator.on_event = on_event
    await operator.apply(await operator.plan())
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize(("at_once", "most"), [(4, 4), (7, 7), (None, PARALLEL)])
async def test_a_limited_number_of_workers_prepares_at_a_time(
    operator: Operator, at_once: int | None, most: int
) -> None:
    """The plan names the number; `plan` sets it to a tenth of the nodes."""
    operator.model = sample(workers=40)
    operator.limits = Limits(pause_after="prepare")
    running: set[str] = set()
    seen: list[set[str]] = []

    def on_event(event: Event) -> None:
        if isinstance(event, StepBegins) and event.id.stage == "prepare" and event.id.target.startswith("w"):
            (running.add if event.id.step == "fetch-packages" else running.discard)(event.id.target)
            seen.append(set(running))

    operator.on_event = on_event
    plan = await operator.plan()
    assert stage_named(plan.hops[0], "prepare").workers_at_once == 4
    hop = with_edited_stage(plan.hops[0], "prepare", workers_at_once=at_once)
    with pytest.raises(StoppedError):
        await operator.apply(replace(plan, hops=(hop,)))
    assert max(map(len, seen)) == most


@pytest.mark.slow
async def test_health_is_checked_before_the_first_change_and_not_before_preparation(operator: Operator) -> None:
    """An etcd alarm blocks the first control plane, but no preparation."""
    plan = await operator.plan()
    alarms = operator.model.nodes["cp2"].etcd_alarms
    when_stage_begins(operator, "prepare", lambda: alarms.append("NOSPACE"))
    with golden.raises(StepError):
        await operator.apply(plan)
    prepare = stage_named(plan.hops[0], "prepare")
    mixed = with_edited_stage(plan.hops[0], "prepare", steps=(*prepare.steps, *planned_steps(MarkNode())))
    await operator.abort()
    changed = replace(plan, hops=(mixed,))
    alarms.clear()
    when_stage_begins(operator, "prepare", lambda: alarms.append("NOSPACE"))
    with golden.raises(StepError):
        await operator.apply(changed)


@pytest.mark.slow
async def test_every_blocker_stops_a_run_that_has_only_prepared(operator: Operator) -> None:
    plan = await operator.plan()
    _stop_registry(operator.model)
    with pytest.raises(StepError):
        await operator.apply(plan)
    operator.model.registry_up = True
    worker = operator.model.nodes["w3"]
    worker.kubelet.active, worker.heartbeat_lost = False, float("-inf")
    with pytest.raises(PreflightError, match="w3"):
        await operator.apply(plan)
    worker.kubelet.active, worker.heartbeat_lost = True, None
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize("end", ["apply", "abort"])
async def test_a_successor_cleans_workers_that_were_only_prepared(operator: Operator, end: str) -> None:
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="kubeadm-apply", phase="etcd", moment=""))
    successor = operator.successor()
    run = next(iter(operator.model.folder.runs.values()))[-1].run
    if end == "apply":
        await successor.apply(plan, take_over=run)
    else:
        operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="kubeadm-node", moment=""))
        with pytest.raises(StepError):
            await successor.apply(plan, take_over=run)
        await successor.abort()
    assert await leftovers(operator.model) == []
    fetched = [r.node for r in operator.model.trace if r.action == "apt-fetch-packages"]
    assert len(fetched) == len(set(fetched)), "packages were downloaded twice"


@pytest.mark.slow
async def test_a_kubelet_that_does_not_stay_up_is_rolled_back_and_tried_again(operator: Operator) -> None:
    """The new kubelet refuses w1's cgroups. Once that is repaired, the next apply installs it again and goes on."""
    plan = await operator.plan()
    node = operator.model.nodes["w1"]
    when_step_begins(operator, "w1", "replace-kubelet", lambda: setattr(node, "cgroup", "v1"))
    with golden.raises(StepError, "w1/replace-kubelet"):
        await operator.apply(plan)
    assert node.packages["kubelet"] == node.kubelet.version == OLD
    assert node.kubelet.active
    node.cgroup = "v2"
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    runs = [r.action for r in operator.model.trace if r.node == "w1"]
    assert runs[-5:-1] == ["replace-kubelet", "replace-kubelet", "apt-install-kubelet", "try-pod"]


@pytest.mark.slow
async def test_control_planes_prepare_one_after_another(operator: Operator) -> None:
    """Images are unpacked to the disks that etcd writes to. Workers prepare meanwhile."""
    running: set[str] = set()
    together: set[frozenset[str]] = set()

    def on_event(event: Event) -> None:
        if isinstance(event, StepBegins) and event.id.stage == "prepare":
            running.add(event.id.target)
            together.add(frozenset(running))
        if isinstance(event, StepEnds) and event.id.stage == "prepare" and event.id.step == "pull-images":
            running.discard(event.id.target)

    operator.on_event = on_event
    await operator.apply(await operator.plan())
    control_planes = {"cp1", "cp2", "cp3"}
    assert {names & control_planes for names in together if names & control_planes} == {
        frozenset({name}) for name in control_planes
    }
    assert any(names & control_planes and names - control_planes for names in together)
