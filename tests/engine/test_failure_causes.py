"""A failed wait or action names its cause, and diagnostics come from the node that is at fault."""

import asyncio
import re
from dataclasses import replace

import pytest

from kubectl_upgrade.engine.remote.failure_causes import FailureCauses
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.model.awaited import Awaited, AwaitedPod
from kubectl_upgrade.model.errors import PreflightError, StepError
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planner.options import Maintenance, Options, Selection
from kubectl_upgrade.simulation.controllers.restarts import reboot
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.world import Machine
from tests.support import golden
from tests.support.drains import add_budget, notes
from tests.support.harm import deploy
from tests.support.health_gate import pods_of, stop
from tests.support.operator import Operator, assert_upgraded, leftovers, when_noted, when_step_begins, when_step_ends
from tests.support.output import lines_with
from tests.support.webhooks import NAME, add_webhook, follow

CNI = 'failed to find plugin "flannel" in path [/opt/cni/bin]'
PANIC = "panic: could not restore state from checkpoint \x1b[2J"


def crash_kubelet(model, name):
    kubelet = model.nodes[name].kubelet
    kubelet.active, kubelet.log = False, [PANIC]


def break_cni(model, *names):
    for name in names:
        model.nodes[name].pod_network_faults["pod"] = CNI


def diagnosed(error):
    return [line.split()[2] for line in lines_with(str(error), "diagnostics from")]


@pytest.mark.slow
async def test_a_kubelet_that_panics_after_a_reboot_is_quoted():
    operator = Operator(sample(1, 2))
    options = Options(availability_probe=False, same_version=True, maintenance=Maintenance(reboot="always"))
    plan = await operator.plan("v1.34.4", options)
    when_step_begins(operator, "w1", "wait-machine", lambda: crash_kubelet(operator.model, "w1"))
    error = await stop(operator, plan)
    golden.check(str(error), "cause on w1", "checkpoint")
    assert "\x1b" not in str(error)
    assert diagnosed(error) == ["w1"]


@pytest.mark.repeated
@pytest.mark.parametrize("case", ["listed", "too small to be listed", "always pulled"])
async def test_a_replacement_that_cannot_pull_its_image_names_the_node_that_has_it(case):
    """The drain of w1 evicts the registry that serves its own image."""
    operator = Operator(sample(1, 2, pods_per_worker=1))
    model, image = operator.model, "example.org/registry:1"
    deploy(model, "registry", "w1")
    holders, run_pod = {"w1"}, model.workloads.run_pod
    if case != "too small to be listed":
        model.node_object(model.nodes["w1"]).setdefault("status", {})["images"] = [{"names": [image]}]

    def pull_and_run(pod):
        container = pod["spec"]["containers"][0]
        if container["image"] != image or pod["spec"]["nodeName"] in holders:
            run_pod(pod)
            return
        container["imagePullPolicy"] = "Always" if case == "always pulled" else "IfNotPresent"
        objects.set_pull_failed(pod, "connection refused")
        model.later(300, lambda: model.store.holds(PODS, pod) and pull_and_run(pod))

    model.workloads.run_pod = pull_and_run
    plan = await operator.plan()
    error = await stop(operator, plan)
    golden.check(str(error).partition("\nw2 cannot pull ")[2].splitlines()[:2], image, "w1")
    if case == "listed":
        source, target = re.search(r"copy the image from (\S+) to (\S+)", str(error)).groups()
        assert source in holders
        holders.add(target)
        await operator.apply(plan)
        assert_upgraded(model)


@pytest.mark.slow
async def test_the_rollout_of_an_add_on_names_the_warning_of_its_pods():
    operator = Operator(sample(1, 2))
    for node in operator.model.nodes.values():
        node.runtime = "cri-o://1.35.1"
    plan = await operator.plan()
    when_step_begins(operator, "cp1", "mark-node", lambda: break_cni(operator.model, "cp1", "w1", "w2"))
    error = await stop(operator, plan)
    assert "add-ons" in error.message
    assert lines_with(str(error), "last warning", "kube-system/coredns", "FailedCreatePodSandBox", "CNI network", CNI)
    assert "k8s_coredns" not in str(error)


