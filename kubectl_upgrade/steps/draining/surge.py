"""Moves the only pod of a Deployment off a drained node with a rolling restart, so that its replacement starts first.

Nothing is scaled and nothing has to be remembered. The restart adds an annotation to the pod template, or removes it if
it is there; the Deployment controller does the rest, also if this client dies. A pod whose annotation differs from the
template's is being replaced, and making them equal again cancels that. A Deployment therefore alternates between two
ReplicaSets, however often it is moved.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus

from kubectl_upgrade.facts.pods.read import match_labels
from kubectl_upgrade.facts.raw_objects import condition_of, is_ready
from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.errors import ApiError, ConflictError, NotFoundError
from kubectl_upgrade.model.names import SURGE_ANNOTATION
from kubectl_upgrade.steps.api_objects import change_object
from kubectl_upgrade.steps.base import EvictionRefusedError, StepContext
from kubectl_upgrade.workloads.evictions.holds import Hold
from kubectl_upgrade.workloads.evictions.single_replicas import collection, has_stalled, read_constraints
from kubectl_upgrade.workloads.health import DEPLOYMENT
from kubectl_upgrade.workloads.replicas import reason_and_message, reason_of, replica
from kubectl_upgrade.world import Json

# seconds between two reads of a Deployment whose pod waits; the drain itself sees at once when the pod is gone
_RECHECK_SECONDS = 5.0
# A ReplicaSet may also fail to create a pod while a webhook is being moved, so give it this long.
_REJECTED_SECONDS = 60.0
# how admission and RBAC refuse a request
_REFUSALS = frozenset({HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN, HTTPStatus.UNPROCESSABLE_ENTITY})


@dataclass(slots=True)
class Surge:
    """The restarts of one drain."""

    context: StepContext
    falls_back: bool = False
    """evict a pod whose restart fails; otherwise the drain fails"""
    _restarted: set[str] = field(default_factory=set)
    """uids of the pods for which this drain has restarted their Deployment"""
    _given_up: set[str] = field(default_factory=set)
    """uids of the pods that are evicted without a replacement"""
    awaited: dict[str, list[AwaitedPod]] = field(default_factory=dict)
    """uid of an old pod → the new pods of its Deployment that are not Ready"""
    _decided: dict[str, tuple[float, Hold | None]] = field(default_factory=dict)
    """pod's uid → until when the last decision holds, and why the pod stays"""
    _rejected_since: dict[str, float] = field(default_factory=dict)
    """Deployment → since when its ReplicaSet cannot create the new pod"""

    async def held(self, pods: Sequence[Json], overdue: Collection[str] = ()) -> dict[str, Hold]:
        """Restart Deployments as needed, and return the pods that must not be evicted yet, by uid.

        A `Hold` says why a pod stays. `overdue`: the uids of pods whose time is up, which only a firm hold still keeps.
        """
        held = {}
        for pod in pods:
            name, uid = surged_deployment(self.context, pod), pod["metadata"]["uid"]
            if not name or uid in self._given_up or self.context.replicas.is_ignored(name):
                continue
            now = self.context.clock.monotonic()
            if uid not in self._decided or now >= self._decided[uid][0]:
                hold = await self._decide(name, pod)
                if hold and not hold.firm and uid in overdue:
                    self.context.replicas.failed_surges.add(name)
                    hold = await self._give_up(name, pod, f"{hold.reason} at the drain's timeout")
                self._decided[uid] = now + _RECHECK_SECONDS, hold
            if hold := self._decided[uid][1]:
                held[uid] = hold
        return held

    async def _decide(self, name: str, pod: Json) -> Hold | None:
        """Start or follow the restart of the pod's Deployment. Returns why the pod stays, or None if it may be
        evicted.
        """
        try:
            deployment = await self.context.cluster.get(_path(name))
        except NotFoundError:
            return None
        if not is_ready(pod) and not _may_take_over(deployment):
            return None
        if _annotation(pod) != _annotation(deployment["spec"]["template"]):
            return await self._await_rollout(name, deployment, pod)
        if deployment["spec"].get("replicas", 1) != 1:
            return None
        # after a cancelled restart, the status still describes that restart for a moment
        if not _is_observed(deployment) or not (_is_rolled_out(deployment) or has_stalled(deployment)):
            return await self._await_rollout(name, deployment, pod)
        return await self._restart(name, deployment, pod)

    async def _restart(self, name: str, deployment: Json, pod: Json) -> Hold | None:
        """Toggle the template's annotation to start a rolling restart. Returns None if the pod is evicted instead."""
        cluster, metadata, uid = self.context.cluster, deployment["metadata"], pod["metadata"]["uid"]
        if uid in self._restarted:
            fix = f"let it keep the pod annotation {SURGE_ANNOTATION}"
            return await self._fail(name, pod, "something has reverted its restart", fix)
        if name in self.context.replicas.failed_surges:
            return await self._give_up(name, pod, "its second pod did not become Ready in an earlier drain")
        # the Deployment may have changed since the plan was made
        if obstacle := (await read_constraints(cluster, metadata["namespace"])).obstacle(deployment):
            return await self._give_up(name, pod, obstacle)
        preconditions = {key: metadata[key] for key in ("uid", "resourceVersion")}
        try:
            await cluster.patch(
                _path(name), {**_patch(None if _annotation(pod) else "true"), "metadata": preconditions}
            )
        except ConflictError, NotFoundError:
            return self._hold(name, f"Deployment {name} has just changed")
        except ApiError as error:
            if error.status not in _REFUSALS or error.starting:
                raise
            return await self._fail(name, pod, f"its restart was refused: {error.message}", "allow that change")
        self._restarted.add(uid)
        self.context.record(f"restarted Deployment {name} to move its only pod")
        return self._hold(name, f"Deployment {name} is starting its replacement")

    async def _await_rollout(self, name: str, deployment: Json, pod: Json) -> Hold | None:
        """Say what the Deployment's rollout is waiting for, or give up if it is waiting for the old pod to stop."""
        labels = match_labels(deployment["spec"]["selector"])
        path = collection("/api/v1", "pods", deployment["metadata"]["namespace"])
        new = [
            candidate
            for candidate in await self.context.cluster.list(path, labels=labels)
            if surged_deployment(self.context, candidate) == name
            and not is_ready(candidate)
            and not candidate["metadata"].get("deletionTimestamp")
        ]
        self.awaited[pod["metadata"]["uid"]] = [AwaitedPod.of(new_pod) for new_pod in new]
        causes = [f"{new_pod['metadata']['name']}: {reason_of(new_pod)}" for new_pod in new]
        if failure := condition_of(deployment, "ReplicaFailure"):
            causes.append(reason_and_message(failure))
        if self.falls_back and is_ready(pod) and await self._lacks_capacity(name, deployment, new):
            return await self._give_up(name, pod, f"there is no capacity for a second pod ({causes[0]})")
        why = f"the new pod of Deployment {name} is not available" + (f" ({causes[0]})" if causes else "")
        # After an eviction, its replacement would not start either. A pod that runs may be waiting for a lock or Lease.
        is_ours = _annotation(pod) != _annotation(deployment["spec"]["template"])
        return self._hold(name, why, firm=is_ours and any(map(_cannot_start, new)))

    async def _lacks_capacity(self, name: str, deployment: Json, new: Sequence[Json]) -> bool:
        """Whether no node or no ResourceQuota has room for the new pod."""
        if pending := next((pod for pod in map(replica, new) if pod and pod.unschedulable), None):
            return not await self.context.replicas.may_get_node(self.context.node.name, pending)
        if not condition_of(deployment, "ReplicaFailure"):
            self._rejected_since.pop(name, None)
            return False
        now = self.context.clock.monotonic()
        return now - self._rejected_since.setdefault(name, now) >= _REJECTED_SECONDS

    def _hold(self, name: str, why: str, *, firm: bool = False) -> Hold:
        fix = f"fix what keeps the new pod from starting, or {accept_downtime(name)}; then apply again"
        return Hold(why, firm=firm or not self.falls_back, fix=fix)

    async def _fail(self, name: str, pod: Json, why: str, fix: str) -> Hold | None:
        """Give up the restart if `falls_back` allows that; otherwise raise EvictionRefusedError."""
        if self.falls_back:
            return await self._give_up(name, pod, why)
        raise EvictionRefusedError(
            f"the only pod of Deployment {name} was not replaced: {why}", fix=f"{fix}, or {accept_downtime(name)}"
        )

    async def _give_up(self, name: str, pod: Json, why: str) -> Hold | None:
        """Cancel the restart, so that the pod is evicted as it would be without `surge`."""
        await _cancel_restart(self.context, name, pod)
        self._given_up.add(pod["metadata"]["uid"])
        self.context.notify(line := f"Deployment {name} is evicted without a replacement: {why}")
        self.context.record(line)
        return None


