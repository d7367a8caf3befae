"""What is already wrong with a cluster before the run. None of it is a reason to stop."""

from __future__ import annotations

from kubectl_upgrade.simulation import objects
from kubectl_upgrade.simulation.api_paths import DAEMON_SETS, PODS
from tests.resilience.busy.cluster import BUGGY
from tests.support import harm
from tests.support.apps import App, fail, live, timestamp
from tests.support.workloads import add_pod

_OPTIONAL_PERMISSIONS = (
    "list apiservices",
    "list csinodes",
    "list deployments",
    "list events",
    "list replicasets",
    "list statefulsets",
    "get kafka",
)


def stuck_rollout(busy):
    """Last week's release has never become Ready."""
    busy.some_app().release(BUGGY)


def rollout_without_pods(busy):
    """A quota rejects the pods of last week's release."""
    workloads, start = busy.model.workloads, busy.model.workloads.start

    def start_unless_rejected(owner, *rest, **how):
        image = owner["spec"]["template"]["spec"]["containers"][0]["image"]
        return None if "-too-large" in image else start(owner, *rest, **how)

    workloads.start = start_unless_rejected
    if not (app := busy.some_app()).is_rolling_out:
        app.release("-too-large")


def stuck_daemon_set(busy):
    """The rollout of a DaemonSet has stopped at its first node."""
    release_daemon_set(busy, BUGGY, [busy.random.choice(busy.workers)])


def release_daemon_set(busy, suffix, nodes):
    """Give monitoring/log-agent a new template, and replace its pods on these nodes."""
    model = busy.model
    agent = model.store.find(DAEMON_SETS, "log-agent", "monitoring")
    template = agent["spec"]["template"]
    template["spec"]["containers"][0]["image"] += suffix
    template["metadata"]["labels"]["controller-revision-hash"] += suffix
    for pod in live(model, "log-agent"):
        if pod["spec"]["nodeName"] in nodes:
            harm.delete(model, PODS, pod)
            model.workloads.start(agent, pod["spec"]["nodeName"], anywhere=True)


def crashing_app(busy):
    """An app has no working pod."""
    busy.failing.append(lambda pod: pod["metadata"]["labels"].get("k8s-app") == "abandoned")
    for pod in App(busy.model, "abandoned", "", "", space="team0").pods:
        fail(busy.model, pod)


def restarting_pod(busy):
    """A pod is Ready for two minutes between its crashes."""
    model, app = busy.model, App(busy.model, "leaky", "", space="team1")

    def restart(*, running):
        for pod in filter(lambda pod: pod["status"]["phase"] == "Running", app.pods):
            objects.set_running(pod, running=True) if running else fail(model, pod)
            last = {"terminated": {"startedAt": timestamp(model, 130), "finishedAt": timestamp(model, 10)}}
            container = {**pod["status"]["containerStatuses"][0], "restartCount": 50, "lastState": last}
            pod["status"] = {**pod["status"], "containerStatuses": [container]}
        model.later(120 if running else 300, lambda: restart(running=not running))

    restart(running=True)


def pending_replica(busy):
    """No node has the capacity for one of three replicas."""
    app = App(busy.model, "queue", "", "", space="team2")
    (owner,) = app.replica_sets
    owner["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "none"}
    app.scale(3)
    del owner["spec"]["template"]["spec"]["nodeSelector"]


def dead_worker(busy):
    """The last worker is NotReady, so the plan leaves it out."""
    model, (*others, name) = busy.model, busy.workers
    if not busy.setup.add_ons:
        busy.workers, busy.excluded = tuple(others), (name,)
        model.nodes[name].kubelet.active, model.nodes[name].heartbeat_lost = False, model.now - 3600
        for pod in model.store.pods_on(name):
            if pod["metadata"]["ownerReferences"][0]["kind"] == "ReplicaSet":
                model.workloads.forget(pod)


def bare_pod(busy):
    """Somebody has left a pod without a controller. The plan may delete it, but the summary has to say so."""
    node = busy.random.choice(busy.workers[:-1])
    add_pod(busy.model, "debug", node)
    busy.at_step("drain-node", [node], lambda _: busy.removed.update({"shop/debug": busy.model.now}))


def missing_permissions(busy):
    """The operator lacks permissions that are optional."""
    busy.model.denied.update(busy.random.sample(_OPTIONAL_PERMISSIONS, busy.random.randint(1, 3)))


# each with its probability
MESS = {
    dead_worker: 0.1,
    stuck_rollout: 0.3,
    rollout_without_pods: 0.1,
    stuck_daemon_set: 0.15,
    crashing_app: 0.2,
    restarting_pod: 0.2,
    pending_replica: 0.15,
    bare_pod: 0.1,
    missing_permissions: 0.2,
}
