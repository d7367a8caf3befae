"""Reads pods as replicas of workloads: their owner, whether they are Ready, and the desired number."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import datetime
from functools import lru_cache
from math import inf
from sys import intern
from typing import NamedTuple

from kubectl_upgrade.facts.pods.read import MIRROR, controller, qualified_kind
from kubectl_upgrade.facts.raw_objects import condition_of, is_ready
from kubectl_upgrade.model.cluster.workloads import may_serve_without_restarts
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.workloads.health import (
    ADD_ONS,
    DAEMON_SET,
    DEPLOYMENT,
    POD,
    STATEFUL_SET,
    STATIC_POD,
    Owner,
    Replica,
    Workload,
)
from kubectl_upgrade.world import Json

# the resource that has the desired state of each kind of workload
OWNER_RESOURCES = {
    DEPLOYMENT: "replicasets",
    "ReplicaSet": "replicasets",
    STATEFUL_SET: "statefulsets",
    DAEMON_SET: "daemonsets",
}
# labels by which Deployments and Argo's Rollouts name the template of a ReplicaSet
_ROLLOUT_HASH = "rollouts-pod-template-hash"
_TEMPLATE_HASHES = ("pod-template-hash", _ROLLOUT_HASH)
_REVISION = "controller-revision-hash"
_MANAGED_BY = "app.kubernetes.io/managed-by"
# a container with fewer restarts is not in a crash loop
_RESTARTS = 3
# the kubelet forgets a container's back-off after a run of this length
_BACK_OFF_RESET_SECONDS = 600
_SHORT_RUN_SECONDS = 60
# the kubelet restarts a container at once, then after 10 s, and after 20 s only from its third crash in a row
_THIRD_BACK_OFF_SECONDS = 20
_LONGEST_REASON = 400
# the kubelet sets a pod's startTime and its first conditions at nearly the same time
_FIRST_STATUS_SECONDS = 5
# all pods of a workload share one object
_workload = lru_cache(20_000)(Workload)


class _Crash(NamedTuple):
    """A container's last crash: when it exited, how long it had run, when it was restarted, and its restart count."""

    at: float
    after_seconds: float
    restarted_at: float
    restarts: int

    @property
    def first_at(self) -> float:
        """When the crash loop began, if all restarts belong to it. The back-off doubles from 10 s up to 300 s."""
        doubled = min(self.restarts - 1, 5)
        back_offs = sum(10 << step for step in range(doubled)) + 300 * (self.restarts - 1 - doubled)
        return self.at - self.restarts * self.after_seconds - back_offs

    @property
    def proof_seconds(self) -> int:
        """How long the container has to run before it counts as recovered: its last run, plus a margin."""
        return int(self.after_seconds + min(self.after_seconds, _SHORT_RUN_SECONDS) + 2)

    @property
    def was_delayed(self) -> bool:
        """Whether the kubelet's back-off shows that several crashes in a row preceded the restart."""
        return self.restarted_at - self.at >= _THIRD_BACK_OFF_SECONDS

    def may_recur(self, now: float) -> bool:
        """Whether the container is in a crash loop and has not yet outlived its last run.

        A crash-looping container without a readiness probe is Ready whenever it runs.
        """
        is_loop = self.after_seconds < _SHORT_RUN_SECONDS or self.was_delayed
        return is_loop and abs(now - self.restarted_at) <= self.proof_seconds


def replica(pod: Json, now: float = inf) -> Replica | None:
    """The pod as an instance of its workload. None for a pod that is meant to finish, such as a Job's.

    `now`: seconds since 1970, to recognise a pod that is Ready only between two crashes.
    """
    return None if runs_to_completion(pod) else instance(pod, now)


def server(pod: Json, now: float = inf) -> Replica | None:
    """Like `replica`, but also for an operator's pod that is never restarted, such as that of a virtual machine."""
    if runs_to_completion(pod) and not (
        (owner := controller(pod)) and may_serve_without_restarts(qualified_kind(owner))
    ):
        return None
    return instance(pod, now)


