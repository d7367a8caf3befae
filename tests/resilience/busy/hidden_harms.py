"""Harm that looks like somebody else's fault. Each case would abuse one of the gate's excuses if that were wider."""

from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS
from tests.resilience.busy.cluster import BUGGY
from tests.resilience.busy.harms import add_api_service, crash_agent, silence
from tests.resilience.busy.mess import release_daemon_set
from tests.resilience.busy.others import node_repair
from tests.support import harm
from tests.support.add_ons import is_cordoned
from tests.support.apps import App, fail, image_of, live


def _during_soak(busy, action):
    """Call `action` with the canary's name, long after the control plane's upgrade."""
    busy.soak_seconds, delay = 300, busy.random.uniform(200, 260)
    busy.at_first_step("unmark-node", busy.workers, lambda name: busy.model.later(delay, lambda: action(name)))


def kube_proxy_crashes_late(busy):
    """The new kube-proxy runs out of memory on a worker that the run has not reached."""

    def crash(_):
        for pod in live(busy.model, "kube-proxy"):
            if pod["spec"]["nodeName"] == busy.workers[-1]:
                fail(busy.model, pod)
                busy.record("kube-system/kube-proxy", lambda pod=pod: busy.model.store.holds(PODS, pod))

    _during_soak(busy, crash)


def api_service_fails_late(busy):
    """The new API server loses its connection to an aggregated API, and cannot open another."""
    break_service = add_api_service(busy)
    _during_soak(busy, lambda _: break_service())


def canary_breaks_daemon_set_late(busy):
    """A DaemonSet's pod crashes with the new kubelet, but only after minutes."""
    _during_soak(busy, lambda name: crash_agent(busy, name))


def api_breaks_many_apps_late(busy):
    """The apps of several teams lose their watches, all on a worker that the run has not reached."""
    apps = [App(busy.model, f"watcher{n}", busy.workers[-1], space=f"team{n % 4}") for n in range(7)]

    def break_apps(_):
        # a pod that has moved may be on the canary
        if all(pod["spec"].get("nodeName") == busy.workers[-1] for app in apps for pod in app.pods):
            for app in apps:
                busy.break_app(app)

    _during_soak(busy, break_apps)


def _app_that_cannot_move(busy):
    """An app on the worker after the canary. Its image has left the registry, so no new pod of it starts."""
    app, home = App(busy.model, "archive", busy.workers[1], space="shop"), busy.workers[1]

    def lose_image(_):
        if any(pod["spec"].get("nodeName") == home for pod in app.pods):
            busy.break_app(app, only_new_pods=True)

    busy.drains = True
    busy.at_step("drain-node", [home], lose_image, ended=False)
    return app


def _keep_on_last_worker(busy, app):
    """The scheduler happens to choose this worker for each new pod."""
    workloads, start, last = busy.model.workloads, busy.model.workloads.start, busy.workers[-1]

    def start_on_last_worker(owner, node="", **how):
        if owner in app.replica_sets and last in busy.model.nodes and not is_cordoned(busy.model, last):
            node = last
        return start(owner, node, **how)

    workloads.start = start_on_last_worker


def moved_pod_fails_on_untouched_worker(busy):
    """The replacement of an evicted pod lands on a worker that the run has not reached, and fails there."""
    busy.soak_seconds = 300
    _keep_on_last_worker(busy, _app_that_cannot_move(busy))


def broken_pod_is_deleted(busy):
    """The new API server breaks an app. Minutes later, somebody deletes its pod, and the next one fails as well."""
    model, app = busy.model, App(busy.model, "billing", busy.workers[-1], space="shop")
    _keep_on_last_worker(busy, app)

    def break_app():
        busy.break_app(app)
        model.later(360, lambda: [model.workloads.end(pod) for pod in app.pods])

    busy.soak_seconds, busy.drains = 120, True
    busy.at_first_step("drain-node", busy.workers, lambda _: break_app(), ended=False)


def flapping_pod_is_evicted_for_good(busy):
    """A pod fails its probe for a minute, just before the drain that really takes it down."""
    model, app = busy.model, _app_that_cannot_move(busy)
    (pod,) = app.pods

    def flap():
        fail(model, pod, crashes=False)
        model.later(60, lambda: objects.set_running(pod, running=True))

    busy.soak_seconds = 300
    busy.at_first_step("unmark-node", busy.workers, lambda _: model.later(280, flap))


def api_breaks_finished_release(busy):
    """A release gets through just before the control plane's upgrade, which then breaks all its pods."""
    app = App(busy.model, "billing", "", space="shop")

    def break_app(_):
        is_hidden = not busy.model.denied.isdisjoint({"list deployments", "list replicasets"})
        busy.break_app(app, undecidable=app.is_rolling_out or is_hidden)

    busy.at_start(lambda: app.release("-next"))
    busy.at_first_step(busy.control_plane_step, ["cp1"], break_app)


def api_breaks_part_of_release(busy):
    """A DaemonSet's release works, and has reached two workers. The new API server breaks its pod on one of them."""
    model, nodes = busy.model, busy.workers[-2:]

    def release(_):
        if set(nodes) <= model.nodes.keys() and not any(BUGGY in image_of(pod) for pod in live(model, "log-agent")):
            release_daemon_set(busy, "-new", nodes)
            model.later(5, lambda: crash_agent(busy, nodes[0]))

    busy.at_first_step(busy.control_plane_step, ["cp1"], release, ended=False)


def kubelet_rejects_daemon_pod(busy):
    """A DaemonSet loses its pod on an upgraded worker, and an admission policy rejects the replacement."""
    model = busy.model

    def remove_agent(name):
        for pod in live(model, "log-agent"):
            if pod["spec"]["nodeName"] == name and objects.is_ready(pod):
                harm.delete(model, PODS, pod)
                busy.record("monitoring/log-agent", lambda: name in model.nodes, node=name)

    busy.at_first_step("unmark-node", busy.workers, remove_agent)


def worker_is_lost_before_takeover(busy):
    """A finished worker hangs, and the client dies. Its Node is gone when a client without the journal takes over."""
    model = busy.model

    def lose(name):
        silence(busy, name)
        busy.takeover_seconds = 400
        model.faults.add(Fault(kind="client-kill", call="cluster.get", nth=1))
        model.later(300, lambda: name in model.nodes and leave(model, model.nodes[name]))

    busy.soak_seconds = 300
    busy.at_first_step("unmark-node", busy.workers[1:], lambda name: model.later(3, lambda: lose(name)))


def broken_workers_look_scaled_down(busy):
    """Each new kubelet hangs. A controller replaces those workers, and announces that like a scale-down."""
    busy.repairs_are_announced = True
    node_repair(busy)
    busy.at_step(busy.worker_step, busy.workers, lambda name: silence(busy, name, before_finish=True))


HIDDEN_HARMS = (
    kube_proxy_crashes_late,
    api_service_fails_late,
    canary_breaks_daemon_set_late,
    api_breaks_many_apps_late,
    moved_pod_fails_on_untouched_worker,
    broken_pod_is_deleted,
    flapping_pod_is_evicted_for_good,
    api_breaks_finished_release,
    api_breaks_part_of_release,
    kubelet_rejects_daemon_pod,
    worker_is_lost_before_takeover,
    broken_workers_look_scaled_down,
)
