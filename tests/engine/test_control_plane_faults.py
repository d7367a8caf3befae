"""A run names a broken control plane before its symptoms, and judges static pods by their kubelets."""

from dataclasses import dataclass, replace

import pytest

from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS, Location
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.workloads.read_health import HealthReader
from kubectl_upgrade.world import FactOutput, Machine
from tests.support.drains import notes, options, upgraded_workers
from tests.support.health_gate import finish, stop
from tests.support.operator import Operator, when_noted, when_stage_begins, when_step_ends
from tests.support.output import lines_with

FAILED_CHECK = "[-]kms-providers failed: reason withheld"
REFUSALS = {
    "no status": 'Pod "etcd-cp1" is invalid: status.qosClass: Invalid value: "BestEffort": field is immutable',
    "no mirror pod": 'pods "etcd-cp1" is forbidden: violates PodSecurity "restricted:latest"',
}


@dataclass
class NodesWithFacts:
    """The simulated nodes, except that cp1 prints the given text for some facts."""

    nodes: object
    texts: dict

    def __getattr__(self, name):
        return getattr(self.nodes, name)

    async def probe(self, machine, facts):
        outputs = dict(await self.nodes.probe(machine, facts))
        if machine.name == "cp1":
            outputs |= {fact: FactOutput(0, text) for fact, text in self.texts.items() if fact in outputs}
        return outputs


def operator_with_facts():
    texts = {}

    class WithFacts(Operator):
        def world(self):
            world = super().world()
            return replace(world, nodes=NodesWithFacts(world.nodes, texts))

    return WithFacts(sample(1, 1, "v1.34.4")), texts


@pytest.mark.parametrize(
    ("health", "named"),
    [
        (f"down kube-apiserver unhealthy {FAILED_CHECK}", "kms-providers"),
        ("down kube-controller-manager exited", "kube-controller-manager"),
    ],
)
async def test_a_wait_for_add_ons_names_the_broken_component_within_a_minute(health, named):
    operator, texts = operator_with_facts()
    model, times = operator.model, {}

    def break_control_plane():
        times["broken"], texts["health"] = model.now, f"{health}\nnow 0"
        pod = model.store.find(DAEMON_SETS, "kube-proxy", "kube-system")["spec"]["template"]["spec"]
        pod["containers"][0]["image"] = "registry.k8s.io/kube-proxy:v1.34.4"
        when_noted(operator, named, lambda: times.update(named=model.now))

    plan = await operator.plan(options=options())
    when_stage_begins(operator, "add-ons", break_control_plane)
    error = await stop(operator, plan)
    assert times["named"] - times["broken"] < 60
    assert len(lines_with(notes(operator), "cp1", named)) == 1
    assert lines_with(error.__notes__[0], "cp1", named)
    assert "cp1" in error.fix


async def test_a_control_plane_node_is_not_finished_while_its_api_server_is_unready():
    operator, texts = operator_with_facts()
    plan = await operator.plan(options=options())
    unready = f"readyz 500 {FAILED_CHECK}\nversion v1.35.4"
    when_step_ends(operator, "cp1", "kubeadm-apply", lambda: texts.update(apiserver=unready))
    error = await stop(operator, plan)
    assert lines_with(error.message, "kube-apiserver", "cp1", FAILED_CHECK)
    assert upgraded_workers(operator) == set()
    texts.clear()
    await finish(operator, plan)


def spoil_mirror_pod(model, fault, node="cp1"):
    pod = model.store.find(PODS, f"etcd-{node}", "kube-system")
    if fault == "no status":
        pod["status"] = {"phase": "Pending"}
    else:
        model.store.delete(Location(PODS, "kube-system", f"etcd-{node}"), pod["metadata"]["uid"])
    model.nodes[node].kubelet.rejection = REFUSALS[fault].replace("cp1", node)


@pytest.mark.parametrize("fault", REFUSALS)
async def test_a_static_pod_that_its_kubelet_reports_as_ready_stops_nothing(fault):
    operator = Operator(sample(1, 1, "v1.34.4"))
    plan = await operator.plan(options=options())
    when_step_ends(operator, "cp1", "kubeadm-apply", lambda: spoil_mirror_pod(operator.model, fault))
    assert lines_with(await finish(operator, plan), "All workloads", "healthy")
    assert len(lines_with(notes(operator), "kube-system/etcd", REFUSALS[fault])) == 1


async def test_a_refusal_is_searched_for_on_one_node_only():
    """A local load balancer runs on every worker, and each search is an ssh request."""
    operator = Operator(sample(3, 1, "v1.34.4"))
    machines = {name: Machine(name, operator.model.nodes[name].address) for name in ("cp1", "cp2", "cp3")}
    for name in machines:
        spoil_mirror_pod(operator.model, "no status", name)
    said = []
    await HealthReader(
        world=operator.world(),
        short_run_id="01234567",
        control_planes=list(machines.values()),
        notify=said.append,
        machines=machines,
    ).cluster()
    assert len(said) == 1


@pytest.mark.parametrize("reported", ["", 'static-pod cp1 kube-system etcd-cp1 {"phase":"Running"}'])
async def test_without_the_word_of_its_kubelet_a_static_pod_has_not_recovered(reported):
    operator, texts = operator_with_facts()
    texts["static-pods"] = reported
    plan = await operator.plan(options=options())
    when_step_ends(operator, "cp1", "kubeadm-apply", lambda: spoil_mirror_pod(operator.model, "no status"))
    assert lines_with((await stop(operator, plan)).message, "kube-system/etcd", "cp1")