@pytest.mark.slow
@pytest.mark.parametrize("has_pdb", [False, True])
async def test_a_drain_blames_the_node_of_the_replacement(has_pdb):
    model = sample(1, 2, pods_per_worker=0)
    deploy(model, "checkout", *["w2"] * (3 if has_pdb else 2))
    if has_pdb:
        add_budget(model, "checkout", 1)
    operator = Operator(model)
    plan = await operator.plan(options=Options(availability_probe=False, drain_seconds=60))
    when_step_begins(operator, "w2", "drain-node", lambda: break_cni(model, "w1"))
    error = await stop(operator, plan)
    assert "drain of w2" in error.message
    assert ("PDB shop/checkout" in error.message) == has_pdb
    assert lines_with(str(error), "last warning", "shop/checkout", "on w1", CNI)
    assert diagnosed(error) == ["w1"]


@pytest.mark.slow
async def test_a_long_wait_says_once_why_a_moved_pod_does_not_start():
    model = sample(1, 2, pods_per_worker=0)
    operator = Operator(model)
    plan = await operator.plan(options=Options(availability_probe=False))

    def repair():
        model.nodes["w1"].pod_network_faults.clear()
        for pod in pods_of(model, "ledger"):
            objects.set_running(pod, running=True)

    def break_until_reported():
        break_cni(model, "w1")
        when_noted(operator, "last warning of payments/ledger", lambda: model.later(60, repair))

    when_step_ends(operator, "w2", "drain-node", break_until_reported)
    await operator.apply(plan)
    assert len(lines_with(notes(operator), "last warning of payments/ledger", CNI)) == 1


@pytest.mark.slow
async def test_a_pool_without_capacity_names_the_cause_on_the_node_that_is_down():
    operator = Operator(sample(1, 2))
    plan = await operator.plan()
    when_step_ends(operator, "cluster", "wait-add-ons", lambda: crash_kubelet(operator.model, "w2"))
    error = await stop(operator, plan)
    assert lines_with(str(error), "cause on w2", "checkpoint"), str(error)
    assert diagnosed(error) == ["w2"]


@pytest.mark.slow
async def test_the_health_gate_names_the_warning_once(operator):
    model = operator.model

    def restart_without_network():
        break_cni(model, "w1")
        (pod,) = pods_of(model, "log-agent", "w1")
        model.workloads.forget(pod)
        model.workloads.start(model.store.find(DAEMON_SETS, "log-agent", "monitoring"), "w1")

    plan = await operator.plan()
    when_step_ends(operator, "w1", "uncordon-node", restart_without_network)
    error = await stop(operator, plan)
    assert len(lines_with(str(error), "last warning", "log-agent", CNI)) == 1
    assert diagnosed(error) == ["w1"]


class Silent:
    """An API server and nodes that accept requests, and never answer."""

    async def probe(self, *_, **__):
        await asyncio.Event().wait()

    list = list_mapped = probe


async def test_the_search_for_a_cause_ends_and_keeps_the_first_error(operator):
    world, notes = replace(operator.world(), cluster=Silent(), nodes=Silent()), []
    journal = await world.state.begin("uid", "sha256:0")
    history = await History.load(journal, world.clock)
    causes = FailureCauses(world, history, notes.append, {"w1": Machine("w1", "192.0.2.21")})
    error = StepError("first").with_awaited(Awaited(pods=[AwaitedPod("shop", "web", "uid", "w1")]))
    began = world.clock.monotonic()
    await causes.explain(error)
    assert str(error) == "first"
    assert world.clock.monotonic() - began <= 150
    golden.check([note.line for note in notes], "w1")


@pytest.mark.slow
async def test_a_failed_action_names_the_cause_on_its_node():
    operator = Operator(sample(1, 1))
    plan = await operator.plan()
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-apply"))
    when_step_begins(operator, "cp1", "kubeadm-apply", lambda: crash_kubelet(operator.model, "cp1"))
    error = await stop(operator, plan)
    assert "kubeadm-apply" in error.message
    assert lines_with(str(error), "cause on cp1", "checkpoint")


@pytest.mark.slow
async def test_a_static_pod_that_kubeadm_has_given_up_on_is_quoted():
    """tests/node/test_restored_pods.py shows that the real action prints such lines."""
    lines = ["down kube-apiserver exited", *["log kube-apiserver 96 Error: open /audit.yaml: no such file"] * 30]
    text = "\n".join(["context deadline exceeded", *map(Tag.HEALTH.line, [*lines, "now 100"])])
    operator = Operator(sample(1, 1))
    operator.model.faults.add(Fault(kind="action-fails", node="cp1", action="kubeadm-apply", text=text))
    error = await stop(operator, await operator.plan())
    assert "context deadline exceeded" in error.message
    assert len(lines_with(str(error), "/audit.yaml")) == 1
    golden.check(error.__notes__[0], "cp1", "kube-apiserver", "/audit.yaml")
    assert diagnosed(error) == ["cp1"]


