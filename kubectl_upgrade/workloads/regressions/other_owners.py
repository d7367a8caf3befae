"""Asks Jobs and custom resources whether they still want the pods that they have lost."""

import re
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from kubectl_upgrade.facts.forbidden import if_there, unless_forbidden
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.world import Cluster, Json

# these become part of a request's path, and come from owner references or from a Node's annotation
_API_VERSION = re.compile(r"[a-z0-9][a-z0-9.-]*/[a-z0-9]+")
_NAME = re.compile(r"[a-z0-9][a-z0-9.-]*")
# CloudNativePG has `instances`, and the Operator SDK's convention is `size`. A StrimziPodSet lists its `pods`
_REPLICA_FIELDS = ("replicas", "instances", "size")

type JobState = Literal["active", "ended", "failed", "unreadable"]


class CustomOwner(NamedTuple):
    """The custom resource that owns a workload's pods, as it was before the run changed one of their nodes."""

    api_version: str
    generation: int | None
    """None if it could not be read"""


@dataclass(slots=True)
class OtherOwners:
    """Reads the owners that are not in the API group `apps`."""

    cluster: Cluster
    _resources: dict[str, list[Json]] = field(default_factory=dict)
    """the API's discovery documents, by apiVersion"""

    async def record(self, workload: Workload, api_version: str) -> CustomOwner | None:
        """Read the owner's current generation. None if the owner is no custom resource, or is being deleted."""
        owner = await self.get(workload, api_version)
        if owner is None:
            return None
        return CustomOwner(api_version, None if isinstance(owner, Unknown) else owner["metadata"].get("generation"))

    async def replicas_wanted(self, workload: Workload, before: CustomOwner, replicas: int) -> int:
        """How many of its former `replicas` the owner wants. If it states no number, an edit may lower it."""
        owner = await self.get(workload, before.api_version)
        if isinstance(owner, Unknown):  # its conversion webhook may be among the evicted pods
            return replicas
        if owner is None:
            return 0
        # a rollout may have had a surge pod when the replicas were counted
        if (stated := stated_replicas(owner)) is not None:
            return min(replicas, stated)
        return replicas if owner["metadata"].get("generation") == before.generation else 0

    async def job_state(self, job: Workload) -> JobState:
        """Whether the Job still creates pods. One that is suspended or deleted counts as ended."""
        path, name = f"/apis/batch/v1/namespaces/{job.namespace}/jobs", job.name.partition("/")[2]
        jobs = await unless_forbidden(self.cluster.list(path, fields=f"metadata.name={name}"), "list jobs.batch")
        if isinstance(jobs, Unknown):
            return "unreadable"
        return _state(jobs[0]) if jobs else "ended"

    async def get(self, workload: Workload, api_version: str) -> Maybe[Json] | None:
        """The custom resource. None if there is none, or it is being deleted."""
        name, kind = workload.name.partition("/")[2], workload.kind.partition(".")[0]
        if not (_API_VERSION.fullmatch(api_version) and _NAME.fullmatch(name) and workload.has_valid_namespace):
            return None
        if api_version not in self._resources:
            discovered = await if_there(self.cluster.get(f"/apis/{api_version}"), f"get /apis/{api_version}")
            if discovered is None or isinstance(discovered, Unknown):
                return discovered
            self._resources[api_version] = discovered["resources"]
        for resource in self._resources[api_version]:
            # subresources have a slash in their names
            if resource["kind"] == kind and _NAME.fullmatch(resource["name"]):
                scope = f"namespaces/{workload.namespace}/" if resource["namespaced"] else ""
                path = f"/apis/{api_version}/{scope}{resource['name']}/{name}"
                owner = await if_there(self.cluster.get(path), f"get {resource['name']}")
                return None if isinstance(owner, dict) and owner["metadata"].get("deletionTimestamp") else owner
        return None


def stated_replicas(resource: Json) -> int | None:
    """How many pods a custom resource asks for, if it says so in one of the usual ways."""
    spec = resource.get("spec")
    if not isinstance(spec, dict):
        return None
    for key in _REPLICA_FIELDS:
        if isinstance(number := spec.get(key), int):
            return number
    return len(spec["pods"]) if isinstance(spec.get("pods"), list) else None


def _state(job: Json) -> JobState:
    spec, conditions = job["spec"], job.get("status", {}).get("conditions") or ()
    true = {condition["type"] for condition in conditions if condition["status"] == "True"}
    if true & {"Failed", "FailureTarget"}:
        return "failed"
    is_stopped = spec.get("suspend") or spec.get("parallelism") == 0 or job["metadata"].get("deletionTimestamp")
    return "ended" if is_stopped or true & {"Complete", "SuccessCriteriaMet"} else "active"
