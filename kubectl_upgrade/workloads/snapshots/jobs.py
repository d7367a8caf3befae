"""Reads Jobs, and other pods that run to completion, for a snapshot: what has failed, and what has not started."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from math import inf
from typing import NamedTuple

from kubectl_upgrade.facts.pods.read import controller
from kubectl_upgrade.model.cluster.workloads import JOB
from kubectl_upgrade.workloads.health import POD, Workload
from kubectl_upgrade.workloads.replicas import created_at, epoch_seconds
from kubectl_upgrade.workloads.snapshots.pods import KUBEADM_JOB, Pod, checksum
from kubectl_upgrade.workloads.snapshots.snapshot import REPEATED, STABLE_SECONDS, Outcome, State, Subject
from kubectl_upgrade.world import Json

CRON_JOB = "CronJob"
_JOB_CONTROLLER = "kubernetes.io/job-controller"
# A pod that reports no error may be waiting for a new node or a large image.
_SLOW_SECONDS, _STUCK_SECONDS = 60, 300
# a kubelet may still update a pod's conditions after its owner has seen the failure
_STATUS_DELAY_SECONDS = 5


class Job(NamedTuple):
    """What a snapshot needs of a Job. Times are in seconds since 1970."""

    job: Workload
    workload: Workload
    """its CronJob, or itself"""
    checksum: int
    created: float
    result: str
    """`Complete`, `Failed`, or empty"""
    without_pod_since: float
    """0 if it has had a pod, or wants none"""


class Failure(NamedTuple):
    """A failed Job or pod."""

    workload: Workload
    checksum: int
    outcome: Outcome


def read_job(raw: Json) -> Job | None:
    """Parse a Job. None for kubeadm's own health check."""
    metadata, spec, status, owner = raw["metadata"], raw.get("spec", {}), raw.get("status", {}), controller(raw)
    job = workload = Workload(JOB, f"{metadata['namespace']}/{metadata['name']}")
    if job.name.startswith(KUBEADM_JOB):
        return None
    if owner and owner["kind"] == CRON_JOB:
        workload = Workload(CRON_JOB, f"{metadata['namespace']}/{owner['name']}")
    true = {condition["type"] for condition in status.get("conditions") or () if condition["status"] == "True"}
    result = next((kind for kind in ("Complete", "Failed") if kind in true), "")
    is_stopped = result or spec.get("suspend") or spec.get("parallelism") == 0 or metadata.get("deletionTimestamp")
    has_had_pod = any(status.get(key) for key in ("active", "succeeded", "failed"))
    since = 0.0
    if not (is_stopped or has_had_pod) and spec.get("managedBy", _JOB_CONTROLLER) == _JOB_CONTROLLER:
        since = epoch_seconds(status.get("startTime")) or created_at(raw)
    return Job(job, workload, checksum(metadata["uid"]), created_at(raw), result, since)


def cron_job_states(jobs: Iterable[Job]) -> dict[Subject, State]:
    """How the last Jobs of each CronJob have ended."""
    states: dict[Subject, State] = {}
    finished = (job for job in jobs if job.result and job.workload.kind == CRON_JOB)
    for job in sorted(finished, key=lambda job: job.created):
        if job.result == "Failed":
            states[job.workload] = states.get(job.workload, State())._replace(failing=True)
        else:
            states[job.workload] = State(last_success=job.checksum)
    return states


def not_started(pods: Sequence[Pod], jobs: Sequence[Job], now: float) -> tuple[dict[Subject, str], dict[Subject, str]]:
    """The workloads that are stuck, and those that are only slow so far, each with the reason."""
    cron_jobs, with_pods = {job.job: job.workload for job in jobs}, {pod.replica.workload for pod in pods}
    waits = [
        (job.workload, now - job.without_pod_since, "no pod has been created")
        for job in jobs
        if job.without_pod_since and job.job not in with_pods
    ]
    for pod in pods:
        replica = pod.replica
        if pod.completes and pod.is_waiting and not replica.terminating:
            seconds = now - replica.created if pod.start_seconds else inf
            waits.append((cron_jobs.get(replica.workload, replica.workload), seconds, replica.reason))
    stuck: dict[Subject, str] = {workload: why for workload, seconds, why in waits if seconds >= _STUCK_SECONDS}
    return stuck, {
        workload: why for workload, seconds, why in waits if seconds >= _SLOW_SECONDS and workload not in stuck
    }