async def cancel_restarts(context: StepContext) -> None:
    """Cancel the restarts that have not replaced their pod on this node yet."""
    if not context.surge:
        return
    for pod in await context.cluster.list("/api/v1/pods", fields=f"spec.nodeName={context.node.name}"):
        if (name := surged_deployment(context, pod)) and await _cancel_restart(context, name, pod):
            context.notify(f"cancelled the restart of Deployment {name}; its pod stays here")


async def _cancel_restart(context: StepContext, name: str, pod: Json) -> bool:
    """Set the template's annotation back to the pod's, and return whether that cancelled a restart.

    The Deployment controller then removes the new pod. A refusal is only reported, because it must not keep the node
    cordoned.
    """
    # A pod that is not Ready may be the replacement, and its annotation would start the restart again.
    if pod["metadata"].get("deletionTimestamp") or not is_ready(pod):
        return False
    try:
        return await _restore_template(context, name, _annotation(pod))
    except NotFoundError:
        return False
    except ApiError as error:
        if not error.status or error.starting:
            raise
        namespace, _, short = name.partition("/")
        command = f"kubectl -n {namespace} rollout status deployment/{short}"
        context.notify(f"the restart of Deployment {name} could not be cancelled: {error.message}; see {command}")
        return False


async def _restore_template(context: StepContext, name: str, value: str | None) -> bool:
    def decide(deployment: Json) -> Json | None:
        return None if _annotation(deployment["spec"]["template"]) == value else _patch(value)

    return await change_object(context, _path(name), lambda: context.cluster.get(_path(name)), decide)


