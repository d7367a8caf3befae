"""What served before a run has to serve before each next node and at its end; nothing else stops the run."""

from dataclasses import replace

import pytest

from kubectl_upgrade.engine.run_state.events import StepBegins
from kubectl_upgrade.model.names import BASELINE_NAME, LOCK_COLLECTION
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planner.options import Maintenance, PoolOptions
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    API_SERVICES,
    CSI_NODES,
    DEPLOYMENTS,
    EVENTS,
    LEASES,
    PODS,
    Location,
)
from kubectl_upgrade.simulation.sample import from_plan, sample
from tests.compatibility.samples import releases_with
from tests.support.drains import add_workload, notes, options, small, upgraded_workers
from tests.support.health_gate import crash, finish, place, pods_of, repair, stop
from tests.support.operator import (
    Operator,
    assert_upgraded,
    leftovers,
    restarted_control_planes,
    when_stage_begins,
    when_step_ends,
)
from tests.support.output import lines_with

METRICS = "v1beta1.metrics.k8s.io"
REBOOTS = replace(options(), same_version=True, maintenance=Maintenance(reboot="always"))


def delete(model, collection, obj):
    metadata = obj["metadata"]
    model.store.delete(Location(collection, metadata.get("namespace", ""), metadata["name"]), metadata["uid"])


def started(operator, step="mark-node"):
    return [e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.step == step]


async def broken_by_the_first_control_plane(operator):
    add_workload(operator.model, "kafka-operator", "w2")
    plan = await operator.plan(options=options())
    when_step_ends(operator, "cp1", "kubeadm-apply", lambda: crash(operator.model, "kafka-operator"))
    return plan, await stop(operator, plan)


@pytest.mark.slow
async def test_the_summary_ends_with_nodes_time_and_health(operator):
    summary = await finish(operator, await operator.plan(options=options()))
    assert summary.startswith("Upgraded 6 nodes in ")
    assert lines_with(summary.splitlines()[-1], "All workloads", "healthy", "5 compared")


@pytest.mark.slow
async def test_what_the_new_api_server_breaks_stops_the_next_control_plane(operator):
    plan, error = await broken_by_the_first_control_plane(operator)
    assert error.exit_code == 5
    assert error.message.startswith("not starting the next node")
    assert "ReplicaSet shop/kafka-operator has 0 of 1 replicas Ready" in error.message
    assert " on w2: CrashLoopBackOff" in error.message
    assert "--ignore-workload shop/kafka-operator" in error.fix
    assert restarted_control_planes(operator.model) == {"cp1"}
    repair(operator.model, "kafka-operator")
    assert "All workloads are as healthy" in await finish(operator, plan)


@pytest.mark.slow
async def test_an_ignored_workload_stays_ignored_and_is_named_at_the_end(operator):
    plan, _ = await broken_by_the_first_control_plane(operator)
    operator.ignored = frozenset({"shop/kafka-operator", "shop/typo"})
    await operator.plan_and_crash(Fault(kind="client-kill", node="w1", action="replace-kubelet"), plan)
    assert lines_with(notes(operator), "--ignore-workload shop/typo", "no workload")
    summary = await finish(operator.successor(), plan, await operator.run_id())
    assert lines_with(summary, "ignored:", "shop/kafka-operator")


@pytest.mark.slow
async def test_the_baseline_survives_a_lost_journal_and_a_deleted_lease(operator):
    plan, _ = await broken_by_the_first_control_plane(operator)
    delete(operator.model, LEASES, operator.model.store.find(LEASES, BASELINE_NAME, "kube-system"))
    assert "shop/kafka-operator" in (await stop(operator, plan)).message
    assert "shop/kafka-operator" in (await stop(operator.successor(), plan, await operator.run_id())).message
    await operator.successor().abort(run=await operator.run_id(), plan=plan)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_what_breaks_before_the_first_change_was_broken_before():
    operator = small()
    operator.model.faults.add(
        Fault(kind="client-kill", call="cluster.create", path=LOCK_COLLECTION, nth=2, moment="after")
    )
    plan = await operator.plan(options=options())
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    assert "health baseline: 5 workloads" in notes(operator)
    crash(operator.model, "web")
    assert "still unhealthy: Deployment shop/web" in await finish(operator, plan)


@pytest.mark.slow
async def test_what_the_last_node_breaks_prevents_exit_0():
    operator = small()
    plan = await operator.plan(options=options())
    when_step_ends(operator, "w3", "uncordon-node", lambda: crash(operator.model, "log-agent", "w3"))
    error = await stop(operator, plan)
    assert error.message.startswith("cannot finish w3")
    assert "DaemonSet monitoring/log-agent is not Ready on w3: CrashLoopBackOff" in error.message
    repair(operator.model, "log-agent")
    await finish(operator, plan)


