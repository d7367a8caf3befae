"""Moves the only pod of a Deployment off a drained node with a rolling restart, so that its replacement starts first.

Nothing is scaled and nothing has to be remembered. The restart adds an annotation to the pod template, or removes it if
it is there; the Deployment controller does the rest, also if this client dies. A pod whose annotation differs from the
template's is being replaced, and making them equal again cancels that. A Deployment therefore alternates between two
ReplicaSets, however often it is moved.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus

from kubectl_upgrade.facts.pods import is_ready
from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError
from kubectl_upgrade.model.names import SURGE_ANNOTATION
from kubectl_upgrade.steps.api_objects import change_object
from kubectl_upgrade.steps.base import EvictionRefusedError, StepContext
from kubectl_upgrade.workloads.health import DEPLOYMENT
from kubectl_upgrade.workloads.holds import Hold
from kubectl_upgrade.workloads.replicas import reason_and_message, reason_of, replica
from kubectl_upgrade.workloads.single_replicas import collection, read_constraints
from kubectl_upgrade.world import Json

# seconds between two reads of a Deployment whose pod waits; the drain itself sees at once when the pod is gone
_RECHECK_SECONDS = 5.0
# how admission and RBAC refuse a request
_REFUSALS = frozenset({HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN, HTTPStatus.UNPROCESSABLE_ENTITY})


@dataclass(slots=True)
class Surge:
    """The restarts of one drain."""

    context: StepContext
    _restarted: set[str] = field(default_factory=set)
    """uids of the pods for which this drain has restarted their Deployment"""
    _skipped: set[str] = field(default_factory=set)
    """uids of the pods that were reported as evicted without a replacement"""
    _decided: dict[str, tuple[float, str]] = field(default_factory=dict)
    """pod's uid → until when the last decision holds, and why the pod stays; empty if it may be evicted"""

    async def held(self, pods: Sequence[Json]) -> dict[str, Hold]:
        """Restart Deployments as needed. Return the pods that must not be evicted, as uid → why."""
        held = {}
        for pod in pods:
            name, uid = surged_deployment(self.context, pod), pod["metadata"]["uid"]
            if not name or self.context.replicas.is_ignored(name):
                continue
            now = self.context.clock.monotonic()
            if uid not in self._decided or now >= self._decided[uid][0]:
                self._decided[uid] = now + _RECHECK_SECONDS, await self._decide(name, pod)
            if why := self._decided[uid][1]:
                fix = f"fix what keeps the new pod from starting, or {accept_downtime(name)}; then apply again"
                held[uid] = Hold(why, fix=fix)
        return held

    async def _decide(self, name: str, pod: Json) -> str:
        try:
            deployment = await self.context.cluster.get(_path(name))
        except NotFoundError:
            return ""
        if not is_ready(pod) and not _may_take_over(deployment):
            return ""
        if _annotation(pod) != _annotation(deployment["spec"]["template"]):
            return await self._progress(name, deployment)
        if deployment["spec"].get("replicas", 1) != 1:
            return ""
        if not _is_rolled_out(deployment):
            return await self._progress(name, deployment)
        return await self._restart(name, deployment, pod)

    async def _restart(self, name: str, deployment: Json, pod: Json) -> str:
        cluster, metadata, uid = self.context.cluster, deployment["metadata"], pod["metadata"]["uid"]
        if uid in self._restarted:
            raise EvictionRefusedError(
                f"something has reverted the restart of Deployment {name}, so its only pod was not replaced",
                fix=f"let it keep the pod annotation {SURGE_ANNOTATION}, or {accept_downtime(name)}",
            )
        # the Deployment may have changed since the plan was made
        if obstacle := (await read_constraints(cluster, metadata["namespace"])).obstacle(deployment):
            if uid not in self._skipped:
                self._skipped.add(uid)
                self.context.notify(f"Deployment {name} is evicted without a replacement: {obstacle}")
            return ""
        preconditions = {key: metadata[key] for key in ("uid", "resourceVersion")}
        try:
            await cluster.patch(
                _path(name), {**_patch(None if _annotation(pod) else "true"), "metadata": preconditions}
            )
        except (ConflictError, NotFoundError):
            return f"Deployment {name} has just changed"
        except ApiError as error:
            if error.status not in _REFUSALS or error.starting:
                raise
            raise EvictionRefusedError(
                f"Deployment {name} could not be restarted: {error.message}",
                fix=f"allow that change, or {accept_downtime(name)}",
            ) from error
        self._restarted.add(uid)
        self.context.record(f"restarted Deployment {name} to move its only pod")
        return f"Deployment {name} is starting its replacement"

    async def _progress(self, name: str, deployment: Json) -> str:
        """Say what the Deployment's rollout is waiting for."""
        labels = ",".join(f"{k}={v}" for k, v in (deployment["spec"]["selector"].get("matchLabels") or {}).items())
        path = collection("/api/v1", "pods", deployment["metadata"]["namespace"])
        causes = [
            f"{pod['metadata']['name']}: {reason_of(pod)}"
            for pod in await self.context.cluster.list(path, labels=labels)
            if surged_deployment(self.context, pod) == name
            and not is_ready(pod)
            and not pod["metadata"].get("deletionTimestamp")
        ]
        causes += map(reason_and_message, _conditions(deployment, "ReplicaFailure"))
        return f"the new pod of Deployment {name} is not available yet" + (f" ({causes[0]})" if causes else "")


