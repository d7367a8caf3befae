"""Reads from a workload's spec how long its pods may take to start, to finish and to terminate."""

from datetime import datetime

from kubectl_upgrade.model.cluster.workloads import Controllers, Deadline
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import Json

# Kubernetes' defaults. Only Deployments have a progress deadline, so the default applies to all other kinds.
_PROGRESS_DEADLINE_SECONDS = 600
_PERIOD_SECONDS, _FAILURE_THRESHOLD = 10, 3
# for scheduling, volumes and images, which the probes do not cover
_BEFORE_PROBES_SECONDS = 120
# for the kubelet to remove a pod after its grace period
_CLEANUP_SECONDS = 30
# for the kubelet or the Job controller to act on a deadline, and for clocks that differ
_ENFORCEMENT_SECONDS = 120


def probe_seconds(pod: Json) -> int:
    """The time that the pod's probes allow for its start. Init containers start one at a time, the others together."""
    spec = pod["spec"]
    together = max(map(_of_container, spec.get("containers") or ()), default=0)
    return sum(map(_of_container, spec.get("initContainers") or ())) + together


def _of_container(container: Json) -> int:
    startup, seconds = container.get("startupProbe"), 0
    if startup:
        tries = startup.get("failureThreshold", _FAILURE_THRESHOLD) * startup.get("periodSeconds", _PERIOD_SECONDS)
        seconds = startup.get("initialDelaySeconds", 0) + tries
    # without a startup probe, a slow container protects itself with the delay of its liveness probe
    delays = (
        (container.get(probe) or {}).get("initialDelaySeconds", 0) for probe in ("readinessProbe", "livenessProbe")
    )
    return int(max(seconds, *delays))


def start_seconds(probes: int, controller_spec: Json) -> int:
    """The longer of what the probes and the controller allow."""
    deadline = controller_spec.get("progressDeadlineSeconds", _PROGRESS_DEADLINE_SECONDS)
    return int(max(deadline, probes + _BEFORE_PROBES_SECONDS + controller_spec.get("minReadySeconds", 0)))


def stop_seconds(pod: Json) -> int:
    """How long the pod may still exist after its eviction."""
    return int(pod["spec"].get("terminationGracePeriodSeconds", 0)) + _CLEANUP_SECONDS


def deadline_of(pod_or_job: Json) -> Deadline | None:
    """Its own deadline. The Job controller does not copy a Job's to the pods."""
    seconds = pod_or_job["spec"].get("activeDeadlineSeconds")
    started = (pod_or_job.get("status") or {}).get("startTime")
    return Deadline(seconds, datetime.fromisoformat(started) if started else None) if seconds else None


def run_seconds(pod: Json, job: str, controllers: Controllers, now: datetime) -> int:
    """How much longer the pod may run, until its own deadline or its Job's; 0 if neither has one.

    `job`: `namespace/name` of its controller.
    """
    job_facts = None if isinstance(controllers.jobs, Unknown) else controllers.jobs.get(job)
    left = [deadline.left(now) for deadline in (deadline_of(pod), job_facts and job_facts.deadline) if deadline]
    return max(min(left), 0) + _ENFORCEMENT_SECONDS if left else 0
