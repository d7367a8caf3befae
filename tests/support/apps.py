"""Deployments that are scaled and released, by the rules of Kubernetes' Deployment controller."""

from datetime import timedelta
from math import ceil

from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS, PODS, REPLICA_SETS
from tests.support import harm
from tests.support.add_ons import repeat
from tests.support.health_gate import crash, pods_of

_SYNC_SECONDS = 5


def timestamp(model, seconds_ago=0):
    return f"{model.epoch + timedelta(seconds=model.now - seconds_ago):%Y-%m-%dT%H:%M:%SZ}"


def fail(model, pod, *, crashes=True):
    """Let a pod crash-loop, or fail its readiness probe."""
    objects.set_crash_looping(pod) if crashes else objects.set_running(pod, running=True)
    condition = {"type": "Ready", "status": "False", "lastTransitionTime": timestamp(model)}
    pod["status"] = {**pod["status"], "conditions": [condition]}


def set_waiting(pod, reason):
    """The pod's container cannot be created."""
    pod["status"] = {"phase": "Pending", "containerStatuses": [{"state": {"waiting": {"reason": reason}}}]}


def evict_by_kubelet(model, pod):
    """The pod stays in the API, and its ReplicaSet starts another one on the same node."""
    if model.store.holds(PODS, pod):
        pod["status"] = {"phase": "Failed", "reason": "Evicted"}
        model.workloads.start(model.workloads.controller(pod), pod["spec"]["nodeName"])


def restart_forever(model, pod, run_seconds, restarts=0, last_run=None):
    """The container is Ready for `run_seconds`, and exits. The back-off doubles from 10 s up to 300 s."""
    started = timestamp(model)

    def report(state, last, *, ready):
        container = {"restartCount": restarts, "state": state, "lastState": {"terminated": last} if last else {}}
        container["name"] = pod["spec"]["containers"][0]["name"]
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": timestamp(model)}
        pod["status"] = {"phase": "Running", "conditions": [condition], "containerStatuses": [container]}

    def exit_():
        if model.store.holds(PODS, pod):
            run = {"startedAt": started, "finishedAt": timestamp(model)}
            report({"waiting": {"reason": "CrashLoopBackOff"}}, run, ready=False)
            back_off = min(10 * 2 ** (restarts - 1), 300) if restarts else 1
            model.later(back_off, lambda: restart_forever(model, pod, run_seconds, restarts + 1, run))

    report({"running": {"startedAt": started}}, last_run, ready=True)
    model.later(run_seconds, exit_)


def image_of(pod):
    return pod["spec"]["containers"][0]["image"]


def live(model, app):
    return [pod for pod in pods_of(model, app) if "deletionTimestamp" not in pod["metadata"]]


class App:
    """A Deployment with the default maxSurge and maxUnavailable of 25%."""

    def __init__(self, model, name, *nodes, space):
        self.model, self.label, self.name = model, name, f"{space}/{name}"
        self.deployment = harm.deploy(model, name, *nodes, space=space)
        self.replica_sets = [model.workloads.replica_set(self.deployment)]
        self.changed_at = 0
        self._set_progress("NewReplicaSetAvailable")

    @property
    def desired(self):
        return self.deployment["spec"]["replicas"]

    @property
    def pods(self):
        return live(self.model, self.label)

    @property
    def ready(self):
        return sum(map(objects.is_ready, self.pods))

    @property
    def is_rolling_out(self):
        return len(self.replica_sets) > 1

    def scale(self, replicas):
        self.deployment["spec"]["replicas"], self.changed_at = replicas, self.model.now
        while self._total > replicas + (ceil(replicas / 4) if self.is_rolling_out else 0):
            largest = max(self.replica_sets, key=_size)
            self._resize(largest, _size(largest) - 1)
        self._resize(self.replica_sets[0], _size(self.replica_sets[0]) + max(replicas - self._total, 0))

    def delete(self):
        self.scale(0)
        for owner in self.replica_sets:
            harm.delete(self.model, REPLICA_SETS, owner)
        harm.delete(self.model, DEPLOYMENTS, self.deployment)

    def release(self, suffix, *, recreate=False):
        """Roll out an image with this suffix."""
        spec = self.deployment["spec"]
        spec["template"]["spec"]["containers"][0]["image"] += suffix
        spec["strategy"] = {"type": "Recreate" if recreate else "RollingUpdate"}
        self.replica_sets.append(self.model.workloads.replica_set(self.deployment))
        self.replica_sets[-1]["spec"]["replicas"] = 0
        for owner in self.replica_sets[:-1] if recreate else ():
            self._resize(owner, 0)
        self._set_progress("ReplicaSetUpdated")
        repeat(self.model, _SYNC_SECONDS, self._roll)

    @property
    def _total(self):
        return sum(map(_size, self.replica_sets))

    def _roll(self):
        *old, new = self.replica_sets
        room = max(self.desired + ceil(self.desired / 4) - self._total, 0)
        self._resize(new, min(_size(new) + room, self.desired))
        minimum = self.desired - self.desired // 4
        for owner in old:
            spare = self._total - minimum - (_size(new) - self._ready_in(new))
            self._resize(owner, _size(owner) - max(min(spare, _size(owner) - self._ready_in(owner)), 0))
            self._resize(owner, _size(owner) - max(min(self.ready - minimum, _size(owner)), 0))
        if self._total == self._ready_in(new) == self.desired:
            self.replica_sets = [new]
            self._set_progress("NewReplicaSetAvailable")
        return not self.is_rolling_out

    def _pods_in(self, owner):
        return [pod for pod in self.pods if pod["metadata"]["name"].startswith(owner["metadata"]["name"])]

    def _ready_in(self, owner):
        return sum(map(objects.is_ready, self._pods_in(owner)))

    def _resize(self, owner, replicas):
        """A ReplicaSet deletes its unready pods first."""
        if replicas != _size(owner):
            owner["spec"]["replicas"], self.changed_at = replicas, self.model.now
            pods = sorted(self._pods_in(owner), key=objects.is_ready, reverse=True)
            for pod in pods[replicas:]:
                harm.delete(self.model, PODS, pod)
            for _ in range(replicas - len(pods)):
                self.model.workloads.start(owner)

    def _set_progress(self, reason):
        self.deployment["status"]["conditions"] = [{"type": "Progressing", "status": "True", "reason": reason}]


def break_by_release(app):
    """Its owners replace all of its pods with ones that crash. The health gate does not stop a run for that."""
    workloads, spec = app.model.workloads, app.deployment["spec"]
    spec["template"]["spec"]["containers"][0]["image"] += "-bug"
    spec["strategy"] = {"type": "Recreate"}
    app.deployment["status"]["conditions"] = [{"type": "Progressing", "status": "True", "reason": "ReplicaSetUpdated"}]
    old, new = app.pods, workloads.replica_set(app.deployment)
    app.replica_sets[0]["spec"]["replicas"] = 0
    app.replica_sets.append(new)
    for pod in old:
        harm.delete(app.model, PODS, pod)
        workloads.start(new, pod["spec"]["nodeName"], at_once=True)
    crash(app.model, app.label)


def _size(replica_set):
    return replica_set["spec"]["replicas"]
