"""No kind of plan restarts a kubelet under a pod that it would then fail. The simulated kubelet is the judge."""

from collections import Counter
from dataclasses import replace
from functools import partial

import pytest

from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.stages.kubelet_restarts import kubelet_restarts
from kubectl_upgrade.planfile.stages.targets import stages_of
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation import identity
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from tests.support.health_gate import pods_of
from tests.support.no_drain import NO_DRAIN, waiving
from tests.support.operator import Operator, assert_upgraded, leftovers, when_stage_begins, when_step_ends
from tests.support.renewal import RECONFIGURE, with_kubelet_setting
from tests.support.workloads import add_pod, add_stateful_set, findings_in, was_evicted

FROM, PATCH, NEXT = "v1.36.3", "v1.36.4", "v1.37.3"
RENEW = Options(same_version=True, renew_certificates=True)


def with_stranded_pod(model, node):
    """The node has lost a label that its pod selects. Another worker still has it, if there is one."""
    add_stateful_set(model, f"archive-{node}", node, pod={"nodeSelector": {f"for-{node}": "yes"}})
    for other in [other for other in model.nodes.values() if not other.control_plane and other.name != node][:1]:
        model.node_object(other)["metadata"]["labels"][f"for-{node}"] = "yes"
    (pod,) = pods_of(model, f"archive-{node}")
    model.workloads.controller(pod)["spec"]["template"]["spec"].pop("nodeSelector")
    return pod


def with_device(model, node, resource="example.org/fpga", restarts=0):
    add_stateful_set(model, "trainer", node)
    (pod,) = pods_of(model, "trainer")
    pod["spec"]["containers"][0]["resources"] = {"limits": {resource: "1"}}
    (status,) = pod["status"]["containerStatuses"]
    pod["status"] = pod["status"] | {"containerStatuses": [status | {"restartCount": restarts}]}
    return pod


def has_failed(pod):
    return pod["status"]["phase"] == "Failed"


def drained(plan):
    return [target.name for _, stage, targets in stages_of(plan) if stage.steps_of(DrainNode) for target in targets]


def results(plan, check="pod-readmission"):
    return [line.partition(":")[0] for line in findings_in(plan, check)]


@pytest.mark.parametrize(
    ("to", "options", "node"),
    [
        pytest.param(PATCH, Options(), "w2", id="patch"),
        pytest.param(PATCH, Options(), "cp2", id="patch of a control plane", marks=pytest.mark.slow),
        pytest.param(PATCH, Options(one_restart=False), "cp2", id="by kubeadm", marks=pytest.mark.slow),
        pytest.param(FROM, RECONFIGURE, "w1", id="reconfiguration", marks=pytest.mark.slow),
        pytest.param(FROM, RENEW, "cp2", id="renewal", marks=pytest.mark.slow),
    ],
)
async def test_only_the_node_of_such_a_pod_is_drained(to, options, node):
    model = with_kubelet_setting("maxPods: 200", FROM)
    pod, operator = with_stranded_pod(model, node), Operator(model)
    plan = await operator.plan(to, options)
    assert check(plan) == []
    assert set(drained(plan)) == {node}
    (finding,) = findings_in(plan, "pod-readmission")
    assert finding.startswith("info")
    assert f"shop/archive-{node}-0" in finding
    await operator.apply(plan)
    assert was_evicted(pod)
    assert not has_failed(pod)
    assert await leftovers(model) == []


@pytest.mark.parametrize(
    ("start", "to", "options"),
    [
        pytest.param("v1.33.4", "v1.34.4", Options(), id="etcd first"),
        pytest.param("v1.33.4", "v1.34.4", Options(maintenance=Maintenance(reboot="always")), id="with reboots"),
        pytest.param(FROM, NEXT, Options(two_step=True), id="two steps"),
        pytest.param(FROM, NEXT, Options(one_restart=False), id="kubelets via the endpoint"),
    ],
)
async def test_a_restart_before_the_drain_of_a_minor_upgrade_gets_its_own(start, to, options):
    model = sample(3, 1, start)
    with_stranded_pod(model, "cp2")
    plan = await Operator(model).plan(to, options)
    assert check(plan) == []
    drains = Counter(drained(plan))
    assert drains.pop("cp2") > 1
    assert drains == {"cp1": 1, "cp3": 1, "w1": 1}
    assert all(restart.drained for restart in kubelet_restarts(plan)["cp2"])