@pytest.mark.slow
async def test_a_pod_without_a_sandbox_is_explained_by_its_event():
    operator = small()
    model = operator.model

    def lose_sandbox():
        (pod,) = pods_of(model, "log-agent", "w1")
        objects.set_running(pod, running=False)
        event = {"type": "Warning", "reason": "FailedCreatePodSandBox", "message": "no plugin \x1b[2Jbridge"}
        about = {"metadata": {"name": "e", "namespace": "monitoring"}, "involvedObject": pod["metadata"]}
        model.store.add(EVENTS, event | about)

    plan = await operator.plan(options=options())
    when_step_ends(operator, "w1", "uncordon-node", lose_sandbox)
    error = await stop(operator, plan)
    assert "on w1: FailedCreatePodSandBox: no plugin  [2Jbridge" in str(error)
    assert upgraded_workers(operator) == {"w1"}


def _api_service(model):
    available = {"type": "Available", "status": "True"}
    service = {"metadata": {"name": METRICS}, "spec": {"service": {"name": "m"}}, "status": {"conditions": [available]}}
    model.store.add(API_SERVICES, service)
    return lambda: available.update(status="False", reason="FailedDiscoveryCheck")


def _driver(model):
    drivers = [{"name": "disk.example.org"}]
    model.store.add(CSI_NODES, {"metadata": {"name": "w1"}, "spec": {"drivers": drivers}})
    return drivers.clear


def _device(model):
    allocatable = {"example.org/gpu": "2"}
    model.node_object(model.nodes["w1"])["status"] = {"allocatable": allocatable}
    return lambda: allocatable.update({"example.org/gpu": "0"})


def _static_pod(model):
    pod = objects.pod("haproxy-w1", "kube-system", "example.org/haproxy:1", labels={}, node="w1")
    pod["metadata"]["annotations"] = {"kubernetes.io/config.mirror": "1"}
    objects.set_running(pod, running=True)
    model.store.add(PODS, pod)
    return lambda: delete(model, PODS, pod)


def _pods_are_refused(model):
    def refuse():
        deployment = model.store.find(DEPLOYMENTS, "web", "shop")
        failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "webhook denied"}
        model.workloads.replica_set(deployment)["status"]["conditions"] = [failure]
        delete(model, PODS, pods_of(model, "web")[0])

    return refuse


@pytest.mark.slow
@pytest.mark.parametrize(
    ("add", "told", "permission"),
    [
        (_api_service, f"APIService {METRICS} is not Available: FailedDiscoveryCheck", "apiservices"),
        (_driver, "CSI driver disk.example.org is not Ready on w1: it is not registered", "csinodes"),
        (_device, "device example.org/gpu is not Ready on w1: the Node has none allocatable", ""),
        (_static_pod, "static pod kube-system/haproxy is not Ready on w1: it has no mirror pod", ""),
        (_pods_are_refused, "shop/web has 5 of 6 replicas Ready: FailedCreate: webhook denied", "replicasets"),
    ],
)
async def test_every_kind_of_loss_stops_the_next_worker_unless_it_may_not_be_read(add, told, permission):
    operator = small()
    lose = add(operator.model)
    plan = await operator.plan(options=options())
    when_step_ends(operator, "w1", "uncordon-node", lose)
    assert told in (await stop(operator, plan)).message
    assert upgraded_workers(operator) == {"w1"}
    if permission:
        operator.model.denied.add(f"list {permission}")
        await finish(operator, plan)
        assert notes(operator).count(f"you lack the permission to list {permission}") == 1


@pytest.mark.slow
async def test_a_worker_that_the_control_plane_has_cut_off_is_named_once(operator):
    def cut_off():
        operator.model.nodes["w2"].kubelet.active = False
        operator.model.nodes["w2"].heartbeat_lost = float("-inf")

    plan = await operator.plan(options=options())
    when_step_ends(operator, "cp1", "kubeadm-apply", cut_off)
    message = (await stop(operator, plan)).message
    assert "Node w2 is not Ready" in message
    assert "DaemonSet" not in message


async def test_a_narrow_role_runs_with_what_it_may_read():
    operator = small()
    lacking = ("list apiservices", "list csinodes", "list replicasets", "list statefulsets", f"patch {BASELINE_NAME}")
    operator.model.denied.update(lacking)
    plan, error = await broken_by_the_first_control_plane(operator)
    assert "shop/kafka-operator" in error.message
    assert lines_with(notes(operator), "takes over", "new one")
    assert operator.model.store.find(LEASES, BASELINE_NAME, "kube-system") is None
    repair(operator.model, "kafka-operator")
    await finish(operator, plan)


