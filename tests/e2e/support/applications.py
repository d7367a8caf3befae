"""Observes the workloads of the layout `typical` during a run, as their users would."""

import threading
from contextlib import contextmanager, suppress

from tests.lab import network, service_probe
from tests.lab.errors import LabError
from tests.lab.spec import GATEWAY, REPOSITORY_PORT
from tests.lab.until import until

SERVICES = "/api/v1/namespaces/default/services"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
JOB = "month-end"
# how long the Job keeps working after its node was cordoned
REMAINING_SECONDS = 20


def requests_to_services(lab):
    """Probe the Services web, which has several replicas, and solo, which has one."""
    addresses = {name: lab.api.get(f"{SERVICES}/{name}")["spec"]["clusterIP"] for name in ("web", "solo")}
    return service_probe.probing(str(network.NAMESPACES / network.namespace("cp1")), addresses)


@contextmanager
def every_second(observe):
    """Yields a list, which collects the results of the function while the context lasts."""
    results, stop = [], threading.Event()

    def collect():
        while not stop.wait(1):
            with suppress(OSError, LabError):
                results.append(observe())

    thread = threading.Thread(target=collect)
    thread.start()
    try:
        yield results
    finally:
        stop.set()
        thread.join()


def ready_members(lab):
    """The number of Ready pods of the StatefulSet db. A terminating pod does not count."""
    pods = [pod for pod in _pods(lab, "db") if "deletionTimestamp" not in pod["metadata"]]
    conditions = (condition for pod in pods for condition in pod["status"].get("conditions", []))
    return sum(one["type"] == "Ready" and one["status"] == "True" for one in conditions)


@contextmanager
def long_job(lab):
    """Run a Job that has no retries, and that finishes only some time after its node was cordoned."""
    finished = lab.place.www / JOB
    finished.unlink(missing_ok=True)
    script = f"trap 'exit 1' TERM; until wget -q http://{GATEWAY}:{REPOSITORY_PORT}/{JOB}; do sleep 2; done"
    annotations = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
    container = {"name": "app", "image": "busybox:lab", "args": ["sh", "-c", script]}
    template = {
        "metadata": {"labels": {"app": JOB}, "annotations": annotations},
        "spec": {"restartPolicy": "Never", "containers": [container]},
    }
    lab.api.must("POST", JOBS, {"metadata": {"name": JOB}, "spec": {"backoffLimit": 0, "template": template}})
    until(JOB, 120, lambda: "" if any(pod["status"]["phase"] == "Running" for pod in _pods(lab, JOB)) else "pending")
    node = _pods(lab, JOB)[0]["spec"]["nodeName"]

    def finish_after_cordon():
        if sum(cordoned) >= REMAINING_SECONDS:
            finished.touch()
        return lab.api.get(f"/api/v1/nodes/{node}")["spec"].get("unschedulable", False)

    with every_second(finish_after_cordon) as cordoned:
        yield


def job_succeeded(lab):
    return lab.api.get(f"{JOBS}/{JOB}")["status"].get("succeeded") == 1


def _pods(lab, app):
    return lab.api.get(f"/api/v1/namespaces/default/pods?labelSelector=app%3D{app}")["items"]
