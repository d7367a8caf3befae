"""Reads what the forecast has to know about the whole cluster: from the real cluster, and not from its copy."""

from collections import Counter
from dataclasses import dataclass, field

from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.controllers import read_controllers
from kubectl_upgrade.facts.pods.placement import read_volumes
from kubectl_upgrade.facts.pods.read import UNFINISHED, controller, qualified_kind
from kubectl_upgrade.facts.raw_objects import is_ready
from kubectl_upgrade.facts.shapes import ReplicaShape
from kubectl_upgrade.model.cluster.workloads import JOB, Controllers
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.workloads.health import Workload
from kubectl_upgrade.workloads.replicas import replica
from kubectl_upgrade.world import Cluster, Json


@dataclass(slots=True)
class Census:
    """The pods and controllers before the first drain."""

    ready: Counter[Workload] = field(default_factory=Counter)
    """Ready replicas"""
    controllers: Controllers = field(default_factory=Controllers)
    destinations: Destinations = field(default_factory=lambda: Destinations((), {}))
    queued: list[Json] = field(default_factory=list)
    """pods that run to completion and have no node yet"""
    finishing: list[Json] = field(default_factory=list)
    """pods of Jobs, and others without a controller that run to completion, whose capacity becomes free again"""


async def read_census(cluster: Cluster) -> Maybe[Census]:
    """Count the Ready replicas, and read controllers, nodes and volumes. Unknown if pods cannot be listed."""
    census, kinds = Census(), set()

    def keep(pod: Json) -> tuple[str, Workload | Json | None]:
        """Reduce a pod to its controller's kind, and to one of three values.

        That is a short manifest if the pod runs to completion, its workload if it is a Ready replica, or else None.
        """
        kind = qualified_kind(owner) if (owner := controller(pod)) else ""
        if pod["spec"].get("restartPolicy", "Always") != "Always":
            # a Job's pods have a finalizer, which the list leaves out
            metadata = {key: pod["metadata"][key] for key in ("namespace", "name")}
            return kind, {"metadata": {**metadata, "finalizers": True}, "spec": pod["spec"]}
        instance = replica(pod) if is_ready(pod) else None
        return kind, instance.workload if instance and not instance.terminating else None

    listed = cluster.list_mapped("/api/v1/pods", keep, shape=ReplicaShape, fields=UNFINISHED)
    pods = await unless_forbidden(listed, "list pods in all namespaces")
    if isinstance(pods, Unknown):
        return pods
    for kind, kept in pods:
        kinds.add(kind)
        if isinstance(kept, Workload):
            census.ready[kept] += 1
        elif kept and not kept["spec"].get("nodeName"):
            census.queued.append(kept)
        elif kept and kind in {JOB, ""}:
            census.finishing.append(kept)
    census.controllers = await read_controllers(cluster, kinds)
    census.destinations = Destinations(await read_nodes(cluster), await read_volumes(cluster))
    return census
