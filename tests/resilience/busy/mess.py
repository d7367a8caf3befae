"""What is already wrong with a cluster before the run. None of it is a reason to stop."""

from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, PODS
from tests.resilience.busy.cluster import BUGGY, ROLLBACK
from tests.resilience.busy.controllers import exit_repeatedly, record_restarts
from tests.support import harm
from tests.support.apps import App, fail, live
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
    agent["metadata"]["generation"] += 1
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
    (pod,) = app.pods
    record_restarts(model, pod, 50, ran_seconds=120)
    exit_repeatedly(model, pod, 120, restarts=50)
    busy.observer.exiting_apps.add(app.label)
    busy.on_pod_start[app.label] = lambda new: exit_repeatedly(model, new, 120)


def restarted_recently(busy, name="indexer"):
    """An app has restarted a few times, last just before the run, and serves. Returns it."""
    app = App(busy.model, name, "", "", space="team3")
    for pod in app.pods:
        record_restarts(busy.model, pod, 4, ran_seconds=busy.random.uniform(1, 30))
    return app


def pending_replica(busy):
    """No node has the capacity for one of three replicas."""
    app = App(busy.model, "queue", "", "", space="team2")
    (owner,) = app.replica_sets
    owner["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "none"}
    app.scale(3)
    del owner["spec"]["template"]["spec"]["nodeSelector"]


def dead_worker(busy):
    """The last worker is NotReady, so the plan leaves it out. A rollback cannot, because of the version skew."""
    model, (*others, name) = busy.model, busy.workers
    if not busy.setup.add_ons and busy.kind != ROLLBACK:
        busy.workers, busy.excluded = tuple(others), (name,)
        model.nodes[name].kubelet.active, model.nodes[name].heartbeat_lost = False, model.now - 3600
        for pod in model.store.pods_on(name):
            if pod["metadata"]["ownerReferences"][0]["kind"] == "ReplicaSet":
                model.workloads.forget(pod)


def bare_pod(busy):
    """Somebody has left a pod without a controller. The plan may delete it."""
    add_pod(busy.model, "debug", busy.random.choice(busy.workers[:-1]))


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
    restarted_recently: 0.2,
    pending_replica: 0.15,
    bare_pod: 0.1,
    missing_permissions: 0.2,
}
