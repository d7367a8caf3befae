"""Calico in a simulated cluster, and which of its nodes receive pods."""

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS
from tests.support.apps import fail
from tests.support.health_gate import pods_of

TIMEOUT = "curl: (28) Timeout was reached"


def add_calico(model, namespace="kube-system"):
    name = "calico-agent"
    calico = objects.workload("DaemonSet", name, namespace, "quay.io/calico/node:v3.31.7", labels={"k8s-app": name})
    calico["spec"]["template"]["spec"]["hostNetwork"] = True
    model.store.add(DAEMON_SETS, calico)
    for node in model.nodes:
        model.workloads.start(calico, node, anywhere=True, at_once=True)


def make_unready(model, *nodes, app="calico-agent"):
    """On these nodes, or on all."""
    for pod in pods_of(model, app):
        if pod["spec"]["nodeName"] in (nodes or model.nodes):
            fail(model, pod, crashes=False)


def isolate_new_pods(model, *nodes):
    """They start and get an address, but reach nothing."""
    for name in nodes or model.nodes:
        model.nodes[name].pod_network_faults |= {"service": TIMEOUT, "dns": "no address"}


def set_taints(operator, node, *keys):
    spec = operator.model.node_object(operator.model.nodes[node])["spec"]
    spec["taints"] = [{"key": key, "effect": "NoSchedule"} for key in keys]


def repair_calico(model):
    for pod in pods_of(model, "calico-agent"):
        objects.set_running(pod, running=True)
    for node in model.nodes.values():
        node.pod_network_faults.clear()
