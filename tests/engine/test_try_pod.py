"""A test pod on every upgraded worker has to do what it did before the run."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.engine.run_state.run import Limits, Stop
from kubectl_upgrade.engine.try_pod.manifest import pod_manifest
from kubectl_upgrade.model.errors import StepError, StoppedError
from kubectl_upgrade.model.names import TEST_POD_LABEL, TEST_POD_NAMESPACE
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planner.options import Maintenance, Options, PoolOptions
from kubectl_upgrade.report.skipped_trials import skipped_trials
from kubectl_upgrade.simulation.controllers.pinned_pods import schedule_pinned
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import NAMESPACES, PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.admission import Webhook, register_webhook
from tests.support.autoscaler import scale_down
from tests.support.operator import (
    Operator,
    assert_upgraded,
    leftovers,
    when_stage_begins,
    when_step_begins,
    when_step_ends,
)

NO_PLUGIN = 'failed to find plugin "bridge" in path [/opt/cni/bin]'
WORKERS = ["w1", "w2", "w3", "w4", "w5"]
OPTIONS = Options(availability_probe=False)


@pytest.fixture
def operator() -> Operator:
    return Operator(sample(1, 5))


def ran(operator: Operator, action: str = "try-pod") -> list[str]:
    return [record.node for record in operator.model.trace if record.action == action]


def notes(operator: Operator) -> list[str]:
    return [event.line for event in operator.events if isinstance(event, Note) and "try-pod" in event.line]


def cordoned(operator: Operator) -> list[str]:
    model = operator.model
    return [name for name, node in model.nodes.items() if model.node_object(node)["spec"].get("unschedulable")]


def break_workers(operator: Operator, part: str = "pod", why: str = NO_PLUGIN) -> None:
    for node in operator.model.nodes.values():
        node.pod_network_faults[part] = why


def repair(operator: Operator) -> None:
    for node in operator.model.nodes.values():
        node.pod_network_faults.clear()


@pytest.mark.slow
async def test_every_worker_has_a_baseline_and_is_tested(operator: Operator) -> None:
    await operator.apply(await operator.plan())
    assert sorted(ran(operator, "take-pod-baseline")) == WORKERS
    assert ran(operator) == WORKERS
    assert notes(operator) == []


@pytest.mark.slow
@pytest.mark.parametrize("part", ["pod", "service", "dns"])
async def test_a_regression_stops_at_the_first_worker_until_it_is_repaired(operator: Operator, part: str) -> None:
    plan = await operator.plan()
    when_step_begins(operator, "w1", "replace-kubelet", lambda: break_workers(operator, part))
    with pytest.raises(StepError, match=r"(?s)try-pod on w1 exited 1.*failed to find plugin"):
        await operator.apply(plan)
    assert cordoned(operator) == ran(operator, "replace-kubelet") == ["w1"]
    repair(operator)
    await operator.apply(plan)
    assert ran(operator) == ["w1", "w1", *WORKERS]
    assert_upgraded(operator.model)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize("to", ["v1.34.9", "v1.35.4"])
async def test_a_package_that_breaks_the_cni_is_found_on_the_first_worker(operator, to):
    faults = operator.model.nodes["w1"].pod_network_faults
    when_step_ends(operator, "w1", "install-kubelet", lambda: faults.update(pod=NO_PLUGIN))
    with pytest.raises(StepError, match=r"(?s)try-pod on w1.*failed to find plugin"):
        await operator.apply(await operator.plan(to))
    assert ran(operator, "replace-kubelet") == ["w1"]
    assert cordoned(operator) == (["w1"] if to == "v1.35.4" else [])


@pytest.mark.slow
async def test_max_failures_does_not_let_further_workers_start() -> None:
    """Without the stop, w2 would pass and the other workers would follow it."""
    operator = Operator(sample(1, 5))
    plan = await operator.plan(options=replace(OPTIONS, max_unavailable="2", pool_options=PoolOptions(max_failures=3)))
    operator.model.faults.add(Fault(kind="action-fails", action="try-pod", node="w1", times=2))
    with pytest.raises(StepError, match="try-pod on w1"):
        await operator.apply(plan)
    assert "w5" not in ran(operator, "replace-kubelet")


@pytest.mark.slow
async def test_a_worker_that_failed_has_to_pass_although_another_one_has(operator: Operator) -> None:
    plan = await operator.plan(options=replace(OPTIONS, max_unavailable="2"))
    faults = operator.model.nodes["w2"].pod_network_faults
    when_step_begins(operator, "w2", "replace-kubelet", lambda: faults.update(pod=NO_PLUGIN))
    operator.limits = Limits(only=frozenset({"w2"}))
    with pytest.raises(StepError, match="try-pod on w2"):
        await operator.apply(plan)
    with pytest.raises(StepError, match="try-pod on w2"):
        await operator.successor().apply(plan, await operator.run_id())
    assert "w2" in cordoned(operator)


@pytest.mark.slow
async def test_the_baseline_survives_a_take_over_without_the_journal(operator: Operator) -> None:
    when_step_begins(operator, "w1", "replace-kubelet", lambda: break_workers(operator))
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action="replace-kubelet", node="w1"))
    with pytest.raises(StepError, match="try-pod on w1"):
        await operator.successor().apply(plan, await operator.run_id())
    assert ran(operator, "take-pod-baseline").count("w1") == 1


@pytest.mark.slow
async def test_what_did_not_work_before_is_left_out_and_named(operator: Operator) -> None:
    break_workers(operator, "service", "timed out")
    history = await operator.apply(await operator.plan())
    assert [one.nodes for one in skipped_trials(history.not_tried) if one.step == "try-pod"] == [tuple(WORKERS)]
    assert notes(operator)[1:] == [
        f"{name}: try-pod skipped reaching a Service, which did not work in the baseline: timed out"
        for name in WORKERS[:3]
    ]


@pytest.mark.slow
async def test_a_cluster_that_refuses_the_pod_is_upgraded_without_the_test(operator: Operator) -> None:
    plan = await operator.plan()
    operator.model.denied.add("create pods")
    await operator.apply(plan)
    assert passed(operator) == []
    assert_upgraded(operator.model)


@pytest.mark.slow
async def test_a_network_that_needs_a_minute_stops_nothing(operator: Operator) -> None:
    def break_for_a_minute() -> None:
        break_workers(operator, "service")
        operator.model.later(60, lambda: repair(operator))

    when_step_begins(operator, "w1", "try-pod", break_for_a_minute)
    await operator.apply(await operator.plan())
    assert ran(operator) == WORKERS


@pytest.mark.slow
async def test_the_second_worker_is_tested_if_the_first_has_left(operator: Operator) -> None:
    plan = await operator.plan()
    when_stage_begins(operator, "workers", lambda: leave(operator.model, operator.model.nodes["w1"]))
    await operator.apply(plan)
    assert ran(operator) == WORKERS[1:]


async def test_a_worker_chosen_with_only_is_tested(operator: Operator) -> None:
    operator.limits = Limits(only=frozenset({"w4"}))
    with pytest.raises(StoppedError):
        await operator.apply(await operator.plan())
    assert ran(operator) == ["w4"]


async def test_reboots_are_tested(operator: Operator) -> None:
    plan = await operator.plan("", replace(OPTIONS, same_version=True, maintenance=Maintenance(reboot="always")))
    when_step_begins(operator, "w1", "reboot-node", lambda: break_workers(operator))
    with pytest.raises(StepError, match="try-pod on w1"):
        await operator.apply(plan)
    await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_apply_replaces_the_baseline_of_prepare(operator: Operator) -> None:
    plan = await operator.plan()
    preparation = Preparation(world=simulated_world(operator.model), plan=plan, watch=lambda _: None, stop=Stop())
    await preparation.prepare()
    assert "Tried: a test pod got an IP address" in preparation.found["w1"].tried
    break_workers(operator, "dns", "a NetworkPolicy that was added since")
    await operator.apply(plan)
    assert_upgraded(operator.model)


def taint(operator, node, key, effect="NoSchedule"):
    spec = operator.model.node_object(operator.model.nodes[node])["spec"]
    spec["taints"] = [*spec.get("taints", []), {"key": key, "effect": effect}]


def untaint(operator, node, key):
    spec = operator.model.node_object(operator.model.nodes[node])["spec"]
    spec["taints"] = [one for one in spec["taints"] if one["key"] != key]


def passed(operator):
    tests = [record for record in operator.model.trace if record.action == "try-pod"]
    return [record.node for record in tests if "Tried: " in record.output]


def created_pods(operator):
    changes = [change.what for change in operator.model.landed]
    return [line for line in changes if line.startswith("create") and "upgrade-cp-try-pod" in line]


async def pods_left(operator):
    return await simulated_world(operator.model).cluster.list("/api/v1/pods", labels=TEST_POD_LABEL)


@pytest.mark.slow
async def test_a_new_taint_stops_the_run_with_the_schedulers_message(operator):
    plan, agent = await operator.plan(), "node.cilium.io/agent-not-ready"
    taint(operator, "w1", "dedicated")
    when_step_begins(operator, "w1", "replace-kubelet", lambda: taint(operator, "w1", agent))
    with pytest.raises(StepError, match="try-pod on w1") as caught:
        await operator.apply(plan)
    assert "untolerated taint" in str(caught.value)
    assert f"{agent}:NoSchedule" in str(caught.value)
    assert "dedicated" not in str(caught.value)
    assert cordoned(operator) == ran(operator, "replace-kubelet") == ["w1"]
    assert await pods_left(operator) == []
    untaint(operator, "w1", agent)
    await operator.apply(plan)
    assert passed(operator) == WORKERS


async def test_a_node_without_allocatable_pods_stops_the_run(operator):
    when_step_begins(operator, "w1", "try-pod", lambda: setattr(operator.model.nodes["w1"], "max_pods", 0))
    with pytest.raises(StepError) as caught:
        await operator.apply(await operator.plan())
    assert "Too many pods" in str(caught.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "effect", "seconds"),
    [
        ("node.cilium.io/agent-not-ready", "NoSchedule", 60),
        ("ToBeDeletedByClusterAutoscaler", "NoSchedule", 9999),
        ("soft", "PreferNoSchedule", 9999),
    ],
)
async def test_a_temporary_or_harmless_taint_stops_nothing(operator, key, effect, seconds):
    def add():
        taint(operator, "w1", key, effect)
        operator.model.later(seconds, lambda: untaint(operator, "w1", key))

    when_step_begins(operator, "w1", "try-pod", add)
    await operator.apply(await operator.plan())
    assert passed(operator) == WORKERS


@pytest.mark.slow
async def test_no_pod_is_created_on_a_node_that_is_nearly_full(operator):
    model = operator.model
    assert any("ReplicaSet" in str(pod["metadata"].get("ownerReferences")) for pod in model.store.pods_on("w1"))
    model.nodes["w1"].max_pods = len(model.store.pods_on("w1")) + 2
    await operator.apply(await operator.plan())
    assert passed(operator) == WORKERS[1:]
    assert len(created_pods(operator)) == 4 + 4 + 5  # baselines, tests, and one before each drain
    assert "maximum number of pods" in notes(operator)[0]


@pytest.mark.slow
async def test_a_role_that_may_not_create_pods_gets_one_warning_for_the_baseline(operator):
    operator.model.denied.update({"create pods", f"get {TEST_POD_NAMESPACE}"})
    await operator.apply(await operator.plan())
    assert_upgraded(operator.model)
    assert [line.startswith("warning") for line in notes(operator)] == [True, False, False, False]
    assert all("permission to create pods" in line for line in notes(operator))


@pytest.mark.slow
@pytest.mark.parametrize("does", ["deny", "fail"])
async def test_a_webhook_that_starts_to_refuse_the_pod_is_named_and_stops_nothing(operator, does):
    webhook = Webhook(name="policy.test", kinds=frozenset({"Pod"}), does=does)
    when_step_begins(operator, "w1", "try-pod", lambda: register_webhook(operator.model, webhook))
    await operator.apply(await operator.plan())
    assert ["policy.test" in line for line in notes(operator)] == [True] * 3


@pytest.mark.slow
@pytest.mark.parametrize("namespace", ["kube-system", TEST_POD_NAMESPACE])
async def test_pods_run_in_their_own_namespace_if_it_exists(operator, namespace):
    if namespace == TEST_POD_NAMESPACE:
        operator.model.store.add(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    await operator.apply(await operator.plan())
    assert [f"/namespaces/{namespace}/" in line for line in created_pods(operator)] == [True] * 16


@pytest.mark.slow
@pytest.mark.parametrize("action", ["take-pod-baseline", "try-pod"])
@pytest.mark.parametrize("then", ["apply", "abort"])
async def test_the_pod_of_a_killed_client_is_deleted(operator, action, then):
    plan = await operator.plan_and_crash(Fault(kind="client-kill", action=action, node="w1"))
    assert await pods_left(operator)
    if then == "apply":
        await operator.apply(plan)
        assert passed(operator)[0] == "w1"
    else:
        await simulated_world(operator.model).clock.sleep(60)
        await operator.abort()
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_leftover_pod_stops_neither_a_drain_nor_the_health_gate(operator):
    def leave_pods():
        for name in ("w2", "removed"):  # the second one stays Pending
            left = pod_manifest(
                short_run_id="00000000", node=name, namespace="kube-system", image="p", tolerated=(), lifetime_seconds=1
            )
            schedule_pinned(operator.model, operator.model.store.add(PODS, left))

    when_stage_begins(operator, "first-control-plane", leave_pods)
    await operator.apply(await operator.plan())
    assert await leftovers(operator.model) == []


@pytest.mark.slow
@pytest.mark.parametrize(("max_failures", "last"), [(0, "w2"), (1, "w5")])
async def test_a_later_worker_with_a_broken_cni_stays_cordoned_and_counts_as_a_failure(operator, max_failures, last):
    options = replace(
        OPTIONS, max_unavailable=str(1 + max_failures), pool_options=PoolOptions(max_failures=max_failures)
    )
    faults = operator.model.nodes["w2"].pod_network_faults
    when_step_begins(operator, "w2", "replace-kubelet", lambda: faults.update(pod=NO_PLUGIN))
    with pytest.raises(StepError, match="try-pod on w2"):
        await operator.apply(await operator.plan(options=options))
    assert cordoned(operator) == ["w2"]
    assert max(ran(operator)) == last


@pytest.mark.slow
async def test_a_pod_that_fails_by_chance_is_followed_by_a_second_one(operator):
    operator.model.faults.add(Fault(kind="action-fails", action="try-pod", node="w2"))
    await operator.apply(await operator.plan())
    assert len({one.args for one in operator.model.trace if (one.action, one.node) == ("try-pod", "w2")}) == 2
    assert passed(operator) == WORKERS


@pytest.mark.slow
async def test_a_taint_from_between_the_baseline_and_the_workers_turn_is_tolerated(operator):
    when_step_begins(operator, "w1", "drain-node", lambda: taint(operator, "w3", "dedicated"))
    await operator.apply(await operator.plan())
    assert passed(operator) == WORKERS


async def test_a_worker_that_an_autoscaler_removes_during_its_test_stops_nothing(operator):
    def delete_soon():
        taint(operator, "w1", "shutting-down")
        operator.model.later(20, lambda: scale_down(operator.model, "w1"))

    when_step_begins(operator, "w1", "try-pod", delete_soon)
    await operator.apply(await operator.plan())
    assert passed(operator) == WORKERS[1:]