@pytest.mark.slow
@pytest.mark.parametrize("release", releases_with("finished"), ids=lambda release: release.name)
async def test_plans_of_released_versions_have_the_gate(release):
    file = release / "finished/plan.yaml"
    plan = load_checked(file.read_bytes(), str(file))
    operator = Operator(from_plan(plan))
    when_step_ends(operator, "w1", "uncordon-node", lambda: crash(operator.model, "log-agent", "w1"))
    assert "monitoring/log-agent is not Ready on w1" in (await stop(operator, plan)).message
    assert "w2" not in started(operator, "drain-node")


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [20, 180])
async def test_a_rebooted_node_stays_cordoned_until_its_daemon_sets_are_back(seconds):
    operator = small()
    operator.model.nodes["w1"].boot_seconds = seconds
    plan = await operator.plan("", REBOOTS)
    (pod,) = pods_of(operator.model, "log-agent", "w1")
    when_step_ends(operator, "w1", "reboot-node", lambda: objects.set_running(pod, running=False))
    message = (await stop(operator, plan)).message
    assert message.startswith("w1 has not recovered from its reboot")
    assert "DaemonSet monitoring/log-agent is not Ready on w1: ContainerCreating" in message
    assert started(operator, "uncordon-node") == ["cp1"]
    repair(operator.model, "log-agent")
    assert (await finish(operator, plan)).startswith("Maintained 4 nodes")


async def test_a_single_node_is_uncordoned_for_the_pods_that_its_daemon_sets_need():
    operator = small(workers=0)
    model = operator.model

    def needs_dns():
        crash(model, "log-agent", "cp1")
        when_step_ends(operator, "cp1", "uncordon-node", lambda: repair(model, "log-agent"))

    plan = await operator.plan("", REBOOTS)
    when_step_ends(operator, "cp1", "reboot-node", needs_dns)
    assert "All workloads are as healthy" in await finish(operator, plan)
    assert "uncordoning cp1 early" in notes(operator)


def _redeploy(model, image):
    """Replace all pods of shop/web at once, as the strategy Recreate does."""
    deployment = model.store.find(DEPLOYMENTS, "web", "shop")
    model.workloads.replica_set(deployment)["spec"]["replicas"] = 0
    deployment["spec"]["strategy"] = {"type": "Recreate"}
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = image
    for pod in pods_of(model, "web"):
        delete(model, PODS, pod)
        model.workloads.start(model.workloads.replica_set(deployment), at_once=True)


async def test_a_failing_rollout_during_the_run_is_only_reported():
    operator = small()
    plan = await operator.plan(options=options())

    def deploy_a_bug():
        _redeploy(operator.model, "example.org/web:2")
        crash(operator.model, "web")

    when_stage_begins(operator, "workers", deploy_a_bug)
    assert lines_with(await finish(operator, plan), "redeployed:", "Deployment shop/web")


@pytest.mark.slow
async def test_a_workload_is_guarded_again_after_its_rollout():
    operator = small()
    plan = await operator.plan(options=options())

    def deploy():
        _redeploy(operator.model, "example.org/web:2")
        when_step_ends(operator, "w1", "uncordon-node", lambda: crash(operator.model, "web"))

    when_stage_begins(operator, "workers", deploy)
    assert "Deployment shop/web has 0 of 6" in (await stop(operator, plan)).message
    assert "shop/web" in (await stop(operator.successor(), plan, await operator.run_id())).message


@pytest.mark.slow
async def test_the_add_ons_that_kubeadm_redeploys_are_still_guarded():
    operator = small()
    plan = await operator.plan(options=options())
    when_stage_begins(operator, "workers", lambda: crash(operator.model, "kube-dns"))
    assert "Deployment kube-system/coredns has 0 of 2" in (await stop(operator, plan)).message


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [0, 2])
async def test_a_scale_down_is_no_regression(replicas):
    operator = small()
    model = operator.model

    def scale_down():
        deployment = model.store.find(DEPLOYMENTS, "web", "shop")
        deployment["spec"]["replicas"] = model.workloads.replica_set(deployment)["spec"]["replicas"] = replicas
        for pod in pods_of(model, "web")[replicas:]:
            delete(model, PODS, pod)

    plan = await operator.plan(options=options())
    when_stage_begins(operator, "workers", scale_down)
    assert "All workloads are as healthy" in await finish(operator, plan)


@pytest.mark.slow
async def test_pods_that_wait_for_a_failed_node_do_not_stop_the_other_workers():
    operator = small(workers=4)
    model = operator.model
    add_workload(model, "local-volume", "w1")
    place(model, "local-volume", lambda: "cp1")
    model.faults.add(Fault(kind="action-fails", node="w1", action="replace-kubelet"))

    def pin():
        (successor,) = pods_of(model, "local-volume")
        delete(model, PODS, successor)
        waiting = {**successor, "spec": {"containers": successor["spec"]["containers"]}}
        objects.set_unschedulable(model.store.add(PODS, waiting))

    plan = await operator.plan(options=options(PoolOptions(max_failures=1), max_unavailable="2"))
    when_step_ends(operator, "w1", "drain-node", pin)
    assert "1 of 4 targets of workers failed, 3 are done" in (await stop(operator, plan)).message


@pytest.mark.slow
@pytest.mark.parametrize(("control_planes", "workers"), [(1, 0), (1, 1), (3, 0), (3, 1)])
async def test_small_clusters_are_not_stopped(control_planes, workers):
    operator = Operator(sample(control_planes, workers))
    assert "All workloads are as healthy" in await finish(operator, await operator.plan(options=options()))
    assert_upgraded(operator.model)
