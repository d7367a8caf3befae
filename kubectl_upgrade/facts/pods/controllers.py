"""Reads Jobs, StatefulSets and GitHub runners, which decide what the eviction of one of their pods costs."""

from collections.abc import Collection, Mapping
from math import inf

from kubectl_upgrade.facts.forbidden import FORBIDDEN, unless_forbidden
from kubectl_upgrade.facts.pods.declared_times import deadline_of
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.facts.shapes import JobShape, OwnerShape, RunnerShape
from kubectl_upgrade.model.cluster.workloads import JOB, RUNNER, STATEFUL_SET, Controllers, Job, StatefulSet
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

# the API server's default
_BACKOFF_LIMIT = 6
# the exit codes of a process that SIGKILL or SIGTERM has stopped
_SIGNALLED = (137, 143)
_LIST_RUNNERS = "list ephemeralrunners.actions.github.com"


async def read_controllers(cluster: Cluster, kinds: Collection[str]) -> Controllers:
    """The controllers of all namespaces. Only those of the given `kinds` are listed."""
    return Controllers(
        jobs=await _read_jobs(cluster) if JOB in kinds else {},
        stateful_sets=await _read_stateful_sets(cluster) if STATEFUL_SET in kinds else {},
        busy_runners=await unless_forbidden(_busy_runners(cluster), _LIST_RUNNERS) if RUNNER in kinds else frozenset(),
    )


async def read_controller(cluster: Cluster, kind: str, namespace: str, name: str) -> Controllers:
    """Read the current state of one Job or GitHub runner.

    A runner whose state is unknown is evicted, so any error other than a missing permission is raised.
    """
    if kind == JOB:
        return Controllers(jobs=await _read_jobs(cluster, namespace, name))
    try:
        return Controllers(busy_runners=await _busy_runners(cluster, namespace, name))
    except ApiError as error:
        if error.status != FORBIDDEN or error.starting:
            raise
        return Controllers(busy_runners=Unknown(error.message))


async def _busy_runners(cluster: Cluster, namespace: str = "", name: str = "") -> frozenset[str]:
    def busy(raw: Json) -> str | None:
        status = raw.get("status") or {}
        # older releases of Actions Runner Controller only have jobRequestId
        return namespaced_name(raw) if status.get("jobId") or status.get("jobRequestId") else None

    scope, fields = (f"namespaces/{namespace}/", f"metadata.name={name}") if name else ("", "")
    path = f"/apis/actions.github.com/v1alpha1/{scope}ephemeralrunners"
    try:
        return frozenset(await cluster.list_mapped(path, busy, shape=RunnerShape, fields=fields))
    except NotFoundError:  # the controller was uninstalled
        return frozenset()


async def _read_jobs(cluster: Cluster, namespace: str = "", name: str = "") -> Maybe[Mapping[str, Job]]:
    """The Jobs that have not completed, by `namespace/name`: all of them, or one."""
    path = f"/apis/batch/v1/namespaces/{namespace}/jobs" if namespace else "/apis/batch/v1/jobs"
    listed = cluster.list_mapped(path, _job, shape=JobShape, fields=f"metadata.name={name}" if name else "")
    jobs = await unless_forbidden(listed, "list jobs.batch")
    return jobs if isinstance(jobs, Unknown) else dict(jobs)


async def _read_stateful_sets(cluster: Cluster) -> Maybe[Mapping[str, StatefulSet]]:
    listed = cluster.list_mapped("/apis/apps/v1/statefulsets", _stateful_set, shape=OwnerShape)
    stateful_sets = await unless_forbidden(listed, "list statefulsets.apps")
    return stateful_sets if isinstance(stateful_sets, Unknown) else dict(stateful_sets)


def _job(raw: Json) -> tuple[str, Job] | None:
    """The name of a Job and how many evictions it survives; None if it has completed.

    Follows pkg/controller/job: a deleted pod counts as failed, unless the podFailurePolicy says otherwise.
    """
    spec, status = raw["spec"], raw.get("status") or {}
    if status.get("completionTime"):
        return None
    action = _action_on_eviction((spec.get("podFailurePolicy") or {}).get("rules") or ())
    if action != "Count":
        return namespaced_name(raw), Job(retries=inf if action == "Ignore" else 0, deadline=deadline_of(raw))
    failed = status.get("failed", 0) + len((status.get("uncountedTerminatedPods") or {}).get("failed") or ())
    if spec.get("podReplacementPolicy") == "Failed":  # these count only once they have terminated
        failed += status.get("terminating", 0)
    return namespaced_name(raw), Job(
        retries=spec.get("backoffLimit", _BACKOFF_LIMIT) - failed,
        retries_per_index=spec.get("backoffLimitPerIndex", inf),
        active=max(status.get("active", 0), 1),
        deadline=deadline_of(raw),
    )


def _action_on_eviction(rules: Collection[Json]) -> str:
    """The action of the first rule of a podFailurePolicy that an evicted pod matches."""
    for rule in rules:
        conditions = {(pattern["type"], pattern.get("status", "True")) for pattern in rule.get("onPodConditions") or ()}
        codes = rule.get("onExitCodes")
        matches = [(code in codes["values"]) == (codes["operator"] == "In") for code in _SIGNALLED] if codes else []
        # either signal may stop the container, so assume the worse one
        by_exit_code = bool(matches) and (all(matches) if rule["action"] == "Ignore" else any(matches))
        if by_exit_code or ("DisruptionTarget", "True") in conditions:
            return str(rule["action"])
    return "Count"


def _stateful_set(raw: Json) -> tuple[str, StatefulSet]:
    spec = raw["spec"]
    partition = ((spec.get("updateStrategy") or {}).get("rollingUpdate") or {}).get("partition", 0)
    return namespaced_name(raw), StatefulSet(
        replicas=spec.get("replicas", 1),
        update_revision=(raw.get("status") or {}).get("updateRevision", ""),
        first_updated=(spec.get("ordinals") or {}).get("start", 0) + partition,
    )
