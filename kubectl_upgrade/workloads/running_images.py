"""Reads the images that DaemonSets and Deployments run, to recognise add-ons however they were installed."""

import asyncio
from functools import partial

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.shapes import TemplateShape
from kubectl_upgrade.model.cluster.workloads import RunningImage
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.workloads.replicas import owner_of
from kubectl_upgrade.world import Cluster, Json

# ReplicaSets instead of Deployments: they show both versions during a rollout, and the health gate may list them anyway
_RESOURCES = ("daemonsets", "replicasets")


async def read_running_images(cluster: Cluster) -> Maybe[tuple[RunningImage, ...]]:
    """The images with their workloads, sorted."""
    return await unless_forbidden(_read(cluster), "list daemonsets.apps and replicasets.apps in all namespaces")


async def _read(cluster: Cluster) -> tuple[RunningImage, ...]:
    lists = await asyncio.gather(
        *(
            cluster.list_mapped(f"/apis/apps/v1/{resource}", partial(_images, resource), shape=TemplateShape)
            for resource in _RESOURCES
        )
    )
    return tuple(sorted({image for listed in lists for images in listed for image in images}))


def _images(resource: str, obj: Json) -> list[RunningImage] | None:
    if obj["spec"].get("replicas") == 0:
        return None
    workload, _ = owner_of(resource, obj)
    containers = obj["spec"]["template"]["spec"].get("containers") or ()
    return [RunningImage(image=container.get("image", ""), workload=str(workload)) for container in containers]
