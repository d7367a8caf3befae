"""Drains with default options neither stop at common add-ons nor lose their work."""

import asyncio
from dataclasses import replace

import pytest

from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources.api_paths import POD_SETS, PODS
from tests.support import add_ons, harm
from tests.support.add_ons import REBOOTS, add_pdb, is_cordoned, repeat
from tests.support.drains import notes, small, upgraded_workers
from tests.support.health_gate import finish, place, pods_of
from tests.support.workloads import DO_NOT_EVICT, add_pod, add_replica, add_stateful_set, findings_in, was_evicted

WORKERS = ("w1", "w2", "w3")


@pytest.mark.repeated
@pytest.mark.parametrize("status", [{"jobId": "7"}, {"jobRequestId": 7}])
async def test_only_a_busy_github_runner_is_awaited_even_if_a_read_fails(status):
    operator = small(workers=1)
    busy, idle = (add_ons.github_runner(operator.model, "w1", seconds, status) for seconds in (300, None))
    plan = await operator.plan()
    (finding,) = findings_in(plan, "unfinished-work")
    assert "arc-w1-busy" in finding
    path = "/apis/actions.github.com/v1alpha1/namespaces/shop/ephemeralrunners"
    operator.model.faults.add(Fault(kind="api-unreachable", call="cluster.list", path=path, seconds=0))
    await finish(operator, plan)
    assert (was_evicted(busy), was_evicted(idle)) == (False, True)


@pytest.mark.slow
async def test_without_the_permission_to_list_runners_plan_and_apply_warn():
    operator = small(workers=1)
    add_ons.github_runner(operator.model, "w1", 300)
    operator.model.denied.add("list ephemeralrunners")
    plan = await operator.plan()
    assert findings_in(plan, "unfinished-work")[0].startswith("warn")
    await finish(operator, plan)
    assert "evicting shop/arc-w1-busy" in notes(operator)


@pytest.mark.slow
async def test_the_pod_of_another_operator_is_named_and_awaited_once_it_is_annotated():
    operator = small(workers=1)
    pod = add_pod(operator.model, "build", "w1", owner=("tekton.dev/v1", "TaskRun"), seconds=500, restartPolicy="Never")
    plan = await operator.plan()
    assert "TaskRun.tekton.dev shop/build" in findings_in(plan, "unfinished-work")[0]
    pod["metadata"]["annotations"] = DO_NOT_EVICT
    await finish(operator, plan)
    assert not was_evicted(pod)


@pytest.mark.slow
@pytest.mark.parametrize("preview", ["w1", "w3"])
async def test_preview_pods_do_not_replace_the_active_pods_of_a_rollout(preview):
    operator = small()
    outages = add_ons.blue_green_rollout(operator.model, "w1", preview)
    await finish(operator, await operator.plan())
    assert outages == []


@pytest.mark.slow
@pytest.mark.parametrize("killed", [False, True])
@pytest.mark.parametrize("install", [add_ons.longhorn, add_ons.rook])
async def test_storage_nodes_are_cordoned_one_at_a_time_and_others_are_not_delayed(install, killed):
    operator, cordoned = small(workers=4), []
    model = operator.model
    install(model, WORKERS)
    repeat(model, 1, lambda: cordoned.append({node for node in model.nodes if is_cordoned(model, node)}))
    plan = await operator.plan("", replace(REBOOTS, max_unavailable="3"))
    if killed:
        await operator.plan_and_crash(Fault(kind="client-kill", node="w4", action="reboot-node"), plan)
    await finish(operator, plan)
    assert (max(len(nodes - {"w4"}) for nodes in cordoned), max(map(len, cordoned))) == (1, 2)


@pytest.mark.slow
@pytest.mark.parametrize("osds", [1, 2])
async def test_a_run_resumes_under_the_blocking_pdbs_that_its_drain_has_caused(osds):
    operator = small()
    add_ons.rook(operator.model, WORKERS, osds)
    plan = await operator.plan_and_crash(Fault(kind="client-kill", node="w1", action="replace-kubelet"))
    await asyncio.sleep(120)
    await finish(operator, plan)


def autoscale(model, app, nodes, replicas):
    owner = model.workloads.replica_set(harm.deploy(model, app, *nodes))

    def scale():
        owner["spec"]["replicas"] = wanted = replicas()
        live = [pod for pod in pods_of(model, app) if not was_evicted(pod)]
        while len(live) > wanted:
            harm.delete(model, PODS, live.pop())
        while len(live) < wanted:
            live.append(model.workloads.start(owner))

    repeat(model, 10, scale)


def operate(model, app):
    """An operator recreates each pod on its own node, once that is uncordoned."""
    model.store.add(POD_SETS, {"metadata": {"name": app, "namespace": "shop", "generation": 1}, "spec": {}})

    def recreate():
        for node in (one for one in WORKERS if not (is_cordoned(model, one) or pods_of(model, app, one))):
            add_replica(model, app, f"{app}-{node}", node, owner=harm.POD_SET)["metadata"]["labels"]["role"] = "replica"

    repeat(model, 20, recreate)


def typha(model):
    autoscale(model, "typha", WORKERS[:2], lambda: 2 - any(is_cordoned(model, node) for node in model.nodes))
    add_pdb(model, "typha", {"k8s-app": "typha"}, owner="Installation", maxUnavailable=1)


def keda(model):
    autoscale(model, "consumer", WORKERS, lambda: 3 * (model.now % 90 <= 40))


def cni_operator(model):
    """It tolerates the cordon."""
    place(model, model.workloads.replica_set(harm.deploy(model, "cni", "w1"))["metadata"]["name"], lambda: "w1")


def strimzi(model):
    operate(model, "kafka")
    add_pdb(model, "kafka", {"k8s-app": "kafka"}, minAvailable=2)


def cloudnative_pg(model):
    def switch_over():
        labels = {pod["spec"]["nodeName"]: pod["metadata"]["labels"] for pod in pods_of(model, "pg")}
        primary = min(labels, key=lambda node: (is_cordoned(model, node), labels[node]["role"] != "primary"))
        for node, one in labels.items():
            one["role"] = "primary" if node == primary else "replica"

    operate(model, "pg")
    repeat(model, 15, switch_over)
    for role in ("primary", "replica"):
        add_pdb(model, role, {"k8s-app": "pg", "role": role}, owner="Cluster", minAvailable=1)


def prometheus(model):
    add_stateful_set(model, "tsdb", "w3")
    harm.start_slowly(model, {"tsdb": 840}, {"tsdb": {"startupProbe": {"failureThreshold": 60, "periodSeconds": 15}}})


def ingress_nginx(model):
    harm.deploy(model, "nginx", "w1", "w2")
    for pod in pods_of(model, "nginx"):
        pod["spec"]["terminationGracePeriodSeconds"] = 300
    add_pdb(model, "nginx", {"k8s-app": "nginx"}, minAvailable=1)


def cluster_autoscaler(model):
    harm.deploy(model, "cluster-autoscaler", "w1")
    add_pdb(model, "cluster-autoscaler", {"k8s-app": "cluster-autoscaler"}, maxUnavailable=1)


@pytest.mark.slow
@pytest.mark.parametrize(
    "install", [typha, keda, cni_operator, strimzi, cloudnative_pg, prometheus, ingress_nginx, cluster_autoscaler]
)
async def test_a_default_installation_does_not_stop_an_upgrade(install):
    operator = small()
    install(operator.model)
    await finish(operator, await operator.plan())
    assert upgraded_workers(operator) == set(WORKERS)