async def test_the_checks_and_the_forecast_cover_that_drain_and_no_other():
    model = sample(1, 2, FROM)
    add_pod(model, "archive", "w1", nodeSelector={"disk": "ssd"})
    add_pod(model, "bystander", "w2")
    plan = await Operator(model).plan(PATCH)
    (finding,) = findings_in(plan, "unmanaged-pods")
    assert finding.startswith("blocker")
    assert ("shop/archive" in finding, "bystander" in finding) == (True, False)
    assert plan.steps_of(ForecastDrains)


async def test_without_a_forecast_a_pod_that_no_node_matches_blocks_its_drain():
    operator = Operator(model := with_kubelet_setting("maxPods: 200", FROM))
    add_stateful_set(model, "archive", "w1", pod={"nodeSelector": {"disk": "ssd"}})
    plan = await operator.plan(FROM, RECONFIGURE)
    assert results(plan) == ["info", "blocker"]
    with pytest.raises(PreflightError, match="no node matches"):
        await examine(operator.world(), plan)

    model.node_object(model.nodes["w1"])["metadata"]["labels"]["disk"] = "ssd"
    plan = await operator.plan(FROM, RECONFIGURE)
    assert drained(plan) == results(plan) == []


def with_older_worker():
    """The worker `old` is a minor version behind."""
    model = with_kubelet_setting("maxPods: 200", FROM)
    older = Version.parse("v1.35.4")
    model.add_node(new_node(model.seed, "old", "10.0.9.9", older, older), identity.uid(model.seed, "node", "old"))
    return model


@pytest.mark.parametrize("options", [RENEW, RECONFIGURE], ids=["renewal", "reconfiguration"])
async def test_an_older_worker_that_is_not_drained_does_not_block_apply(options):
    operator = Operator(model := with_older_worker())
    with_stranded_pod(model, "cp1")
    add_pod(model, "bystander", "old")
    plan = await operator.plan(FROM, options)
    assert drained(plan) == ["cp1"]
    await examine(operator.world(), plan)


async def test_the_checks_cover_the_drain_of_an_older_worker_in_a_reconfiguration():
    add_pod(model := with_older_worker(), "archive", "old", nodeSelector={"disk": "ssd"})
    plan = await Operator(model).plan(FROM, RECONFIGURE)
    assert (drained(plan), results(plan, "unmanaged-pods")) == (["old"], ["blocker"])


@pytest.mark.parametrize("options", [NO_DRAIN, replace(RECONFIGURE, drain=False, waivers=NO_DRAIN.waivers)])
async def test_no_drain_blocks(options):
    model = with_kubelet_setting("maxPods: 200", FROM)
    with_stranded_pod(model, "w1")
    plan = await Operator(model).plan(PATCH, options)
    assert (drained(plan), results(plan)) == ([], ["blocker"])


async def test_a_waiver_accepts_that_the_kubelet_fails_the_pod():
    model = sample(1, 1, FROM)
    pod, operator = with_stranded_pod(model, "w1"), Operator(model)
    plan = await operator.plan(PATCH, replace(waiving("pod-readmission"), drain=True))
    assert (drained(plan), results(plan)) == ([], ["waived"])
    await operator.apply(plan)
    assert has_failed(pod)


async def test_a_renewal_ignores_the_workers():
    model = sample(1, 1, FROM)
    with_stranded_pod(model, "w1")
    model.nodes["w1"].health.swaps = ("/swap.img",)
    plan = await Operator(model).plan(FROM, RENEW)
    assert drained(plan) == results(plan) == results(plan, "swap") == []
    model.nodes["cp1"].health.swaps = ("/swap.img",)
    assert results(await Operator(model).plan(FROM, RENEW), "swap") == ["blocker"]


@pytest.mark.slow
async def test_a_pod_that_is_newer_than_the_plan_blocks_until_it_is_planned_again():
    operator = Operator(sample(1, 2, FROM))
    plan = await operator.plan(PATCH)
    pod = with_stranded_pod(operator.model, "w1")
    with pytest.raises(PreflightError, match=r"(?s)pod-readmission.*create a new plan"):
        await operator.apply(plan)
    await operator.apply(await operator.plan(PATCH))
    assert not has_failed(pod)


