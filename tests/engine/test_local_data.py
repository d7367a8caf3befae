"""A drain or rollout checks again for data that appeared after `plan`, and the result names what was really lost."""

from dataclasses import replace

import pytest

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.model.cluster.local_volumes import SAFE_VOLUMES
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, VOLUMES
from kubectl_upgrade.simulation.sample import sample
from tests.support import golden
from tests.support.data_apps import NETWORK_DISK, DataApp, affinity, claim, empty_dir, host_path
from tests.support.machine_deployments import cluster, nodes_of, pool
from tests.support.operator import Operator, assert_upgraded, when_stage_begins, when_step_begins
from tests.support.output import lines_with
from tests.support.sample_facts import waivers
from tests.support.workloads import add_pod, pinned, remove_taints, was_evicted

OPTIONS = Options(availability_probe=False)
ACCEPTING = replace(OPTIONS, may_lose=("shop/metrics",))


@pytest.fixture
def operator():
    return Operator(sample(1, 2, pods_per_worker=1))


def metrics_on(model, node):
    return DataApp(model, "StatefulSet", "metrics", [node], {"/prometheus": empty_dir()})


def appears_before_drain(operator, node, create):
    made = []
    when_step_begins(operator, node, "drain-node", lambda: made.append(create(operator.model, node)))
    return made


def annotate(app):
    for holder in (app.pods[0], app.object["spec"]["template"]):
        holder["metadata"]["annotations"] = {SAFE_VOLUMES: "data"}


def pin(app):
    for holder in (app.pods[0], app.object["spec"]["template"]):
        holder["spec"] |= pinned("w1")


def pin_volume(app):
    app.model.store.find(VOLUMES, "pv-mysql")["spec"]["nodeAffinity"] = affinity("w1")


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("volume", "remedy", "losses"),
    [
        (lambda _: empty_dir(), annotate, 1),
        (lambda _: host_path("/srv/mysql"), pin, 0),
        (lambda model: claim(model, "mysql", hostPath={"path": "/mnt/mysql"}), pin_volume, 0),
    ],
    ids=["emptyDir", "hostPath", "PersistentVolume"],
)
async def test_a_worker_with_new_state_is_skipped_until_the_operator_has_acted(operator, volume, remedy, losses):
    plan, model = await operator.plan(options=OPTIONS), operator.model
    made = appears_before_drain(
        operator, "w1", lambda *_: DataApp(model, "StatefulSet", "mysql", ["w1"], {"/data": volume(model)})
    )
    with golden.raises(StepError, "w1", "shop/mysql"):
        await operator.apply(plan)
    (app,) = made
    assert (app.lost, model.node_object(model.nodes["w1"])["spec"].get("unschedulable")) == ([], None)
    assert [model.nodes[name].kubelet.version == plan.cluster.to for name in ("w1", "w2")] == [False, True]
    remedy(app)
    await operator.apply(plan)
    assert_upgraded(model)
    assert len(app.lost) == losses


async def test_new_state_on_a_control_plane_node_stops_the_run(operator):
    remove_taints(operator.model, "cp1")
    plan = await operator.plan(options=OPTIONS)
    made = appears_before_drain(operator, "cp1", metrics_on)
    with pytest.raises(StepError, match="shop/metrics"):
        await operator.apply(plan)
    assert made[0].lost == []
    assert all(operator.model.nodes[name].kubelet.version != plan.cluster.to for name in ("w1", "w2"))


async def test_state_that_arrives_with_the_cordon_is_not_evicted(operator):
    plan, model, made = await operator.plan(options=OPTIONS), operator.model, []
    cordon_changed = model.workloads.cordon_changed

    def arrive(node):
        if node == "w1" and not made:
            made.append(metrics_on(model, node))
        cordon_changed(node)

    model.workloads.cordon_changed = arrive
    with pytest.raises(StepError, match="shop/metrics"):
        await operator.apply(plan)
    assert made[0].lost == []


async def test_a_waiver_does_not_cover_a_pod_that_appears_during_the_run(operator):
    add_pod(operator.model, "debug", "w1")
    plan = await operator.plan(options=replace(OPTIONS, waivers=waivers("unmanaged-pods")))
    made = appears_before_drain(operator, "w2", lambda model, node: add_pod(model, "archive", node))
    with pytest.raises(StepError, match="shop/archive"):
        await operator.apply(plan)
    assert not was_evicted(made[0])


