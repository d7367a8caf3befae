"""Reads a pod for a snapshot: whether it is still starting, and when and how often its containers have exited."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple
from zlib import crc32

from kubectl_upgrade.facts.pods.declared_times import probe_seconds
from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.workloads.health import Replica
from kubectl_upgrade.workloads.replicas import (
    OWNER_RESOURCES,
    container_statuses,
    epoch_seconds,
    instance,
    is_after_start,
    is_between_crashes,
    runs_to_completion,
    transition_time,
)
from kubectl_upgrade.workloads.snapshots.snapshot import Exits
from kubectl_upgrade.world import Json

# kubeadm runs this Job before it upgrades a control plane, and deletes it
KUBEADM_JOB = "kube-system/upgrade-health-check"
# a container that waits for any other reason has failed to start
_NORMAL_WAITS = frozenset({"", "ContainerCreating", "PodInitializing"})
_GATED = "SchedulingGated"
# for scheduling, volumes and images, in addition to the time that the pod's probes allow
_START_SECONDS = 120
# Kubernetes' default progress deadline. A pod that became Ready later than this has probably been Ready before.
_LONGEST_USUAL_START_SECONDS = 600


class Pod(NamedTuple):
    """What a snapshot needs of a pod. Times are in seconds since 1970."""

    replica: Replica
    name: str
    phase: str
    completes: bool
    runs_once: bool
    """it is Running with `restartPolicy: Never`, and none of its containers has completed"""
    was_disrupted: bool
    """it was evicted, preempted, rejected or stopped by a shutdown"""
    was_evicted: bool
    """by its kubelet"""
    api_version: str
    exits: tuple[Exits, ...]
    is_waiting: bool
    """it is Pending, although no scheduling gate holds it back and no init container is running"""
    start_seconds: int
    """how long it may take to start; 0 if it has been Ready, has a scheduling gate, or a container has failed"""
    ended: float
    """when it failed; 0 if it has not, or does not say"""

    @property
    def has_finished(self) -> bool:
        return self.phase in {"Succeeded", "Failed"}

    @property
    def is_crashing(self) -> bool:
        """Also true for a crash loop that has only just begun."""
        return self.replica.crash_looping or self.replica.reason.startswith("CrashLoopBackOff")


def read_pod(now: float, raw: Json) -> Pod | None:
    """Parse a pod. None for the pods that an upgrade itself creates."""
    replica = instance(raw, now)
    if replica is None or replica.workload.name.startswith(KUBEADM_JOB):
        return None
    # the health gate waits until a suspicion is settled. A snapshot cannot, and would hide a later outage behind it
    if not replica.ready and is_ready(raw) and not is_between_crashes(raw, now):
        replica = replica._replace(ready=True, reason="", crash_looping=False)
    status, owner = raw.get("status", {}), controller(raw)
    phase, conditions = status.get("phase", ""), status.get("conditions") or ()
    is_target = any(condition["type"] == "DisruptionTarget" for condition in conditions)
    return Pod(
        replica=replica,
        name=raw["metadata"]["name"],
        phase=phase,
        completes=runs_to_completion(raw),
        runs_once=phase == "Running" and raw["spec"].get("restartPolicy") == "Never" and not _is_completing(raw),
        was_disrupted=is_target or status.get("reason", "") not in {"", "DeadlineExceeded"},
        was_evicted=phase == "Failed" and status.get("reason") == "Evicted",
        api_version=owner.get("apiVersion", "") if owner and replica.workload.kind not in OWNER_RESOURCES else "",
        exits=tuple(_exits(raw, now)),
        is_waiting=phase == "Pending" and _is_waiting(raw, replica),
        start_seconds=0 if replica.ready else _start_seconds(raw, replica),
        ended=max(map(transition_time, conditions), default=0) if phase == "Failed" else 0,
    )


def count_starting(pods: Sequence[Pod], now: float) -> int:
    """How many pods of one workload are within the time that their probes allow, or that the others have needed."""
    took = (pod.replica.ready_at - pod.replica.created for pod in pods if pod.replica.ready_at)
    usual = max((seconds for seconds in took if seconds < _LONGEST_USUAL_START_SECONDS), default=0)
    starting = (pod for pod in pods if pod.start_seconds)
    return sum(now - pod.replica.created < max(pod.start_seconds, usual + _START_SECONDS) for pod in starting)


def checksum(text: str) -> int:
    """A short substitute for a uid, which keeps a stored snapshot small."""
    return crc32(text.encode())


def _is_completing(raw: Json) -> bool:
    """A pod with several containers, such as a CI pod, stops being Ready when the first one is done."""
    states = (container.get("state", {}) for container in raw["status"].get("containerStatuses") or ())
    return any(state.get("terminated", {}).get("exitCode") == 0 for state in states)


def _is_waiting(raw: Json, replica: Replica) -> bool:
    is_initializing = any("running" in status.get("state", {}) for status in container_statuses(raw))
    if is_initializing and not _has_start_error(raw):
        return False
    return not replica.reason.startswith(_GATED)


def _has_start_error(raw: Json) -> bool:
    reasons = {status.get("state", {}).get("waiting", {}).get("reason", "") for status in container_statuses(raw)}
    return not reasons <= _NORMAL_WAITS


def _start_seconds(raw: Json, replica: Replica) -> int:
    status = raw.get("status", {})
    was_ready = is_after_start(raw, replica.failed_at)
    has_exited = any(container.get("restartCount") for container in status.get("containerStatuses") or ())
    if was_ready or has_exited or _has_start_error(raw) or replica.reason.startswith(_GATED):
        return 0
    return _START_SECONDS + probe_seconds(raw)


def _exits(raw: Json, now: float) -> Iterator[Exits]:
    status = raw.get("status", {})
    regular = status.get("containerStatuses") or ()
    # stored snapshots depend on this order
    for position, container in enumerate((*regular, *(status.get("initContainerStatuses") or ()))):
        if not container.get("restartCount"):
            continue
        state, last = container.get("state", {}), container.get("lastState", {}).get("terminated", {})
        began, ended = epoch_seconds(last.get("startedAt")), epoch_seconds(last.get("finishedAt"))
        restarted = epoch_seconds(state.get("running", {}).get("startedAt"))
        may_complete = position >= len(regular) or runs_to_completion(raw)
        yield Exits(
            key=checksum(f"{raw['metadata']['uid']}/{position}"),
            restarts=container["restartCount"],
            last_at=ended or restarted,
            ran_seconds=ended - began if began and ended else None,
            up_seconds=now - restarted if restarted else 0,
            has_completed=may_complete and state.get("terminated", {}).get("exitCode") == 0,
        )