@pytest.mark.parametrize(
    ("node", "add"),
    [
        pytest.param("w1", with_stranded_pod, id="worker"),
        pytest.param("cp2", with_stranded_pod, id="control plane", marks=pytest.mark.slow),
        pytest.param("w1", partial(with_device, resource="nvidia.com/gpu"), id="GPU", marks=pytest.mark.slow),
    ],
)
async def test_a_resumed_run_leaves_the_kubelet_of_a_new_pod_alone_until_it_is_gone(node, add):
    operator = Operator(model := sample(3 if node == "cp2" else 1, 2, FROM))
    plan = await operator.plan(PATCH)
    when_step_ends(operator, "cp1", "unmark-node", lambda: operator.stop.ask("interrupted"))
    with pytest.raises(StoppedError):
        await operator.apply(plan)
    pod = add(model, node)
    with pytest.raises(StepError, match=pod["metadata"]["name"]):
        await operator.apply(plan)
    assert (has_failed(pod), str(model.nodes[node].kubelet.version)) == (False, FROM)
    assert str(model.nodes["w2"].kubelet.version) == (PATCH if node == "w1" else FROM)

    pod["spec"].pop("nodeSelector", None)
    pod["spec"]["containers"][0].pop("resources", None)
    await operator.apply(plan)
    assert_upgraded(model, PATCH)


@pytest.mark.slow
async def test_a_waiver_does_not_cover_a_pod_that_arrives_during_the_run():
    operator, arrived = Operator(model := sample(1, 2, FROM)), []
    accepted = with_stranded_pod(model, "w1")
    plan = await operator.plan(PATCH, replace(waiving("pod-readmission"), drain=True))
    when_stage_begins(operator, "workers", lambda: arrived.append(with_stranded_pod(model, "w2")))
    with pytest.raises(StepError, match="shop/archive-w2-0"):
        await operator.apply(plan)
    assert [has_failed(pod) for pod in (accepted, *arrived)] == [True, False]


@pytest.mark.slow
async def test_the_rollback_of_a_patch_drains_too():
    operator = Operator(sample(1, 2, FROM))
    await operator.apply(await operator.plan(PATCH))
    pod = with_stranded_pod(operator.model, "w2")
    plan = (await plan_rollback(operator.world(), Options())).plan
    assert drained(plan) == ["w2"]
    await operator.apply(plan)
    assert not has_failed(pod)


@pytest.mark.parametrize(
    ("start", "to", "restarts", "expected"),
    [
        ("v1.33.4", "v1.33.9", 1, ["w1"]),
        ("v1.34.4", "v1.34.6", 1, ["w1"]),
        ("v1.34.4", "v1.34.6", 0, []),
        ("v1.34.4", "v1.34.7", 1, []),
        ("v1.35.1", "v1.35.3", 2, ["w1"]),
        ("v1.35.3", "v1.35.4", 1, []),
        (FROM, PATCH, 1, []),
    ],
)
async def test_a_container_with_a_device_that_has_restarted(start, to, restarts, expected):
    model = sample(1, 2, start)
    with_device(model, "w1", restarts=restarts)
    assert drained(await Operator(model).plan(to)) == expected


@pytest.mark.parametrize(
    ("uses_cdi", "probe_workers", "expected"), [(False, "auto", ["w1"]), (True, "auto", []), (True, "none", ["w1"])]
)
async def test_a_gpu_that_systemd_would_revoke(uses_cdi, probe_workers, expected):
    model = sample(1, 2, FROM)
    pod = with_device(model, "w1", "nvidia.com/gpu")
    pod["spec"]["runtimeClassName"] = "nvidia-cdi" if uses_cdi else "nvidia"
    checked = await check_upgrade(simulated_world(model), RequestedVersion.parse(PATCH), probe_workers=probe_workers)
    assert drained(plan_upgrade(checked)) == expected


async def test_a_drain_would_not_protect_the_pod_of_a_daemon_set():
    model = sample(1, 1, FROM)
    pods_of(model, "log-agent", "w1")[0]["spec"]["nodeSelector"] = {"disk": "ssd"}
    plan = await Operator(model).plan(PATCH)
    assert (drained(plan), results(plan)) == ([], ["warn"])