@pytest.mark.repeated
@pytest.mark.parametrize("create", [metrics_on, lambda model, node: add_pod(model, "metrics", node)])
async def test_a_rollout_does_not_start_if_its_machines_have_gained_something_to_lose(create):
    operator = Operator(cluster(pool()))
    plan, node = await operator.plan(options=OPTIONS), nodes_of(operator.model, pool())[0]
    when_stage_begins(operator, "machine-deployments", lambda: create(operator.model, node))
    with pytest.raises(StepError, match="shop/metrics"):
        await operator.apply(plan)
    assert node in operator.model.nodes


async def test_a_pod_that_a_failed_drain_has_not_evicted_has_lost_nothing(operator):
    model = operator.model
    app, plan = metrics_on(model, "w1"), await operator.plan(options=replace(ACCEPTING, drain_seconds=60))
    pdb = objects.budget("metrics", "shop", labels={"k8s-app": "metrics"}, max_unavailable=0)
    when_step_begins(operator, "w1", "drain-node", lambda: model.store.add(BUDGETS, pdb))
    with pytest.raises(StepError) as stopped:
        await operator.apply(plan)
    assert (app.lost, "shop/metrics" in stopped.value.downtime) == ([], False)


@pytest.mark.repeated
@pytest.mark.parametrize("has_journal", [True, False])
async def test_a_loss_before_the_client_was_killed_is_still_named(operator, has_journal):
    app = DataApp(operator.model, "StatefulSet", "metrics", ["w1"], {"/prometheus": empty_dir()}, **pinned("w1"))
    plan = await operator.plan(options=ACCEPTING)
    operator.model.faults.add(Fault(kind="client-kill", call="nodes.start", node="w1", action="replace-kubelet"))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    history = await (operator if has_journal else operator.successor()).go_on(plan)
    result = "\n".join(result_lines(plan, history))
    assert app.lost
    assert ("Lost local data: shop/metrics." if has_journal else "before the takeover:\n  shop/metrics") in result


IMAGE, OLD, NEW = "docker.io/library/postgres", f"sha256:{'a' * 64}", f"sha256:{'b' * 64}"


def postgres(model, tag, digests, policy="IfNotPresent"):
    """Each node has its own image under the tag, and pulls NEW if it has none."""
    for name, digest in digests.items():
        images = [{"names": [f"{IMAGE}@{digest}", f"{IMAGE}:{tag}"], "sizeBytes": 150_000_000}]
        model.node_object(model.nodes[name])["status"] = {"images": images}

    def with_image(pod):
        if pod["metadata"]["labels"].get("k8s-app") == "postgres":
            pod["spec"]["containers"][0]["imagePullPolicy"] = policy
            status = pod["status"]["containerStatuses"][0]
            image_id = f"{IMAGE}@{digests.get(pod['spec']['nodeName'], NEW)}"
            pod["status"] = pod["status"] | {"containerStatuses": [status | {"imageID": image_id}]}

    run_pod = model.workloads.run_pod
    model.workloads.run_pod = lambda pod: (run_pod(pod), with_image(pod))
    mounts = {"/var/lib/postgresql": claim(model, "postgres", **NETWORK_DISK)}
    with_image(DataApp(model, "StatefulSet", "postgres", ["w2"], mounts, image=f"postgres:{tag}").pods[0])


@pytest.mark.parametrize(
    ("tag", "digests", "policy", "reason"),
    [
        ("stable", {"w1": NEW, "w2": OLD}, "IfNotPresent", "differs on w1"),
        ("16.4.1", {"w1": NEW, "w2": OLD}, "IfNotPresent", "differs on w1"),
        ("16", {"w2": OLD}, "IfNotPresent", "pulls it again"),
        ("stable", {"w1": OLD, "w2": OLD}, "Always", "Always"),
        ("stable", {"w1": OLD, "w2": OLD}, "IfNotPresent", ""),
        ("16.4.1", {"w2": OLD}, "Always", ""),
    ],
)
async def test_a_tag_that_can_bring_another_image_is_a_warning(operator, tag, digests, policy, reason):
    postgres(operator.model, tag, digests, policy)
    found = [one for one in (await operator.plan(options=OPTIONS)).preflight if one.check == "image-tags"]
    assert [(one.result, reason in one.message, OLD in one.fix) for one in found] == [("warn", True, True)] * bool(
        reason
    )


@pytest.mark.repeated
@pytest.mark.parametrize("on_w1", [NEW, OLD], ids=["another image", "the same image"])
async def test_the_result_names_a_pod_that_came_back_with_another_image(operator, on_w1):
    postgres(operator.model, "stable", {"w1": on_w1, "w2": OLD})
    plan = await operator.plan(options=OPTIONS)
    result = "\n".join(result_lines(plan, await operator.apply(plan)))
    assert bool(lines_with(result, "shop/postgres", OLD[:19], NEW[:19])) == (on_w1 == NEW)