def runs_to_completion(pod: Json) -> bool:
    """Whether the pod's containers may exit for good, like those of a Job or a virtual machine."""
    return bool(pod["spec"].get("restartPolicy", "Always") != "Always")


def instance(pod: Json, now: float) -> Replica | None:
    """Like `replica`, for a pod with any restart policy."""
    metadata, spec = pod["metadata"], pod["spec"]
    if (metadata.get("labels") or {}).get(_MANAGED_BY) == "upgrade-cp":  # the pod of try-pod
        return None
    workload, revision = identity(pod)
    restarted = [container for container in container_statuses(pod) if container.get("restartCount")]
    exits = ((container.get("lastState", {}).get("terminated") or {}).get("finishedAt") for container in restarted)
    crashes, serving = list(_crashes(pod)) if restarted else [], is_ready(pod)
    reason = "" if serving else reason_of(pod)
    if not reason and any(crash.may_recur(now) for crash in crashes):
        reason = "a container keeps restarting"
    ready = not reason
    unschedulable = condition_of(pod, "PodScheduled").get("reason") == "Unschedulable"
    # the scheduler also reports Unschedulable while it preempts pods on the nominated node
    has_node = spec.get("nodeName") or pod.get("status", {}).get("nominatedNodeName")
    terminates_at = epoch_seconds(metadata.get("deletionTimestamp"))
    changed_at = transition_time(condition_of(pod, "Ready"))
    return Replica(
        workload=workload,
        node=intern(spec.get("nodeName", "")),
        ready=ready,
        reason=reason,
        pod="" if ready else metadata["name"],
        uid=metadata["uid"],
        revision="" if workload in ADD_ONS else intern(revision),
        terminating=bool(metadata.get("deletionTimestamp")),
        unschedulable=unschedulable and not has_node,
        starting=not ready and workload.kind == STATIC_POD and _is_starting_component(pod),
        crashed_at=max((crash.at for crash in crashes), default=0),
        crash_looping=not ready and _is_crash_looping(pod, crashes, now),
        proof_seconds=max((crash.proof_seconds for crash in crashes), default=0),
        terminates_at=terminates_at,
        deleted_at=terminates_at and terminates_at - metadata.get("deletionGracePeriodSeconds", 0),
        created=created_at(pod),
        failed_at=0 if ready else _failed_at(pod, crashes),
        of_rollout=_ROLLOUT_HASH in (metadata.get("labels") or {}),
        serving=serving,
        changed_at=changed_at,
        was_ready=not serving and is_after_start(pod, changed_at),
        finishes=runs_to_completion(pod),
        restarts=sum(container["restartCount"] for container in restarted),
        exited_at=max(map(epoch_seconds, exits), default=0),
    )


def is_after_start(pod: Json, at: float) -> bool:
    """Whether the pod is running, and a change at this time came after its first status."""
    status = pod.get("status", {})
    accepted = epoch_seconds(status.get("startTime")) or created_at(pod)
    return status.get("phase") == "Running" and at > accepted + _FIRST_STATUS_SECONDS


def is_between_crashes(pod: Json, now: float) -> bool:
    """Whether the kubelet's back-off proves a crash loop. A single short run only raises the suspicion of one."""
    return any(crash.was_delayed and crash.may_recur(now) for crash in _crashes(pod))


def _failed_at(pod: Json, crashes: Iterable[_Crash]) -> float:
    """Since when the pod has been failing, in seconds since 1970; 0 if it does not say.

    A container without a readiness probe is Ready whenever it runs, so each crash renews the pod's condition. The
    estimated start of its crash loop is therefore used if that is earlier.
    """
    changed = transition_time(condition_of(pod, "Ready") or condition_of(pod, "PodScheduled"))
    return min(filter(None, (changed, *(max(crash.first_at, created_at(pod)) for crash in crashes))), default=0)


def created_at(pod: Json) -> float:
    """When the pod was created, in seconds since 1970."""
    return epoch_seconds(pod["metadata"].get("creationTimestamp"))


