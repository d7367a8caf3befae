"""A run does not start to drain nodes if the evicted pods would have no network."""

from dataclasses import replace

import pytest

from kubectl_upgrade.cli.flags.planning import waivers_of
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import PreflightError, StoppedError
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.network import TIMEOUT, add_calico, isolate_new_pods, make_unready, repair_calico, set_taints
from tests.support.operator import Operator, assert_upgraded, changed_nodes, when_noted, when_step_ends
from tests.support.rollback import rollback_plan


def cluster(workers=2):
    operator = Operator(sample(1, workers, pods_per_worker=1))
    add_calico(operator.model)
    return operator


def break_calico(operator, *nodes):
    make_unready(operator.model, *nodes)
    isolate_new_pods(operator.model, *nodes)
    return operator


def warnings(operator):
    return [event.line for event in operator.events if isinstance(event, Note) and event.line.startswith("warning")]


async def refusal(operator, plan=None):
    with pytest.raises(PreflightError, match="pod network") as stopped:
        await operator.apply(plan or await operator.plan())
    assert changed_nodes(operator.model) == set()
    return stopped.value


async def warnings_before_any_change(operator, plan=None):
    operator.limits = replace(operator.limits, pause_after="backup")
    with pytest.raises(StoppedError, match="backup"):
        await operator.apply(plan or await operator.plan())
    return warnings(operator)


async def test_apply_stops_until_the_network_is_repaired():
    operator = break_calico(cluster())
    plan = await operator.plan()
    error = await refusal(operator, plan)
    golden.check([error.message, error.fix], "calico-agent", TIMEOUT)
    await refusal(operator, plan)
    repair_calico(operator.model)
    assert await warnings_before_any_change(operator, plan) == []
    assert operator.model.nodes["w2"].pod_baseline == {}


async def test_kube_proxy_counts_too():
    operator = cluster()
    make_unready(operator.model, app="kube-proxy")
    isolate_new_pods(operator.model)
    assert "kube-proxy" in (await refusal(operator)).message


async def test_with_ready_network_pods_the_failure_is_excused_at_once():
    operator = cluster()
    isolate_new_pods(operator.model)
    golden.check(await warnings_before_any_change(operator), "NetworkPolicy", TIMEOUT)


async def test_unready_pods_stop_nothing_while_the_network_works():
    operator = cluster()
    make_unready(operator.model)
    plan = await operator.plan()
    operator.limits = replace(operator.limits, pause_after="prepare")
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    assert await warnings_before_any_change(operator, plan) == []


async def test_one_bad_worker_among_many_only_warns():
    golden.check(await warnings_before_any_change(break_calico(cluster(3), "w2")), "w2", "calico-agent")


async def test_the_only_good_worker_is_not_drained_into_a_bad_one():
    assert "the pods of w1" in (await refusal(break_calico(cluster(), "w2"))).message


async def test_the_only_worker_is_not_drained_into_a_bad_control_plane_node():
    operator = break_calico(cluster(1), "cp1")
    set_taints(operator, "cp1")
    assert "the pods of w1" in (await refusal(operator)).message


async def test_without_workers_the_network_pods_decide():
    assert "cp1" in (await refusal(break_calico(cluster(0)))).message


async def test_a_restart_of_the_network_pods_is_awaited():
    operator = break_calico(cluster())
    when_noted(operator, "for network pods", lambda: operator.model.later(30, lambda: repair_calico(operator.model)))
    assert await warnings_before_any_change(operator) == []


async def test_a_waiver_turns_the_stop_into_a_warning():
    operator = break_calico(cluster())
    waivers = waivers_of(["take-pod-baseline=known@until=2099-01-01"], "", force=False)
    plan = await operator.plan(options=Options(availability_probe=False, waivers=waivers))
    assert ["waived" in line for line in await warnings_before_any_change(operator, plan)] == [True]


async def test_prepare_names_the_network_pods():
    operator = break_calico(cluster())
    plan = await operator.plan()
    preparation = Preparation(world=operator.world(), plan=plan, watch=operator.events.append, stop=Stop())
    await preparation.prepare()
    assert preparation.disconnected == ["w1", "w2"]
    assert ["calico-agent" in line for line in warnings(operator)] == [True]


@pytest.mark.slow
async def test_a_drained_node_is_finished():
    operator = cluster()
    isolate_new_pods(operator.model)
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="replace-kubelet", node="w2"))
    make_unready(operator.model)
    when_step_ends(operator, "w2", "uncordon-node", lambda: repair_calico(operator.model))
    await operator.apply(plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_rollback_only_warns():
    operator = cluster()
    await operator.apply(await operator.plan())
    break_calico(operator)
    await operator.apply(await rollback_plan(operator))
    assert any("rollback" in line and "calico-agent" in line for line in warnings(operator))