def surged_deployment(context: StepContext, pod: Json) -> str:
    """`namespace/name` of the pod's Deployment if the plan lists it in `surge`, otherwise empty."""
    instance = replica(pod) if context.surge else None
    listed = instance is not None and instance.workload.kind == DEPLOYMENT and instance.workload.name in context.surge
    return instance.workload.name if instance and listed else ""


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


def _is_observed(deployment: Json) -> bool:
    return bool(deployment.get("status", {}).get("observedGeneration", 0) >= deployment["metadata"]["generation"])


def _is_rolled_out(deployment: Json) -> bool:
    """Whether a Deployment with one replica has exactly one pod, of its current template."""
    status = deployment.get("status", {})
    return bool(_is_observed(deployment) and status.get("replicas") == status.get("updatedReplicas") == 1)


def _cannot_start(pod: Json) -> bool:
    """Whether the pod has a node, but a container there is waiting for an image, a volume or a sandbox."""
    status = pod.get("status", {})
    containers = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    active = any("running" in container.get("state", {}) or container.get("restartCount") for container in containers)
    return bool(pod["spec"].get("nodeName")) and not active


def _may_take_over(deployment: Json) -> bool:
    """Whether a pod that is not Ready may be a replacement. If that became Ready just before its eviction, the
    Deployment would lose both pods.
    """
    serves = bool(deployment.get("status", {}).get("readyReplicas"))
    return serves and not has_stalled(deployment) and not _is_rolled_out(deployment)