def transition_time(condition: Json) -> float:
    """When a condition last changed its status, in seconds since 1970; 0 if it does not say."""
    return epoch_seconds(condition.get("lastTransitionTime"))


def epoch_seconds(timestamp: str | None) -> float:
    """A timestamp of the API in seconds since 1970; 0 if there is none."""
    return datetime.fromisoformat(timestamp).timestamp() if timestamp else 0


def _is_crash_looping(pod: Json, crashes: Iterable[_Crash], now: float) -> bool:
    return any(crash.may_recur(now) for crash in crashes) or any(
        status.get("restartCount", 0) >= _RESTARTS
        and status.get("state", {}).get("waiting", {}).get("reason") == "CrashLoopBackOff"
        for status in container_statuses(pod)
    )


def identity(pod: Json) -> tuple[Workload, str]:
    """The pod's workload, and the revision of its template."""
    metadata, owner = pod["metadata"], controller(pod)
    namespace, labels = metadata["namespace"], metadata.get("labels") or {}
    if MIRROR in (metadata.get("annotations") or {}):
        name = metadata["name"].removesuffix(f"-{pod['spec'].get('nodeName', '')}")
        return _workload(STATIC_POD, f"{namespace}/{name}"), ""
    if owner is None:
        return _workload(POD, f"{namespace}/{metadata['name']}"), ""
    if owner["kind"] == "ReplicaSet":
        return _of_replica_set(namespace, owner["name"], labels)
    # other projects have kinds of the same names, which the built-in resources do not list
    group = owner.get("apiVersion", "apps/v1").partition("/")[0]
    kind = f"{owner['kind']}.{group}" if owner["kind"] in OWNER_RESOURCES and group != "apps" else owner["kind"]
    return _workload(kind, f"{namespace}/{owner['name']}"), labels.get(_REVISION, "")


def _of_replica_set(namespace: str, name: str, labels: dict[str, str]) -> tuple[Workload, str]:
    """The workload and the revision of a ReplicaSet.

    A ReplicaSet that is named after its template's hash belongs to a Deployment, which outlives a rollout.
    """
    revision = next((labels[key] for key in _TEMPLATE_HASHES if key in labels), "")
    if revision and name.endswith(f"-{revision}"):
        return _workload(DEPLOYMENT, f"{namespace}/{name.removesuffix(f'-{revision}')}"), revision
    return _workload("ReplicaSet", f"{namespace}/{name}"), ""


def reason_of(pod: Json) -> str:
    """Why a pod is not Ready, as its status says."""
    if pod["metadata"].get("deletionTimestamp"):
        return "Terminating"
    waiting = [state for status in container_statuses(pod) if (state := status.get("state", {}).get("waiting"))]
    # containers that wait for a failing init container say less than that one
    causes = (*waiting, condition_of(pod, "PodScheduled"), condition_of(pod, "Ready"))
    return next(filter(None, map(reason_and_message, causes)), pod.get("status", {}).get("phase", "Pending"))


def reason_and_message(status: Json) -> str:
    """`reason: message` of a condition, a container's state or an event, safe to print."""
    text = ": ".join(filter(None, (status.get("reason"), status.get("message"))))
    return visible(redacted(text))[:_LONGEST_REASON]


def container_statuses(pod: Json) -> list[Json]:
    """Those of init containers come first."""
    status = pod.get("status", {})
    return [*(status.get("initContainerStatuses") or []), *(status.get("containerStatuses") or [])]


def _is_starting_component(pod: Json) -> bool:
    component = (pod["metadata"].get("labels") or {}).get("component")
    containers = pod.get("status", {}).get("containerStatuses") or []
    running = bool(containers) and all("running" in container.get("state", {}) for container in containers)
    return running and component in {"etcd", *CONTROL_PLANE_COMPONENTS}