@pytest.mark.slow
@pytest.mark.parametrize(("node", "action"), [("cp1", "kubeadm-apply"), ("cp2", "kubeadm-node")])
async def test_a_setting_that_kubeadm_has_given_up_on_is_corrected_as_advised(node, action):
    """On cp2, the setting was added after kubeadm had upgraded cp1."""
    operator = Operator(sample(3, 1))
    model, by_kubeadm = operator.model, Options(availability_probe=False, one_restart=False)
    lines = ["down kube-apiserver exited", "log kube-apiserver 96 Error: unknown flag: --mistyped", "now 100"]
    text = "\n".join(map(Tag.HEALTH.line, lines))

    def add_setting():
        model.configuration.extra_args["kube-apiserver"] = {"mistyped": "1"}
        model.publish_configuration()
        model.faults.add(Fault(kind="action-fails", node=node, action=action, phase="kube-apiserver", text=text))

    plan = await operator.plan(options=by_kubeadm)
    when_step_begins(operator, node, action, add_setting)
    assert lines_with(str(await stop(operator, plan)), "kubeadm-config", "abort", "plan again")

    await operator.abort()
    del model.configuration.extra_args["kube-apiserver"]
    model.publish_configuration()
    plan = await operator.plan(options=by_kubeadm)
    assert [entry for entry in plan.preflight if entry.result == "blocker"] == []
    await operator.apply(plan)
    assert_upgraded(model)
    assert await leftovers(model) == []


@pytest.mark.slow
@pytest.mark.parametrize("witness", ["kubelet", "availability probe"])
async def test_a_webhook_that_fails_after_a_reboot_is_named_with_a_way_out(witness):
    operator = Operator(sample(1, 1))
    model, node = operator.model, operator.model.nodes["w1"]
    options = Options(
        availability_probe=witness != "kubelet", same_version=True, maintenance=Maintenance(reboot="always")
    )
    plan = await operator.plan("v1.34.4", options)

    def deadlock():
        add_webhook(model, NAME, "Lease Pod")
        node.health.clock_ahead = 3600  # a symptom that says nothing about the webhook
        if witness == "kubelet":
            node.kubelet.rejection = f'failed calling webhook "{NAME}": connection refused'

    when_step_begins(operator, "w1", "wait-machine", deadlock)
    error = await stop(operator, plan)
    assert NAME not in error.message
    assert lines_with(str(error), witness, NAME)
    assert error.fix.startswith(f'the required webhook "{NAME}"')
    follow(model, error.fix, "Ignore")
    node.health.clock_ahead = 0
    await operator.apply(plan)
    assert await leftovers(model) == []


@pytest.mark.slow
@pytest.mark.parametrize(("app", "quoted"), [("kube-proxy", True), ("web", False)])
async def test_only_an_add_ons_log_is_quoted(app, quoted):
    operator = Operator(sample(1, 2))
    model, start = operator.model, operator.model.workloads.run_pod
    plan = await operator.plan(options=Options(availability_probe=False, drain_seconds=60))

    def run_pod(pod):
        if pod["metadata"]["labels"].get("k8s-app") == app:
            objects.set_crash_looping(pod)
            model.store.touch(pod)
        else:
            start(pod)

    model.workloads.run_pod = run_pod
    for node in model.nodes.values():
        node.kubelet.container_logs[app] = 'E0101 1 run.go:72] "command failed" err="too many open files"'
    error = await stop(operator, plan)
    assert ("too many open files" in str(error)) == quoted
    assert len(lines_with(str(error), "kubectl logs -n", f"-c {app} --previous")) == 1
    assert ("the log of kube-system/kube-proxy" in error.fix) == quoted


@pytest.mark.slow
async def test_the_advice_for_a_dead_worker_leads_to_a_finished_run():
    operator = Operator(sample(1, 3))
    model, plan = operator.model, await operator.plan()
    model.nodes["w2"].boot_seconds = 10**7
    reboot(model, model.nodes["w2"])
    await asyncio.sleep(400)
    with pytest.raises(PreflightError, match="--exclude w2"):
        await operator.apply(plan)
    without = Options(availability_probe=False, selection=Selection(exclude=("w2",)))
    await operator.apply(await operator.plan(options=without))
    assert model.nodes["w3"].kubelet.version > model.nodes["w2"].kubelet.version
