"""What the kubelet and the CronJob controller do in a busy cluster, beyond the product's own simulation."""

from itertools import count

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import JOBS, PODS
from tests.support import harm
from tests.support.add_ons import is_cordoned, repeat
from tests.support.apps import fail, set_waiting, timestamp
from tests.support.workloads import add_job

# the defaults of successfulJobsHistoryLimit and failedJobsHistoryLimit
_HISTORY_LIMITS = {"Complete": 3, "Failed": 1}


def record_restarts(model, pod, restarts, *, ran_seconds, **how_it_ended):
    """Add to the restartCount of a pod's container, whose last run has just ended."""
    (container,) = pod["status"]["containerStatuses"]
    last = {
        "exitCode": 1,
        "reason": "Error",
        "startedAt": timestamp(model, ran_seconds),
        "finishedAt": timestamp(model),
    }
    container = {**container, "restartCount": container.get("restartCount", 0) + restarts}
    container["lastState"] = {"terminated": last | how_it_ended}
    if "running" in container["state"]:
        container["state"] = {"running": {"startedAt": timestamp(model)}}
    pod["status"] = {**pod["status"], "containerStatuses": [container]}


def exit_repeatedly(model, pod, run_seconds, restarts=0):
    """The container is Ready for this long, and exits. The kubelet restarts it at once, then after 10 to 300 s."""

    def crash():
        if model.store.holds(PODS, pod):
            fail(model, pod)
            _set_restart_count(pod, restarts)
            record_restarts(model, pod, 0, ran_seconds=run_seconds)
            model.later(min(10 * 2 ** (restarts - 1), 300) if restarts else 1, restart)

    def restart():
        last = pod["status"]["containerStatuses"][0].get("lastState", {}).get("terminated", {})
        objects.set_running(pod, running=True)
        record_restarts(model, pod, restarts + 1, ran_seconds=run_seconds, **last)
        exit_repeatedly(model, pod, run_seconds, restarts + 1)

    model.later(run_seconds, crash)


def _set_restart_count(pod, restarts):
    (container,) = pod["status"]["containerStatuses"]
    pod["status"] = {**pod["status"], "containerStatuses": [{**container, "restartCount": restarts}]}


def cron_job(busy, name, every_seconds, fails, obstacle=lambda: ""):
    """The Jobs of a CronJob in `shop`. Each takes two seconds, and fails if `fails` says so.

    `obstacle` returns the reason why a Job cannot start, if any. That Job blocks all later ones.
    """
    model, results = busy.model, busy.observer.job_results.setdefault(f"shop/{name}", [])
    numbers, history = count(), {"Complete": [], "Failed": []}
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": name, "uid": name, "controller": True}

    def start():
        workers = [one.name for one in model.nodes.values() if not one.control_plane and one.kubelet.active]
        node = next((one for one in workers if not is_cordoned(model, one)), None)
        if node is None:
            return False
        label, reason = f"{name}-{next(numbers)}", obstacle()
        job = add_job(model, label, backoffLimit=20 if reason else 0)
        job["metadata"] |= {"ownerReferences": [owner], "creationTimestamp": timestamp(model)}
        if not reason:
            pod = model.workloads.start(job, node, at_once=True)
            model.later(2, lambda: finish(job, pod))
        elif reason != "FailedCreate":
            busy.on_pod_start[label] = lambda pod: set_waiting(pod, reason)
            model.workloads.start(job, node)
        return bool(reason)

    def finish(job, pod):
        result = "Failed" if fails() else "Complete"
        pod["status"] = {"phase": "Failed" if result == "Failed" else "Succeeded"}
        job["status"]["conditions"] = [{"type": result, "status": "True", "lastTransitionTime": timestamp(model)}]
        job["status"]["failed" if result == "Failed" else "succeeded"] = 1
        results.append(result == "Complete")
        history[result].append((job, pod))
        if len(history[result]) > _HISTORY_LIMITS[result]:
            old_job, old_pod = history[result].pop(0)
            harm.delete(model, JOBS, old_job)
            harm.delete(model, PODS, old_pod)

    repeat(model, every_seconds, start)
