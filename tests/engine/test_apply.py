"""Whole upgrades in which nothing goes wrong."""

from collections import Counter
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StageBegins, StepBegins, StepEnds
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import from_plan, sample
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, leftovers
from tests.support.sample_facts import waivers


@pytest.mark.slow
async def test_upgrades_every_node_once_and_leaves_nothing_behind(operator: Operator) -> None:
    await operator.apply(await operator.plan())
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)
    runs = Counter((record.node, record.action) for record in operator.model.trace)
    assert set(runs.values()) == {1}
    assert runs["cp1", "kubeadm-apply"] == 1
    assert {node for node, action in runs if action == "kubeadm-node"} == {"cp2", "cp3"}
    assert {node for node, action in runs if action == "replace-kubelet"} == {"w1", "w2", "w3"}


@pytest.mark.slow
async def test_a_node_that_names_its_new_kubelet_is_asked_once(operator: Operator) -> None:
    await operator.apply(await operator.plan())
    waits = [event.seconds for event in operator.events if isinstance(event, StepEnds) and event.id.step == "wait-node"]
    assert waits
    assert min(waits) < 0.5


@pytest.mark.slow
@pytest.mark.parametrize("one_restart", [True, False])
def test_stages_and_targets_come_in_the_plans_order(operator: Operator, *, one_restart: bool) -> None:
    async def scenario() -> list[tuple[str, str]]:
        plan = await operator.plan(options=Options(availability_probe=False, one_restart=one_restart))
        await operator.apply(plan)
        return [(stage.stage, "") for hop in plan.hops for stage in hop.stages]

    planned = loop.run(scenario(), seed=3)
    assert [(event.stage, "") for event in operator.events if isinstance(event, StageBegins)] == planned
    order = [e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.step == "mark-node"]
    control_planes = ["cp1", "cp2", "cp3"] * (1 if one_restart else 2)
    assert order == [*control_planes, "w1", "w2", "w3"]


@pytest.mark.slow
def test_a_seed_reproduces_a_run(operator: Operator) -> None:
    def once() -> list[object]:
        operator.model, operator.events = sample(), []
        loop.run(_plan_and_apply(operator), seed=7)
        return list(operator.events)

    assert once() == once()


async def _plan_and_apply(operator: Operator, to: str = "v1.35.4", options: Options | None = None) -> None:
    await operator.apply(await operator.plan(to, options))


async def test_a_single_control_plane_waits_while_its_api_is_away(operator: Operator) -> None:
    operator.model = sample(control_planes=1, workers=1)
    await _plan_and_apply(operator)
    assert await leftovers(operator.model) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_patch_upgrade_drains_nothing_and_switches_no_repository(operator: Operator) -> None:
    await _plan_and_apply(operator, "v1.34.9")
    assert_upgraded(operator.model, "v1.34.9")
    assert {node.repository for node in operator.model.nodes.values()} == {"v1.34"}
    assert "drain-node" not in {event.id.step for event in operator.events if isinstance(event, StepBegins)}


@pytest.mark.slow
async def test_no_more_workers_at_once_than_the_plan_allows(operator: Operator) -> None:
    operator.model = sample(workers=20)
    await _plan_and_apply(operator, options=Options(max_unavailable="20%"))
    working: set[str] = set()
    most = 0
    for event in operator.events:
        if isinstance(event, StepBegins) and event.id.step == "drain-node" and event.id.stage == "workers":
            working.add(event.id.target)
        if isinstance(event, StepEnds) and event.id.step == "unmark-node":
            working.discard(event.id.target)
        most = max(most, len(working))
    assert most == 4
    assert_upgraded(operator.model)


@pytest.mark.slow
@pytest.mark.parametrize("workers", [0, 1])
async def test_a_second_plan_has_nothing_to_do(operator: Operator, workers: int) -> None:
    operator.model = sample(workers=workers)
    await _plan_and_apply(operator)
    assert (await operator.plan()).hops == ()


@pytest.mark.slow
async def test_other_nodes_are_upgraded_without_a_worker_that_is_switched_off(operator: Operator) -> None:
    off = operator.model.nodes["w2"]
    off.up = off.kubelet.active = False
    off.heartbeat_lost = float("-inf")
    plan = await operator.plan()
    assert [worker.name for pool in plan.pools for worker in pool.nodes] == ["w1", "w3"]
    await operator.apply(plan)
    assert await leftovers(operator.model) == []
    found = {node.name: str(node.kubelet.version) for node in operator.model.nodes.values()}
    assert found == dict.fromkeys(found, "v1.35.4") | {"w2": "v1.34.4"}


@pytest.mark.slow
async def test_nodes_with_plain_binaries_are_upgraded_in_their_own_way(operator: Operator) -> None:
    plain = {"cp1", "cp2", "cp3", "w1"}
    for name in plain:
        node = operator.model.nodes[name]
        node.family, node.repository, node.held = "binary", "none", []

    plan = await operator.plan()
    assert {entry.packages for entry in plan.control_planes} == {"binary"}
    assert {node.name: pool.packages for pool in plan.pools for node in pool.nodes} == {
        "w1": "binary",
        "w2": "apt",
        "w3": "apt",
    }
    rehearsed = from_plan(plan).nodes
    assert {(rehearsed[name].family, rehearsed[name].repository) for name in plain} == {("binary", "none")}
    await operator.apply(plan)
    assert_upgraded(operator.model)
    installed = {(record.node, record.action) for record in operator.model.trace if "-install-" in record.action}
    assert installed == {
        (name, f"{'binary' if name in plain else 'apt'}-install-{program}")
        for name in operator.model.nodes
        for program in ("kubeadm", "kubelet")
        if program == "kubeadm" or name.startswith("w")
    }
    replaced = {record.node: record.args for record in operator.model.trace if record.action == "replace-control-plane"}
    assert replaced == dict.fromkeys(("cp1", "cp2", "cp3"), ("v1.35.4", "none", "binary"))


@pytest.mark.slow
async def test_a_plan_is_refused_that_only_planning_could_block(operator: Operator) -> None:
    """`apply` does not ask again whether etcd's data lie where kubeadm-config says."""
    plan = await operator.plan()
    found = PreflightEntry(check="configured-paths", result="blocker", node="cp1", message="etcd's data is in /data")
    blocked = replace(plan, preflight=(found,))
    with golden.raises(PreflightError, "cp1", "configured-paths", "/data"):
        await operator.apply(blocked)
    assert not operator.model.trace
    await operator.apply(replace(blocked, waivers=waivers("configured-paths")))
