"""Finds Deployments with one replica, and decides whether a drain can start a second pod before the first one stops."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.facts.pods.read import PdbMatcher, controller, pdb_matcher
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.cluster.workloads import SingleReplica
from kubectl_upgrade.world import Cluster, Json

_SHARED_ACCESS = frozenset({"ReadWriteMany", "ReadOnlyMany"})
# Volume types that two pods on different nodes can mount. Any other one, such as iscsi or rbd, is a disk for one node.
_SHAREABLE_VOLUMES = frozenset(
    {"configMap", "secret", "projected", "downwardAPI", "emptyDir", "hostPath", "ephemeral", "image", "csi", "nfs"}
)
# the API server's default for maxSurge and maxUnavailable
_DEFAULT_SHARE = "25%"


def has_stalled(deployment: Json) -> bool:
    """Whether its rollout has failed. Another restart would start the same failing pod."""
    conditions = deployment.get("status", {}).get("conditions") or ()
    return any((condition["type"], condition["status"]) == ("Progressing", "False") for condition in conditions)


def collection(api: str, resource: str, namespace: str = "") -> str:
    """The path of a resource in one namespace, or in all."""
    return f"{api}/namespaces/{namespace}/{resource}" if namespace else f"{api}/{resource}"


async def read_single_replicas(cluster: Cluster) -> tuple[SingleReplica, ...]:
    """All Deployments with one replica, sorted by name. Raises ApiError if a list is forbidden."""
    constraints = await read_constraints(cluster)

    def keep(deployment: Json) -> SingleReplica | None:
        if deployment["spec"].get("replicas", 1) != 1 or deployment["metadata"].get("deletionTimestamp"):
            return None
        return SingleReplica(name=namespaced_name(deployment), obstacle=constraints.obstacle(deployment))

    return tuple(sorted(await cluster.list_mapped(collection("/apis/apps/v1", "deployments"), keep)))


@dataclass(frozen=True, slots=True)
class Constraints:
    """The other objects that decide whether a Deployment may run a second pod. Names are `namespace/name`."""

    autoscaled: frozenset[str]
    access_modes: Mapping[str, Sequence[str]]
    """of each PersistentVolumeClaim"""
    matchers: Sequence[PdbMatcher]

    def obstacle(self, deployment: Json) -> str:
        """Why a rolling restart would not keep this Deployment available, or is not ours to start. Empty if none."""
        if has_stalled(deployment):
            return "its last rollout has exceeded its progress deadline"
        reasons = (*_in_strategy(deployment["spec"]), *self._in_owners(deployment), *self._in_pod(deployment))
        return next(iter(reasons), "")

    def _in_owners(self, deployment: Json) -> Iterator[str]:
        if namespaced_name(deployment) in self.autoscaled:
            yield "a HorizontalPodAutoscaler manages it"
        if owner := controller(deployment):
            yield f"a controller manages it ({owner['kind']})"
        labels = deployment["spec"]["template"]["metadata"].get("labels") or {}
        for matcher in self.matchers:
            # a rollout ignores PodDisruptionBudgets, so it must not override one that allows no disruption
            forbids = matcher.budget.forbids_disruption or matcher.budget.owner
            if forbids and matcher.budget.namespace == deployment["metadata"]["namespace"] and matcher.selects(labels):
                yield "its PodDisruptionBudget forbids any disruption, or belongs to a controller"

    def _in_pod(self, deployment: Json) -> Iterator[str]:
        pod = deployment["spec"]["template"]["spec"]
        if pod.get("nodeName") or "kubernetes.io/hostname" in (pod.get("nodeSelector") or {}):
            yield "it is pinned to its node"
        if any(claim.get("resourceClaimName") for claim in pod.get("resourceClaims") or ()):
            yield "its pods would share a ResourceClaim"
        for volume in pod.get("volumes") or ():
            kind = next((key for key in volume if key != "name"), "emptyDir")
            if kind == "persistentVolumeClaim":
                claim = f"{deployment['metadata']['namespace']}/{volume[kind]['claimName']}"
                if _SHARED_ACCESS.isdisjoint(self.access_modes.get(claim, ())):
                    yield "it mounts a ReadWriteOnce volume"
            elif kind not in _SHAREABLE_VOLUMES:
                yield f"it mounts a volume of type {kind}"


async def read_constraints(cluster: Cluster, namespace: str = "") -> Constraints:
    """Read the constraints of one namespace, or of all. Raises ApiError if a list is forbidden."""
    autoscaled, claims, matchers = await asyncio.gather(
        cluster.list_mapped(
            collection("/apis/autoscaling/v2", "horizontalpodautoscalers", namespace), _scaled_deployment
        ),
        cluster.list_mapped(collection("/api/v1", "persistentvolumeclaims", namespace), _access_modes),
        cluster.list_mapped(collection("/apis/policy/v1", "poddisruptionbudgets", namespace), pdb_matcher),
    )
    return Constraints(frozenset(autoscaled), dict(claims), matchers)


def _in_strategy(spec: Json) -> Iterator[str]:
    strategy = spec.get("strategy") or {}
    if strategy.get("type") == "Recreate":
        yield "its strategy is Recreate"
    # Of one replica, a percentage below 100 rounds down to 0 for maxUnavailable, and up to 1 for maxSurge.
    rolling = strategy.get("rollingUpdate") or {}
    surge, unavailable = (str(rolling.get(key, _DEFAULT_SHARE)) for key in ("maxSurge", "maxUnavailable"))
    if int(surge.removesuffix("%")) == 0:
        yield "its maxSurge is 0"
    if int(unavailable.removesuffix("%")) >= (100 if unavailable.endswith("%") else 1):
        yield "its maxUnavailable lets a rollout stop the only pod first"
    if spec.get("paused"):
        yield "its rollouts are paused"


def _scaled_deployment(autoscaler: Json) -> str | None:
    target = autoscaler["spec"]["scaleTargetRef"]
    return f"{autoscaler['metadata']['namespace']}/{target['name']}" if target["kind"] == "Deployment" else None


def _access_modes(claim: Json) -> tuple[str, Sequence[str]]:
    return namespaced_name(claim), claim["spec"].get("accessModes") or ()
