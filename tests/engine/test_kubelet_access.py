"""An API server that reached the kubelets before a node was changed has to reach them afterwards."""

import json

import pytest

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.names import RECORD_ANNOTATION
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, leave
from kubectl_upgrade.simulation.resources.api_paths import NODES
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.drains import notes, options, small, upgraded_workers
from tests.support.health_gate import finish, stop
from tests.support.operator import Operator, assert_upgraded, restarted_control_planes, when_noted, when_step_ends
from tests.support.rollback import rollback_plan

UNAUTHORIZED = "401 Unauthorized"
FORBIDDEN = "403 Forbidden (user=kube-apiserver-kubelet-client, verb=get, resource=nodes, subresource=proxy)"
UNKNOWN_CA = "503 error trying to reach service: x509: certificate signed by unknown authority"
TIMEOUT = "000 curl: (28) Operation timed out"


def block(model, control_plane="cp1", kubelets=None, answer=UNAUTHORIZED):
    model.nodes[control_plane].kubelet_errors = dict.fromkeys(kubelets or model.nodes, answer)


def repair(model):
    model.nodes["cp1"].kubelet_errors.clear()


async def plan_that_breaks(operator, **how):
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: block(operator.model, **how))
    return await operator.plan(options=options())


@pytest.mark.repeated
@pytest.mark.parametrize("answer", [UNAUTHORIZED, FORBIDDEN, UNKNOWN_CA, TIMEOUT], ids=lambda answer: answer[:3])
async def test_the_run_stops_at_the_first_broken_api_server_and_continues_after_its_repair(answer):
    operator = Operator(sample(3, 1))
    plan = await plan_that_breaks(operator, answer=answer)
    error = await stop(operator, plan)
    golden.check([error.message, error.fix], "cp1", "kubectl logs", answer[4:])
    assert restarted_control_planes(operator.model) == {"cp1"}
    repair(operator.model)
    await finish(operator, plan)
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_neither_another_apply_nor_a_takeover_forgets_what_worked():
    operator = small(1)
    plan = await plan_that_breaks(operator)
    await stop(operator, plan)
    assert "kubectl logs" in (await stop(operator, plan)).message
    assert "kubectl logs" in (await stop(operator.successor(), plan, await operator.run_id())).message
    assert not upgraded_workers(operator)


@pytest.mark.slow
async def test_a_lost_ssh_connection_is_no_repair():
    operator = small(1)
    model, plan = operator.model, await operator.plan(options=options())

    def break_both():
        block(model)
        when_noted(operator, "kubectl logs", lambda: cut_ssh(model, model.nodes["cp1"], 90))

    when_step_ends(operator, "cp1", "replace-control-plane", break_both)
    assert "kubectl logs" in (await stop(operator, plan)).message
    assert not upgraded_workers(operator)


@pytest.mark.slow
async def test_the_operator_can_ignore_it_and_the_summary_says_so():
    operator = small(1)
    plan = await plan_that_breaks(operator)
    assert "--ignore-workload apiserver-to-kubelet" in (await stop(operator, plan)).fix
    operator.ignored = frozenset({"apiserver-to-kubelet"})
    assert "Worse than before: connection apiserver-to-kubelet" in (await finish(operator, plan)).splitlines()[-1]


@pytest.mark.slow
async def test_a_path_that_was_repaired_before_the_next_apply_is_not_worse_although_it_is_ignored():
    operator = small(1)
    plan = await plan_that_breaks(operator)
    await stop(operator, plan)
    repair(operator.model)
    operator.ignored = frozenset({"apiserver-to-kubelet"})
    assert "All workloads" in await finish(operator, plan)


@pytest.mark.slow
async def test_a_repair_of_the_manifest_needs_a_new_plan():
    operator = Operator(sample(3, 1))
    plan = await plan_that_breaks(operator)
    assert "upgrade-cp abort" in (await stop(operator, plan)).message
    operator.model.nodes["cp1"].static_pods["kube-apiserver"].manifest_hash = "sha256:" + "e" * 64
    repair(operator.model)
    with pytest.raises(PlanError):
        await operator.apply(plan)
    await operator.abort()
    await finish(operator, await operator.plan(options=options()))
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_it_is_not_enough_to_reach_the_own_kubelet():
    operator = small(2)
    error = await stop(operator, await plan_that_breaks(operator, kubelets=["w1", "w2"], answer=TIMEOUT))
    assert "w1, w2" in error.message
    assert not upgraded_workers(operator)


@pytest.mark.slow
async def test_a_new_kubelet_that_rejects_the_api_server_stops_the_run_at_the_first_worker():
    operator = small(2)
    when_step_ends(operator, "w1", "replace-kubelet", lambda: block(operator.model, kubelets=["w1"]))
    assert "kubectl logs" in (await stop(operator, await operator.plan(options=options()))).message
    assert upgraded_workers(operator) == {"w1"}


@pytest.mark.slow
async def test_what_did_not_work_before_is_not_required():
    operator = small(1)
    block(operator.model, answer=UNKNOWN_CA)
    await finish(operator, await operator.plan(options=options()))


@pytest.mark.slow
async def test_one_unreachable_kubelet_of_several_is_not_the_fault_of_the_api_server():
    operator = small(2)
    await finish(operator, await plan_that_breaks(operator, kubelets=["w2"], answer=TIMEOUT))


@pytest.mark.slow
async def test_a_worker_that_has_left_need_not_be_reached():
    """w1 is the only other kubelet that cp1 reaches. The remaining workers take over its pods."""
    operator = small(3)
    block(operator.model, kubelets=["w2", "w3"], answer=TIMEOUT)
    when_step_ends(operator, "cp1", "replace-control-plane", lambda: leave(operator.model, operator.model.nodes["w1"]))
    await finish(operator, await operator.plan(options=options()))
    assert upgraded_workers(operator) == {"w2", "w3"}


@pytest.mark.slow
async def test_a_tunnel_may_take_minutes_to_reconnect():
    operator = small(1)

    def interrupt():
        block(operator.model, answer="503 error trying to reach service: No agent available")
        operator.model.later(240, lambda: repair(operator.model))

    when_step_ends(operator, "cp1", "kubeadm-apply", interrupt)
    await finish(operator, await operator.plan(options=options()))
    assert "No agent available" in notes(operator)


@pytest.mark.slow
@pytest.mark.parametrize("stored", [None, ["$(reboot)", "../cp1"]], ids=["earlier release", "forged"])
async def test_a_record_without_valid_kubelets_requires_none(stored):
    operator = small(1)
    plan = await plan_that_breaks(operator)
    await stop(operator, plan)
    annotations = operator.model.store.find(NODES, "cp1")["metadata"]["annotations"]
    record = json.loads(annotations[RECORD_ANNOTATION])
    assert record.pop("reachedKubelets") == ["cp1", "w1"]
    annotations[RECORD_ANNOTATION] = json.dumps(record | ({"reachedKubelets": stored} if stored else {}))
    await finish(operator, plan)


@pytest.mark.slow
async def test_a_rollback_is_not_stopped():
    operator = small(1)
    before = operator.model.nodes["cp1"].kubelet.version
    await finish(operator, await operator.plan(options=options()))
    when_step_ends(operator, "cp1", "mark-node", lambda: block(operator.model))
    await finish(operator, await rollback_plan(operator))
    assert operator.model.nodes["cp1"].kubelet_errors
    assert_upgraded(operator.model, str(before))
