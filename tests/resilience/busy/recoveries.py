"""What fails during the run and recovers, or is still starting at its end. None of it is worse than before."""

from kubectl_upgrade.simulation.resources import objects
from tests.resilience.busy.controllers import cron_job, record_restarts
from tests.support import harm
from tests.support.apps import App, timestamp
from tests.support.workloads import add_pod, add_replica


def one_failed_job(busy):
    """One Job of a CronJob fails because the API server restarts."""
    pending = []
    cron_job(busy, "sync", 60, lambda: bool(pending and pending.pop()))
    busy.at_step(busy.control_plane_step, ["cp1"], pending.append, ended=False)


def init_container_waits(busy):
    """After a drain, an init container exits several times until its database responds."""
    app = App(busy.model, "orders", "", space="team1")
    waited = {"restartCount": busy.random.randint(3, 5), "state": {"terminated": {"exitCode": 0}}}
    busy.on_pod_start[app.label] = lambda pod: pod.update(status={**pod["status"], "initContainerStatuses": [waited]})


def controller_exits_without_api(busy):
    """A controller exits several times while an API server restarts."""
    app = App(busy.model, "elector", "cp1", space="team2")

    def restart(_):
        for pod in filter(objects.is_ready, app.pods):
            record_restarts(busy.model, pod, 3, ran_seconds=busy.random.uniform(5, 30))

    busy.at_step(busy.control_plane_step, ["cp1"], restart)


def _finish(busy, pod, phase):
    pod["metadata"]["creationTimestamp"], pod["status"] = timestamp(busy.model), {"phase": phase}
    busy.observer.harmless_failures.add(pod["metadata"]["uid"])


def retried_step(busy):
    """A step of a workflow succeeds at its second attempt."""

    def run(node):
        owner = ("argoproj.io/v1alpha1", "Workflow")
        for number, phase in enumerate(("Failed", "Succeeded")):
            pod = add_replica(busy.model, "etl", f"etl-load-{number}", node, owner=owner, restartPolicy="Never")
            _finish(busy, pod, phase)

    busy.at_first_step("unmark-node", busy.workers, run)


def failed_test(busy):
    """Somebody runs a test in a pod, and it fails."""

    def run(node):
        _finish(busy, add_pod(busy.model, "unit-tests", node, restartPolicy="Never"), "Failed")

    busy.at_first_step("unmark-node", busy.workers, run)


def late_scale_up(busy):
    """Near the end, an autoscaler adds a replica that needs a minute or two to start, sometimes the first one."""
    app = App(busy.model, "burst", *[""] * busy.random.choice((0, 2)), space="team3")

    def scale(_):
        harm.start_slowly(busy.model, {app.label: busy.random.uniform(50, 110)})
        app.scale(app.desired + 1)

    busy.at_step("unmark-node", busy.workers[-1:], scale)


# each with its probability
RECOVERIES = {
    one_failed_job: 0.2,
    init_container_waits: 0.2,
    controller_exits_without_api: 0.2,
    retried_step: 0.2,
    failed_test: 0.2,
    late_scale_up: 0.2,
}
