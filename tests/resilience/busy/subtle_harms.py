"""Harm that no gate can be sure to stop for. The stops are only counted, but a finished run has to name the damage."""

from kubectl_upgrade.simulation.controllers.restarts import leave
from tests.resilience.busy.controllers import cron_job, exit_repeatedly
from tests.resilience.busy.harms import silence
from tests.resilience.busy.mess import restarted_recently
from tests.support.apps import App, fail
from tests.support.workloads import add_stateful_set

# the defaults of a readiness probe: periodSeconds times failureThreshold
_PROBE_SECONDS = 10 * 3


def after_last_control_plane(busy, seconds, action):
    left = {node.name for node in busy.model.control_planes}

    def count_down(name):
        left.remove(name)
        if not left:
            busy.model.later(seconds, action)

    busy.at_step(busy.control_plane_step, left, count_down)


def slow_crash_loop(busy):
    """An operator lacks an API. It is Ready until it gives up waiting for its caches, and is then restarted."""
    model, seconds = busy.model, busy.random.uniform(65, 150)
    app = App(model, "operator", busy.random.choice(busy.workers), space="shop")

    def remove_api():
        busy.record(app.name, lambda: True)
        busy.observer.exiting_apps.add(app.label)
        busy.on_pod_start[app.label] = lambda pod: exit_repeatedly(model, pod, seconds)
        for pod in app.pods:
            exit_repeatedly(model, pod, seconds)

    busy.soak_seconds = 600
    after_last_control_plane(busy, 0, remove_api)


def failing_jobs(busy):
    """Each Job of a CronJob uses an API that is gone."""
    cron_job(busy, "backup", 60, lambda: bool(busy.harms))
    after_last_control_plane(busy, 0, lambda: busy.record("shop/backup", lambda: True))


def drain_breaks_dependency(busy):
    """A drain moves a secret store, which comes back Ready, but sealed. Its clients crash wherever they run."""
    home = busy.random.choice(busy.workers[:-1])
    add_stateful_set(busy.model, "secrets", home)
    clients = [
        App(busy.model, f"client{n}", *busy.workers[-2:], space="shop") for n in range(busy.random.randint(1, 4))
    ]

    def break_clients():
        for app in clients:
            busy.break_app(app)

    busy.drains, delay = True, busy.random.uniform(5, 60)
    busy.at_step("drain-node", [home], lambda _: busy.model.later(delay, break_clients), ended=False)


def kubelet_breaks_grown_app(busy):
    """An app grows from two replicas to eight. Then its pods crash on the first workers that the run has finished."""
    app = App(busy.model, "cart", *busy.workers[-2:], space="shop")

    def crash_on(name):
        for pod in app.pods:
            if pod["spec"].get("nodeName") == name:
                fail(busy.model, pod)
                busy.record(app.name, lambda pod=pod: pod in app.pods, node=name)

    busy.drains = False
    busy.at_start(lambda: app.scale(8))
    busy.at_step("unmark-node", busy.workers[:3], crash_on)


def api_breaks_app_that_had_restarted(busy):
    """The app serves, although it has restarted a few times shortly before the run."""
    app = restarted_recently(busy, "scheduler")
    after_last_control_plane(busy, 0, lambda: busy.break_app(app))


def api_breaks_app_after_probe(busy):
    """The app stays Ready until its probe has failed. The result has to name it, even if no other step follows."""
    app = App(busy.model, "cart", "", "", space="shop")

    def cause():
        busy.inevitable.add(("Deployment", app.name))
        busy.record(app.name, lambda: True)
        busy.model.later(_PROBE_SECONDS, lambda: busy.break_app(app, crashes=False))

    after_last_control_plane(busy, 0, cause)


def api_breaks_app_much_later(busy):
    """The app works until it has to renew a watch, which takes up to ten minutes."""
    app = App(busy.model, "cart", "", "", space="shop")
    busy.soak_seconds = 600
    after_last_control_plane(busy, busy.random.uniform(0, 600), lambda: busy.break_app(app))


def api_breaks_app_that_is_restarted(busy):
    """The app's owners restart it whenever they notice, which may be before the run has noticed."""
    app = App(busy.model, "cart", "", "", space="shop")

    def break_app():
        busy.break_app(app)
        busy.model.later(busy.random.expovariate(1 / 60), lambda: app.release("-restarted", recreate=True))

    after_last_control_plane(busy, 0, break_app)


def canary_is_lost_during_pause(busy):
    """The canary hangs and is deleted. The run is resumed after the Events about that have expired."""
    model = busy.model

    def lose(name):
        model.later(600, lambda: silence(busy, name))
        model.later(900, lambda: name in model.nodes and leave(model, model.nodes[name]))

    busy.pause_seconds = 4800
    busy.at_first_step("unmark-node", busy.workers, lose)


SUBTLE_HARMS = (
    slow_crash_loop,
    failing_jobs,
    drain_breaks_dependency,
    kubelet_breaks_grown_app,
    api_breaks_app_that_had_restarted,
    api_breaks_app_after_probe,
    api_breaks_app_much_later,
    api_breaks_app_that_is_restarted,
    canary_is_lost_during_pause,
)
