"""Compares a cluster before and after a run with `kubectl get` alone, as a second opinion on the run's report.

It imports nothing from the plugin. It looks a little earlier and later than the plugin does, so it also names the
objects whose state was changing at the time. The two may disagree about those.
"""

import json
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from tests.lab.host import run
from tests.lab.until import until

RESOURCES = "deployments,replicasets,statefulsets,daemonsets,jobs,pods,nodes,apiservices"
CONTROLLERS = {"Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"}
KINDS = {*CONTROLLERS, "Pod", "Job", "CronJob", "Node", "APIService"}
REPEATED_RESTARTS = 3
# more than the time between the plugin's last comparison and its exit
RECENT_SECONDS = 120


@dataclass
class View:
    """A cluster at one moment. Objects are named like `Deployment default/web`."""

    workloads: set[str] = field(default_factory=set)
    """those that want pods"""
    missing: dict[str, int] = field(default_factory=dict)
    """how many Ready pods each lacks; 1 for a Node or an APIService that is down"""
    restarts: dict[tuple[str, str, str], int] = field(default_factory=dict)
    """by workload, uid of the pod, and container"""
    failed_jobs: set[tuple[str, str]] = field(default_factory=set)
    """by workload and uid"""
    changing: set[str] = field(default_factory=set)


def get(kubectl: Path, kubeconfig: Path) -> View:
    """Read the cluster with one `kubectl get`."""
    argv = [kubectl, "--kubeconfig", kubeconfig, "get", RESOURCES, "--all-namespaces", "--output", "json"]
    objects = []

    def read() -> str:
        objects.extend(json.loads(run(argv, limit=60).out)["items"])
        return ""

    until("kubectl get", 180, read, every=2)
    return view_of(objects, datetime.now(UTC).timestamp())


def view_of(objects, now: float) -> View:
    view, by_uid = View(), {one["metadata"]["uid"]: one for one in objects}
    for one in objects:
        kind, status, name = one["kind"], one.get("status", {}), _top_owner(one, by_uid)
        conditions = {condition["type"]: condition for condition in status.get("conditions") or ()}
        health = conditions.get("Available" if kind == "APIService" else "Ready", {})
        changed = health.get("lastTransitionTime") or one["metadata"]["creationTimestamp"]
        if now - datetime.fromisoformat(changed).timestamp() < RECENT_SECONDS:
            view.changing.add(name)
        if kind in {"Node", "APIService"}:
            view.missing[name] = int(health.get("status") != "True")
        elif kind == "Pod":
            _add_pod(view, name, one, is_ready=health.get("status") == "True")
        elif kind == "Job" and conditions.get("Failed", {}).get("status") == "True":
            view.failed_jobs.add((name, one["metadata"]["uid"]))
        elif kind in CONTROLLERS and not one["metadata"].get("ownerReferences"):
            wanted = status.get("desiredNumberScheduled", one["spec"].get("replicas", 0))
            view.missing[name] = max(wanted - status.get("numberReady", status.get("readyReplicas", 0)), 0)
            if wanted:
                view.workloads.add(name)
    return view


def _add_pod(view: View, name: str, pod, *, is_ready: bool) -> None:
    metadata, status = pod["metadata"], pod["status"]
    if name.startswith("Node "):  # a static pod
        return
    for container in status.get("containerStatuses") or ():
        view.restarts[name, metadata["uid"], container["name"]] = container["restartCount"]
    if status["phase"] == "Failed" or "deletionTimestamp" in metadata:
        view.changing.add(name)
    elif name.startswith("Pod ") and pod["spec"]["restartPolicy"] == "Always":
        view.workloads.add(name)
        view.missing[name] = int(not is_ready)


def _top_owner(one, by_uid) -> str:
    metadata = one["metadata"]
    kind, name = one["kind"], metadata["name"]
    for owner in metadata.get("ownerReferences") or ():
        if owner["uid"] in by_uid:
            return _top_owner(by_uid[owner["uid"]], by_uid)
        kind, name = owner["kind"], owner["name"]
    return f"{kind} {metadata['namespace']}/{name}" if "namespace" in metadata else f"{kind} {name}"


def _restarted(before: View, after: View, times: int) -> set[str]:
    return {key[0] for key, count in after.restarts.items() if count - before.restarts.get(key, 0) >= times}


def worse(before: View, after: View) -> set[str]:
    """What lacks more Ready pods than before, has restarted repeatedly, or has a new failed Job."""
    lacking = {name for name, missing in after.missing.items() if missing > before.missing.get(name, 0)}
    failed = {name for name, _ in after.failed_jobs - before.failed_jobs}
    return lacking | failed | _restarted(before, after, REPEATED_RESTARTS)


def unsettled(before: View, after: View) -> set[str]:
    """What the plugin may have seen in another state."""
    unhealthy_before = {name for name, missing in before.missing.items() if missing}
    return after.changing | unhealthy_before | _restarted(before, after, 1)


def reported(items) -> set[str]:
    """The names in a list of the report's `comparison`, as far as this module compares their kinds."""
    return {f"{one['kind']} {one['name']}" for one in items if one["kind"] in KINDS}