async def cancel_restarts(context: StepContext) -> None:
    """Cancel the restarts that have not replaced their pod on this node yet. The Deployment controller then removes the
    new pod. A refusal is only reported, because it must not keep the node cordoned.
    """
    if not context.surge:
        return
    for pod in await context.cluster.list("/api/v1/pods", fields=f"spec.nodeName={context.node.name}"):
        name = surged_deployment(context, pod)
        # A pod that is not Ready may be the replacement, and its annotation would start the restart again.
        if not name or pod["metadata"].get("deletionTimestamp") or not is_ready(pod):
            continue
        try:
            if await _restore_template(context, name, _annotation(pod)):
                context.notify(f"cancelled the restart of Deployment {name}; its pod stays here")
        except NotFoundError:
            continue
        except ApiError as error:
            if not error.status or error.starting:
                raise
            namespace, _, short = name.partition("/")
            command = f"kubectl -n {namespace} rollout status deployment/{short}"
            context.notify(f"the restart of Deployment {name} could not be cancelled: {error.message}; see {command}")


async def _restore_template(context: StepContext, name: str, value: str | None) -> bool:
    def decide(deployment: Json) -> Json | None:
        return None if _annotation(deployment["spec"]["template"]) == value else _patch(value)

    return await change_object(context, _path(name), lambda: context.cluster.get(_path(name)), decide)


def surged_deployment(context: StepContext, pod: Json) -> str:
    """`namespace/name` of the pod's Deployment if the plan lists it in `surge`, otherwise empty."""
    found = replica(pod) if context.surge else None
    listed = found is not None and found.workload.kind == DEPLOYMENT and found.workload.name in context.surge
    return found.workload.name if found and listed else ""


def accept_downtime(name: str) -> str:
    """How to have the only pod of this Deployment evicted after all."""
    return f"accept its downtime with `--ignore-workload {name}`"


def _path(name: str) -> str:
    namespace, _, short = name.partition("/")
    return f"{collection('/apis/apps/v1', 'deployments', namespace)}/{short}"


def _annotation(pod_or_template: Json) -> str | None:
    value: str | None = (pod_or_template["metadata"].get("annotations") or {}).get(SURGE_ANNOTATION)
    return value


def _patch(value: str | None) -> Json:
    return {"spec": {"template": {"metadata": {"annotations": {SURGE_ANNOTATION: value}}}}}


def _is_rolled_out(deployment: Json) -> bool:
    """Whether a Deployment with one replica has exactly one pod, of its current template."""
    status = deployment.get("status", {})
    observed = status.get("observedGeneration", 0) >= deployment["metadata"]["generation"]
    return bool(observed and status.get("replicas") == status.get("updatedReplicas") == 1)


def _may_take_over(deployment: Json) -> bool:
    """Whether a pod that is not Ready may be a replacement. If that became Ready just before its eviction, the
    Deployment would lose both pods.
    """
    stalled = any(one["status"] == "False" for one in _conditions(deployment, "Progressing"))
    return bool(deployment.get("status", {}).get("readyReplicas")) and not stalled and not _is_rolled_out(deployment)


def _conditions(deployment: Json, kind: str) -> Iterator[Json]:
    return (one for one in deployment.get("status", {}).get("conditions") or () if one["type"] == kind)
