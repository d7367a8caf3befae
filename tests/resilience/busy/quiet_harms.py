"""Harm after which every controller still has the Ready pods that it wants. Only the result can name it."""

from kubectl_upgrade.simulation.resources.api_paths import PODS
from tests.resilience.busy.controllers import cron_job, record_restarts
from tests.resilience.busy.judge import subject
from tests.resilience.busy.subtle_harms import after_last_control_plane
from tests.support import harm
from tests.support.add_ons import daemon_set, repeat
from tests.support.apps import App, evict_by_kubelet, live


def _declare(busy, kind, name):
    """From now on, this is broken for good."""
    busy.observer.broken.add(subject(kind, name))
    busy.record(name, lambda: True)


def jobs_never_start(busy):
    """The next Job of a CronJob lacks a volume, an image, a container or even a pod, and blocks all later ones."""
    reason = busy.random.choice(("ContainerCreating", "ImagePullBackOff", "CreateContainerError", "FailedCreate"))
    cron_job(busy, "backup", 60, lambda: False, obstacle=lambda: reason if busy.harms else "")
    busy.soak_seconds = 600
    after_last_control_plane(busy, 0, lambda: _declare(busy, "CronJob", "shop/backup"))


def component_keeps_exiting(busy):
    """A new component runs for so long each time that the kubelet never backs off."""
    model, seconds = busy.model, busy.random.uniform(605, 700)
    name = busy.random.choice(("kube-controller-manager", "kube-scheduler", "kube-apiserver"))

    def restart():
        record_restarts(model, model.store.find(PODS, f"{name}-cp1", "kube-system"), 1, ran_seconds=seconds)

    def begin():
        _declare(busy, "static pod", f"kube-system/{name}")
        repeat(model, seconds, restart)

    busy.soak_seconds = 2400
    after_last_control_plane(busy, seconds, begin)


def kubelet_keeps_evicting(busy):
    """The canary's new kubelet evicts each pod of an app after some minutes, for its ephemeral storage."""

    def deploy(node):
        app = App(busy.model, "cache", node, space="shop")

        def evict_later(pod):
            busy.model.later(busy.random.uniform(100, 200), lambda: evict_by_kubelet(busy.model, pod))

        busy.on_pod_start[app.label] = evict_later
        evict_later(*app.pods)
        _declare(busy, "Deployment", app.name)

    busy.soak_seconds = 900
    busy.at_first_step("unmark-node", busy.workers, deploy)


def daemon_set_loses_its_nodes(busy):
    """With the new control plane, a controller removes the label that a DaemonSet selects from some or all nodes."""
    model, nodes = busy.model, busy.workers[:3]
    lost = set(nodes[: busy.random.choice((1, 3))])
    daemon_set(model, "ingress", nodes, {"example.org/edge": "true"})
    busy.observer.daemon_nodes["drivers/ingress"] = set(nodes)

    def remove_labels():
        for pod in live(model, "ingress"):
            if (name := pod["spec"]["nodeName"]) in lost:
                del model.node_object(model.nodes[name])["metadata"]["labels"]["example.org/edge"]
                harm.delete(model, PODS, pod)
        busy.record("drivers/ingress", lambda: bool(lost & model.nodes.keys()))

    after_last_control_plane(busy, 0, remove_labels)


def capacity_is_lost_late(busy):
    """Just after the last worker is finished, all workers get a taint, or lose most of their GPUs."""
    model, taints = busy.model, busy.chance(0.5)
    nodes = [model.node_object(model.nodes[name]) for name in busy.workers]
    for node in nodes:
        node["status"] = {"allocatable": {"example.org/gpu": "8"}}

    def lose(line):
        if "effects of the last change" not in line or busy.harms:
            return
        for node in nodes:
            if taints:
                node["spec"].setdefault("taints", []).append({"key": "example.org/no-agent", "effect": "NoSchedule"})
            else:
                node["status"]["allocatable"]["example.org/gpu"] = "1"
        _declare(busy, "", "example.org/no-agent" if taints else "example.org/gpu")

    busy.on_note, busy.drains = lose, busy.setup.add_ons


QUIET_HARMS = (
    jobs_never_start,
    component_keeps_exiting,
    kubelet_keeps_evicting,
    daemon_set_loses_its_nodes,
    capacity_is_lost_late,
)
