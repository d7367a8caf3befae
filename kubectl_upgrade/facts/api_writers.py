"""Finds the clients that wrote objects through given API versions, from the objects' managedFields."""

import re
from collections.abc import Collection, Sequence

from kubectl_upgrade.facts.forbidden import if_there
from kubectl_upgrade.facts.shapes import ManagedShape
from kubectl_upgrade.model.cluster.workloads import ApiWriter
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json

# field managers of Kubernetes itself, which move to the new API with the upgrade
_BUILT_IN = re.compile(r"kube-(apiserver|controller-manager|scheduler)|kubelet|api-priority-and-fairness-.*")


async def read_api_writers(
    cluster: Cluster, group_versions: Collection[str]
) -> dict[str, Maybe[tuple[ApiWriter, ...]]]:
    """The writers of each resource (`deviceclasses of resource.k8s.io/v1beta1`) of those group versions that the
    cluster serves. Most clusters serve none of them.
    """
    groups = await if_there(cluster.get("/apis"), "get /apis") if group_versions else None
    writers: dict[str, Maybe[tuple[ApiWriter, ...]]] = {}
    if groups is None or isinstance(groups, Unknown):
        return writers  # machine-deployments reports that the APIs are not known
    for group in groups["groups"]:
        served = [version["groupVersion"] for version in group["versions"]]
        for wanted in (version for version in served if version in group_versions):
            # a request to the old version would itself count as its use, so that one is the last resort
            versions = sorted(served, key=lambda version: version in group_versions)
            for resource in await _listable(cluster, wanted):
                writers[f"{resource} of {wanted}"] = await _writers(cluster, wanted, resource, versions)
    return writers


async def _listable(cluster: Cluster, group_version: str) -> list[str]:
    answer = await if_there(cluster.get(f"/apis/{group_version}"), f"get /apis/{group_version}")
    resources = () if answer is None or isinstance(answer, Unknown) else answer["resources"]
    return [resource["name"] for resource in resources if "list" in resource["verbs"]]


async def _writers(
    cluster: Cluster, wanted: str, resource: str, versions: Sequence[str]
) -> Maybe[tuple[ApiWriter, ...]]:
    """The field managers that wrote objects of `resource` through the API version `wanted`.

    The objects are listed through the first of `versions` that serves the resource.
    """

    def keep(obj: Json) -> list[ApiWriter] | None:
        metadata = obj["metadata"]
        name = "/".join(filter(None, (metadata.get("namespace"), metadata["name"])))
        return [
            ApiWriter(manager=manager, date=date, name=name)
            for entry in metadata.get("managedFields") or ()
            for manager, date in [(entry.get("manager") or "unknown", (entry.get("time") or "").partition("T")[0])]
            if entry.get("apiVersion") == wanted and not _BUILT_IN.fullmatch(manager)
        ] or None

    permission = f"list {resource}.{wanted.partition('/')[0]}"
    for version in versions:
        objects = await if_there(
            cluster.list_mapped(f"/apis/{version}/{resource}", keep, shape=ManagedShape), permission
        )
        if objects is not None:
            if isinstance(objects, Unknown):
                # without the advice to use the roles of `rbac`, which do not cover alpha APIs
                return Unknown(objects.reason.partition("; ")[0], needed=False)
            return tuple(sorted(writer for some in objects for writer in some))
    return ()
