"""Checks before a run that the user has every RBAC permission that the plan needs."""

import asyncio
from collections.abc import Iterator

from kubectl_upgrade.model.errors import AccessError, ApiError
from kubectl_upgrade.model.names import LOCK_NAME, PROBE_NAME, RESULTS_NAME
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.base import Permission
from kubectl_upgrade.world import Cluster, Json

REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
_LEASES = "coordination.k8s.io"
_KUBE_SYSTEM = "kube-system"


def permissions_for(plan: Plan, *, ending: bool = False, campaign: bool = False) -> Iterator[Permission]:
    """The permissions for every change that the plan makes, and for reads that only happen late in the run.

    With `ending`, the permissions for an abort instead. With `campaign`, also those for recording its result.
    """
    yield Permission(verb="create", resource="leases", group=_LEASES, namespace=_KUBE_SYSTEM)
    leases = [LOCK_NAME]
    if plan.availability:
        leases.append(PROBE_NAME)
    for lease in leases:
        for verb in ("get", "patch", "delete"):
            yield Permission(verb=verb, resource="leases", group=_LEASES, namespace=_KUBE_SYSTEM, name=lease)
    if campaign:
        for verb in ("get", "patch"):
            yield Permission(verb=verb, resource="leases", group=_LEASES, namespace=_KUBE_SYSTEM, name=RESULTS_NAME)
    yield Permission(verb="get", resource="nodes")
    yield Permission(verb="patch", resource="nodes")
    steps = (planned.step for hop in plan.hops for stage in hop.stages for planned in stage.steps)
    # an abort undoes steps with patches
    yield from dict.fromkeys(
        permission for step in steps for permission in step.permissions() if not ending or permission.verb == "patch"
    )
    yield from _for_surge(plan, ending=ending)
    for entry in plan.managed:
        resource = "machinedeployments" if isinstance(entry, MachineDeployment) else "clusters"
        group = entry.api.partition("/")[0]
        for verb in ("get", "patch"):
            yield Permission(verb=verb, resource=resource, group=group, namespace=entry.namespace, name=entry.name)


def _for_surge(plan: Plan, *, ending: bool) -> Iterator[Permission]:
    deployments = [name.split("/") for name in plan.surge]
    for namespace, name in deployments:
        for verb in ("get", "patch"):
            yield Permission(verb=verb, resource="deployments", group="apps", namespace=namespace, name=name)
    if ending:
        return
    for namespace in dict.fromkeys(namespace for namespace, _ in deployments):
        yield Permission(verb="list", resource="horizontalpodautoscalers", group="autoscaling", namespace=namespace)
        yield Permission(verb="list", resource="persistentvolumeclaims", namespace=namespace)
        yield Permission(verb="list", resource="poddisruptionbudgets", group="policy", namespace=namespace)


async def require_permissions(cluster: Cluster, plan: Plan, *, ending: bool = False, campaign: bool = False) -> None:
    """Raise an AccessError that lists all missing permissions, if there are any."""
    wanted = tuple(permissions_for(plan, ending=ending, campaign=campaign))
    allowed = await asyncio.gather(*(_allowed(cluster, permission) for permission in wanted))
    missing = [str(permission) for permission, yes in zip(wanted, allowed, strict=True) if not yes]
    if missing:
        raise AccessError(
            f"you lack the permission to {', '.join(missing)}, which this plan needs; nothing was changed",
            "grant the roles that `kubectl upgrade-cp rbac` prints, or use another user; see kubectl auth can-i --list",
        )


def access_review(permission: Permission) -> Json:
    """The SelfSubjectAccessReview for this permission."""
    resource, _, subresource = permission.resource.partition("/")
    attributes = {
        "verb": permission.verb,
        "group": permission.group,
        "resource": resource,
        "subresource": subresource,
        "namespace": permission.namespace,
        "name": permission.name,
    }
    kind = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview"}
    return {**kind, "spec": {"resourceAttributes": {key: value for key, value in attributes.items() if value}}}


async def _allowed(cluster: Cluster, permission: Permission) -> bool:
    try:
        answer = await cluster.dry_run_create(REVIEWS, access_review(permission))
    except ApiError as error:
        if not error.is_forbidden:
            raise
        raise AccessError(
            f"you lack the permission to create SelfSubjectAccessReviews: {error.message}",
            "by default, the ClusterRoleBinding system:basic-user allows this for everyone: check it, or grant the "
            "roles that `kubectl upgrade-cp rbac` prints",
        ) from error
    return bool(answer["status"]["allowed"])