def failures(pods: Sequence[Pod], jobs: Sequence[Job], since: float, now: float) -> Iterator[Failure]:
    """Failed Jobs, and the failed pods whose loss no count of Ready replicas shows.

    `since`: when the earlier snapshot was taken.
    """
    yield from _failed_jobs(jobs)
    unfinished = {job.job: job.workload for job in jobs if not job.result}
    owned: defaultdict[Workload, list[Pod]] = defaultdict(list)
    for pod in pods:
        owned[pod.replica.workload].append(pod)
    for workload, own in owned.items():
        if workload.kind != POD and (workload.kind != JOB or workload in unfinished):
            for pod, outcome in _retries(own, now, of_job=workload.kind == JOB):
                yield Failure(unfinished.get(workload, workload), checksum(pod.replica.uid), outcome)
    yield from _without_controller([pod for pod in pods if pod.replica.workload.kind == POD], since)


def _failed_jobs(jobs: Sequence[Job]) -> Iterator[Failure]:
    """Yield each failed Job with its outcome. Only a later Job of the same CronJob makes up for a failure."""
    histories: defaultdict[Workload, list[Job]] = defaultdict(list)
    for job in sorted(jobs, key=lambda job: job.created):
        histories[job.workload].append(job)
    for history in histories.values():
        outcome = Outcome.RETRYING if _is_first_retry(history) else Outcome.FAILED
        for job in reversed(history):
            if job.result == "Complete":
                outcome = Outcome.RECOVERED
            elif job.result == "Failed":
                yield Failure(job.workload, job.checksum, outcome)


def _is_first_retry(history: Sequence[Job]) -> bool:
    """Whether a CronJob's next Job is running after a single failure.

    By default, only the last failed Job is kept. Earlier ones leave a gap after the last success.
    """
    if [job.result for job in history[-3:]] != ["Complete", "Failed", ""]:
        return False
    succeeded, failed, running = (job.created for job in history[-3:])
    return failed - succeeded < 1.5 * (running - failed)


def _has_failed(pod: Pod) -> bool:
    return pod.phase == "Failed" and not pod.replica.terminating


def _task(pod: Pod) -> str:
    """The pod's name without its last part. The attempts at one task, such as a workflow step, differ only in that."""
    return pod.name.rpartition("-")[0]


def _retries(pods: Sequence[Pod], now: float, *, of_job: bool) -> Iterator[tuple[Pod, Outcome]]:
    """Yield each failed pod of one owner with its outcome. Only a later attempt at its task makes up for it."""
    others = [pod for pod in pods if pod.phase != "Failed"]
    failed = [pod for pod in pods if pod.completes and _has_failed(pod)]
    if of_job or others:
        failed = [pod for pod in failed if not pod.was_disrupted]
    if not failed:
        return
    others.sort(key=lambda pod: pod.replica.created)
    attempted = {_task(pod): pod.replica.created for pod in others}
    worked = {
        _task(pod): pod.replica.created
        for pod in others
        if pod.phase == "Succeeded" or (pod.replica.ready and now - pod.replica.created > STABLE_SECONDS)
    }

    def is_followed(pod: Pod, newest: dict[str, float]) -> bool:
        """Whether a pod of the same task was created after this one ended. `newest` has that time for each task.

        Tekton appends a suffix to the whole name of the first attempt, so that name is looked up too.
        """
        ended = max(pod.ended - _STATUS_DELAY_SECONDS, pod.replica.created)
        return max(newest.get(_task(pod), -1), newest.get(pod.name, -1)) >= ended

    in_a_row = Counter(_task(pod) for pod in failed if not is_followed(pod, worked))
    for pod in failed:
        if is_followed(pod, worked):
            yield pod, Outcome.RECOVERED
        elif in_a_row[_task(pod)] < REPEATED and (of_job or is_followed(pod, attempted)):
            yield pod, Outcome.RETRYING
        else:
            yield pod, Outcome.FAILED


def _without_controller(pods: Sequence[Pod], since: float) -> Iterator[Failure]:
    """Yield the failed pods that have no controller.

    A test or a debug pod may exit with an error. That is a fault once several in a row do so in one namespace.
    """
    new = [pod for pod in pods if pod.completes and pod.replica.created > since]
    in_a_row: Counter[str] = Counter()
    for pod in sorted(new, key=lambda pod: pod.replica.created):
        if pod.phase == "Succeeded":
            in_a_row[pod.replica.workload.namespace] = 0
        elif _has_failed(pod):
            in_a_row[pod.replica.workload.namespace] += 1
    by_itself = {pod.replica.uid for pod in new if not pod.was_disrupted}
    for pod in filter(_has_failed, pods):
        workload, uid = pod.replica.workload, pod.replica.uid
        is_one_off = uid in by_itself and in_a_row[workload.namespace] < REPEATED
        yield Failure(workload, checksum(uid), Outcome.ONE_OFF if is_one_off else Outcome.FAILED)