def _crashes(pod: Json) -> Iterator[_Crash]:
    """The last crash of each container that has restarted several times, if that ended a short run."""
    for container in container_statuses(pod):
        last = container.get("lastState", {}).get("terminated") or {}
        if container.get("restartCount", 0) < _RESTARTS or not (last.get("startedAt") and last.get("finishedAt")):
            continue
        restarted = container.get("state", {}).get("running", {}).get("startedAt") or last["finishedAt"]
        began, ended, again = map(epoch_seconds, (last["startedAt"], last["finishedAt"], restarted))
        if ended - began < _BACK_OFF_RESET_SECONDS:
            yield _Crash(ended, ended - began, again, container["restartCount"])


def owner_of(resource: str, obj: Json) -> tuple[Workload, Owner]:
    """The desired state of a ReplicaSet, StatefulSet or DaemonSet."""
    metadata, status = obj["metadata"], obj.get("status", {})
    name = f"{metadata['namespace']}/{metadata['name']}"
    generation = metadata.get("generation", 0)
    if resource == "daemonsets":
        desired = status.get("desiredNumberScheduled", 0)
        lacking = max(desired - status.get("currentNumberScheduled", 0), 0)
        rolled_out = status.get("updatedNumberScheduled") == desired > max(_max_unavailable(obj, desired, 1), 1)
        return Workload(DAEMON_SET, name), Owner(replicas=lacking, rolled_out=rolled_out, generation=generation)
    replicas = 0 if metadata.get("deletionTimestamp") else obj["spec"].get("replicas", 1)
    required = (obj["spec"].get("selector") or {}).get("matchLabels") or {}
    labels = frozenset((key, value) for key, value in required.items() if value and key not in _TEMPLATE_HASHES)
    if resource == "statefulsets":
        update = status.get("updateRevision", "")
        rolled_out = status.get("currentRevision") == update
        return Workload(STATEFUL_SET, name), Owner(
            replicas=replicas, update_revision=update, rolled_out=rolled_out, generation=generation, match_labels=labels
        )
    workload, revision = _of_replica_set(metadata["namespace"], metadata["name"], metadata.get("labels") or {})
    revisions = frozenset({revision} if replicas and revision and workload not in ADD_ONS else ())
    return workload, Owner(
        replicas=replicas,
        revisions=revisions,
        failure=reason_and_message(condition_of(obj, "ReplicaFailure")),
        match_labels=labels,
    )


def combine_owners(owners: Iterable[Owner]) -> Owner:
    """The combined desired state of a Deployment's ReplicaSets. A workload without any has been deleted."""
    parts = list(owners)
    return Owner(
        replicas=sum(part.replicas for part in parts),
        revisions=frozenset().union(*(part.revisions for part in parts)),
        failure=next((part.failure for part in parts if part.failure), ""),
        update_revision=next((part.update_revision for part in parts), ""),
        by_revision={revision: part.replicas for part in parts for revision in part.revisions},
        rolled_out=any(part.rolled_out for part in parts),
        generation=max((part.generation for part in parts), default=0),
        match_labels=frozenset.intersection(*(part.match_labels for part in parts)) if parts else frozenset(),
    )


def with_deployment(owner: Owner, deployment: Json) -> Owner:
    """Add what only the Deployment says. During a rollout, its ReplicaSets together want more pods than it does."""
    replicas = deployment["spec"].get("replicas", 1)
    has_finished = condition_of(deployment, "Progressing").get("reason") == "NewReplicaSetAvailable"
    rolled_out = len(owner.revisions) == 1 and (
        has_finished or _max_unavailable(deployment, replicas, "25%") < replicas
    )
    return replace(owner, replicas=min(owner.replicas, replicas), rolled_out=rolled_out)


def _max_unavailable(obj: Json, replicas: int, default: int | str) -> float:
    """How many old pods the controller of a Deployment or DaemonSet removes before a new one has to be Ready."""
    strategy = obj.get("spec", {}).get("strategy") or obj.get("spec", {}).get("updateStrategy") or {}
    if strategy.get("type", "RollingUpdate") != "RollingUpdate":
        return replicas
    limit = (strategy.get("rollingUpdate") or {}).get("maxUnavailable", default)
    return limit if isinstance(limit, int) else replicas * int(limit.removesuffix("%")) / 100
