"""How long a workload says that its pods may take to start, to finish and to terminate."""

from __future__ import annotations

from kubectl_upgrade.world import Json

# Kubernetes' defaults. Only Deployments have a progress deadline, so the default applies to all other kinds.
_PROGRESS_DEADLINE_SECONDS = 600
_PERIOD_SECONDS, _FAILURE_THRESHOLD = 10, 3
# for scheduling, volumes and images, which the probes do not cover
_BEFORE_PROBES_SECONDS = 120
# for the kubelet to remove a pod after its grace period
_CLEANUP_SECONDS = 30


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


def run_seconds(pod: Json) -> int:
    """How long the pod may run; 0 if it does not say."""
    return int(pod["spec"].get("activeDeadlineSeconds", 0))
