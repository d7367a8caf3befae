"""Reads what decides how the controllers drain: control plane objects, and the flags of machine-controller."""

import re
from dataclasses import replace

from kubectl_upgrade.facts.forbidden import FORBIDDEN, if_there
from kubectl_upgrade.facts.machines.objects import go_seconds
from kubectl_upgrade.model.cluster.machines import (
    MACHINE_CONTROLLER,
    ClusterObject,
    ControlPlaneObject,
    DrainLimit,
    Machines,
)
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.model.versions import parse_version
from kubectl_upgrade.world import Cluster, Json

_FLAG = "-skip-eviction-after"
# cmd/machine-controller/main.go
_DEFAULT_LIMIT = DrainLimit(7200, f"the default of machine-controller's {_FLAG}")
_NAME = re.compile(r"[a-z0-9][-a-z0-9.]*")


async def with_settings(cluster: Cluster, machines: Machines) -> Machines:
    """Add the settings to this cluster's objects. Sends no request if it has none."""
    clusters = [
        replace(capi_cluster, control_plane=await _control_plane(cluster, capi_cluster))
        for capi_cluster in machines.clusters
    ]
    names = [
        name
        for deployment in machines.deployments
        if deployment.api == MACHINE_CONTROLLER
        for name in deployment.kubelets
    ]
    limit = await read_eviction_limit(cluster) if names else None
    limited = {name: replace(machines.owners[name], drain_limit=limit) for name in names}
    return replace(machines, clusters=tuple(clusters), owners={**machines.owners, **limited})


async def read_eviction_limit(cluster: Cluster) -> DrainLimit:
    """The limit in the arguments of machine-controller's pod, or else the default."""
    pods = await if_there(cluster.list("/api/v1/pods", labels="app=machine-controller"), "list pods")
    if not isinstance(pods, list):
        return _DEFAULT_LIMIT
    for pod in pods:
        for container in pod["spec"]["containers"]:
            command = " ".join((*(container.get("command") or ()), *(container.get("args") or ())))
            values = re.findall(rf"{_FLAG}[= ](\S+)", command)
            if values and (seconds := go_seconds(values[-1])) is not None:
                return DrainLimit(seconds, f"machine-controller's {_FLAG}")
    return _DEFAULT_LIMIT


async def _control_plane(cluster: Cluster, owner: ClusterObject) -> ControlPlaneObject | None:
    named = owner.control_plane
    if named is None:
        return None
    try:
        raw = await _get(cluster, owner.namespace, named)
    except NotFoundError:
        raw = None
    except ApiError as error:
        if error.starting:
            raise
        return replace(named, unread="you lack the permission" if error.status == FORBIDDEN else error.message)
    if raw is None:
        return replace(named, exists=False)
    return replace(
        named,
        external=(raw.get("status") or {}).get("externalManagedControlPlane") is True,
        version=parse_version(str((raw.get("spec") or {}).get("version", ""))),
    )


async def _get(cluster: Cluster, namespace: str, named: ControlPlaneObject) -> Json | None:
    """Get the object that a controlPlaneRef names; None if no API serves its kind.

    The reference has only a group and a kind, so discovery has to supply the rest of the path.
    """
    groups = (await cluster.get("/apis"))["groups"]
    for version in (
        served["version"] for group in groups if group["name"] == named.group for served in group["versions"]
    ):
        api = f"/apis/{named.group}/{version}"
        for resource in (await cluster.get(api))["resources"]:
            if resource["kind"] == named.kind and _NAME.fullmatch(resource["name"]) and _NAME.fullmatch(named.name):
                return await cluster.get(f"{api}/namespaces/{namespace}/{resource['name']}/{named.name}")
    return None
