"""What people and controllers do during the run. None of it is a reason to stop. The rates are assumptions."""

from __future__ import annotations

from kubectl_upgrade.model.names import RUN_LABEL
from kubectl_upgrade.simulation import objects
from kubectl_upgrade.simulation.api_paths import PODS
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.node_events import record_node_event
from kubectl_upgrade.simulation.restarts import join, leave
from tests.resilience.busy.cluster import BUGGY
from tests.resilience.busy.mess import release_daemon_set
from tests.support.add_ons import is_cordoned, repeat
from tests.support.apps import fail, live
from tests.support.autoscaler import scale_down
from tests.support.workloads import add_pod


def churn(busy):
    """Pods fail a probe for a while, autoscalers change replicas, apps are deleted, and CI jobs come and go."""
    model, random = busy.model, busy.random

    def flap():
        for pod in list(filter(objects.is_ready, random.choice(busy.apps).pods))[:1]:
            fail(model, pod, crashes=False)
            model.later(random.uniform(15, 90), lambda pod=pod: recover(pod))

    def recover(pod):
        if not busy.is_failing(pod) and pod["metadata"]["uid"] not in busy.broken_by_others:
            objects.set_running(pod, running=True)

    def scale():
        if (app := random.choice(busy.apps)).desired:
            app.scale(random.randint(1, 4))

    def ci_job():
        if (node := random.choice(busy.workers)) in model.nodes and not is_cordoned(model, node):
            name = f"runner-{random.getrandbits(32):x}"
            add_pod(model, name, node, seconds=random.uniform(30, 180), restartPolicy="Never")

    busy.every(90, flap)
    busy.every(300, scale)
    busy.every(1800, lambda: random.choice(busy.apps).delete())
    busy.every(300, ci_job)


def _release(busy, suffix, seconds):
    """A rollout with Recreate leaves no pod that could show harm, so the victim always gets a rolling update."""
    app = busy.some_app()
    recreate = app is not busy.victim and busy.chance(0.5)

    def release():
        if app.desired and not app.is_rolling_out:
            app.release(suffix, recreate=recreate)

    busy.at_first_step("mark-node", ["cp1"], lambda _: busy.model.later(seconds, release))


def good_release(busy):
    """A release that works, often while the control plane is upgraded."""
    _release(busy, "-next", busy.random.choice((0, busy.random.uniform(0, 400))))


def buggy_release(busy):
    """A release whose pods crash."""
    _release(busy, BUGGY, busy.random.uniform(0, 400))


def daemon_set_release(busy):
    """A release of a DaemonSet, which either reaches every node or crashes on the first one."""
    suffix, nodes = (BUGGY, [busy.random.choice(busy.workers)]) if busy.chance(0.5) else ("-next", [*busy.model.nodes])

    def release():
        # some harms edit these pods instead of their template, and new pods would not need what is lost
        specs = [pod["spec"] for pod in live(busy.model, "log-agent")]
        if not any(word in str(specs) for word in (BUGGY, "nodeSelector", "resources")):
            release_daemon_set(busy, suffix, nodes)

    busy.at_first_step("mark-node", ["cp1"], lambda _: busy.model.later(busy.random.uniform(0, 300), release))


def failure_elsewhere(busy):
    """An app fails for good on a worker that the run has not reached, minutes after the last control plane node."""
    model, began, reached = busy.model, set(), set()

    def fail_an_app():
        for app in busy.apps:
            pods, moved = app.pods, any(pod["metadata"]["uid"] not in began for pod in app.pods)
            if len(pods) == 1 and not moved and app is not busy.victim and pods[0]["spec"]["nodeName"] not in reached:
                busy.failing.append(lambda pod, label=app.label: pod["metadata"]["labels"].get("k8s-app") == label)
                busy.broken_by_others.add(pods[0]["metadata"]["uid"])
                app.changed_at = model.now
                return fail(model, pods[0])
        return None

    began.update(pod["metadata"]["uid"] for pod in model.store.within(PODS) if objects.is_ready(pod))
    busy.at_step("mark-node", busy.workers, reached.add, ended=False)
    busy.at_first_step("wait-node", busy.workers, lambda _: model.later(busy.random.uniform(120, 200), fail_an_app))


def _remove(busy, name, how):
    if name in busy.model.nodes and len(busy.removed) < 2 and not busy.setup.add_ons:
        busy.removed[name] = busy.model.now + 60
        how(busy.model, name)


def autoscaler_removes_drained_worker(busy):
    """A drained worker looks unneeded, so the cluster autoscaler removes it at some point of its upgrade."""

    def remove(name):
        if name in busy.model.nodes and is_cordoned(busy.model, name):
            _remove(busy, name, scale_down)

    delay = busy.random.uniform(0, 60 if busy.reboots else 12)
    busy.at_step("drain-node", [busy.random.choice(busy.workers)], lambda n: busy.model.later(delay, lambda: remove(n)))


def autoscaler_removes_any_worker(busy):
    """The cluster autoscaler drains and removes a worker, before or after its turn."""
    name = busy.random.choice(busy.workers)
    busy.model.later(busy.random.uniform(200, 800), lambda: _remove(busy, name, scale_down))


def spot_interruption(busy):
    """The cloud reclaims a machine that the run is not working on, without any notice."""

    def terminate(model, name):
        node = model.nodes[name]
        node.up = node.kubelet.active = False
        model.settle(node)
        # the cloud controller deletes the Node as soon as it is NotReady
        model.later(48, lambda: name in model.nodes and leave(model, node))

    def reclaim(name):
        node = busy.model.nodes.get(name)
        if node and RUN_LABEL not in busy.model.node_object(node)["metadata"]["labels"]:
            _remove(busy, name, terminate)

    busy.model.later(busy.random.uniform(200, 800), lambda: reclaim(busy.random.choice(busy.workers)))


def node_repair(busy):
    """A controller deletes each worker that has been NotReady for some minutes, and starts a new machine."""
    model, patience = busy.model, busy.random.uniform(150, 400)
    busy.repairs_are_announced = busy.chance(0.3)

    def replace_broken_workers():
        for node in [*model.nodes.values()]:
            if not node.control_plane and node.heartbeat_lost and model.now - node.heartbeat_lost > patience:
                if busy.repairs_are_announced:
                    record_node_event(model, node.name, "ScaleDown")
                leave(model, node)
                old, number = node.kubelet.reported, int(node.name[1:]) + 100
                join(model, new_node(model.seed, f"w{number}", f"198.18.1.{number % 250}", old, old))
                model.workloads.schedule_pending()

    if not busy.setup.add_ons:  # some of those nodes take longer than that to boot
        busy.at_first_step("mark-node", ["cp1"], lambda _: repeat(model, 20, replace_broken_workers))


def killed_client(busy):
    """The client dies, and the run is resumed or taken over some minutes later."""
    kill = Fault(kind="client-kill", call="cluster.get", nth=busy.random.randint(1, 400))
    busy.at_first_step("mark-node", ["cp1"], lambda _: busy.model.faults.add(kill))


# each with its probability
OTHERS = {
    churn: 1,
    good_release: 0.4,
    buggy_release: 0.4,
    daemon_set_release: 0.2,
    failure_elsewhere: 0.5,
    autoscaler_removes_drained_worker: 0.25,
    autoscaler_removes_any_worker: 0.2,
    spot_interruption: 0.1,
    node_repair: 0.5,
    killed_client: 0.15,
}
