"""Simulates the rollouts of Deployments and DaemonSets."""

import asyncio

from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.workloads import ENDS_AFTER, READY_AFTER
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, DEPLOYMENTS, PODS
from kubectl_upgrade.simulation.resources.selectors import matches_labels
from kubectl_upgrade.world import Json

# seconds until a controller notices a change
OBSERVED_AFTER = 1.0


def roll_out_daemon_set(cluster: ModelCluster, name: str, image: str) -> None:
    """Give a DaemonSet in kube-system a new image, one node at a time (maxUnavailable: 1, the default)."""
    obj = cluster.store.find(DAEMON_SETS, name, objects.KUBE_SYSTEM)
    if obj is not None and _new_template(cluster, obj, image):
        cluster.spawn(_replace_daemon_pods(cluster, obj))


def roll_out_deployment(cluster: ModelCluster, name: str, image: str) -> None:
    """Give a Deployment in kube-system a new image: a new ReplicaSet replaces the old one's pods one by one."""
    obj = cluster.store.find(DEPLOYMENTS, name, objects.KUBE_SYSTEM)
    if obj is not None and _new_template(cluster, obj, image):
        cluster.spawn(_replace_replicas(cluster, obj))


def deployment_changed(cluster: ModelCluster, deployment: Json) -> None:
    """Roll out a patched Deployment with maxUnavailable 0: an old pod stops only when a new one is Ready."""
    cluster.spawn(_roll_out(cluster, deployment, deployment["metadata"]["generation"]))


async def _roll_out(cluster: ModelCluster, deployment: Json, generation: int) -> None:
    await _observe(deployment)
    while deployment["metadata"]["generation"] == generation:
        current, wanted = cluster.workloads.replica_set(deployment), deployment["spec"]["replicas"]
        current["spec"]["replicas"] = wanted
        new = [pod for pod in _replicas(cluster, deployment) if cluster.workloads.controller(pod) is current]
        old = [pod for pod in _replicas(cluster, deployment) if cluster.workloads.controller(pod) is not current]
        for _ in range(wanted - len(new)):
            cluster.workloads.start(current)
        for pod in old:
            if sum(map(objects.is_ready, new)) >= wanted or not objects.is_ready(pod):
                if owner := cluster.workloads.controller(pod):
                    owner["spec"]["replicas"] = 0
                _retire(cluster, pod)
        if not old:
            return
        await asyncio.sleep(OBSERVED_AFTER)


def _new_template(cluster: ModelCluster, obj: Json, image: str) -> bool:
    if _image(obj["spec"]["template"]) == image:
        return False
    obj["spec"]["template"]["spec"]["containers"][0]["image"] = image
    obj["metadata"]["generation"] += 1
    cluster.store.touch(obj)
    return True


async def _replace_daemon_pods(cluster: ModelCluster, obj: Json) -> None:
    await _observe(obj)
    for node in list(cluster.nodes):
        for pod in cluster.store.pods_on(node):
            if cluster.workloads.controller(pod) is obj and _image(pod) != _image(obj["spec"]["template"]):
                cluster.workloads.end(pod)
                await asyncio.sleep(ENDS_AFTER + READY_AFTER)


async def _replace_replicas(cluster: ModelCluster, obj: Json) -> None:
    await _observe(obj)
    while outdated := [pod for pod in _replicas(cluster, obj) if _image(pod) != _image(obj["spec"]["template"])]:
        # a drain may have replaced some meanwhile
        if len(_replicas(cluster, obj)) - len(outdated) < obj["spec"]["replicas"]:
            cluster.workloads.start(cluster.workloads.replica_set(obj), anywhere="tolerations" in outdated[0]["spec"])
            await asyncio.sleep(READY_AFTER)
        # kubeadm sets maxUnavailable: 1, so a Ready pod stops only while all replicas are available
        all_available = sum(map(objects.is_ready, _replicas(cluster, obj))) >= obj["spec"]["replicas"]
        if spare := [pod for pod in outdated if all_available or not objects.is_ready(pod)]:
            _retire(cluster, spare[0])
        else:
            await asyncio.sleep(READY_AFTER)


def _replicas(cluster: ModelCluster, deployment: Json) -> list[Json]:
    """The pods of a Deployment, without those that are being deleted."""
    chosen = deployment["spec"]["selector"]["matchLabels"]
    pods = cluster.store.within(PODS, deployment["metadata"]["namespace"])
    return [pod for pod in pods if matches_labels(pod, chosen) and "deletionTimestamp" not in pod["metadata"]]


def _retire(cluster: ModelCluster, pod: Json) -> None:
    """Remove a pod that its Deployment no longer wants: nothing takes its place."""
    if cluster.store.holds(PODS, pod):
        pod["metadata"].pop("ownerReferences", None)
        cluster.workloads.end(pod)


async def _observe(obj: Json) -> None:
    await asyncio.sleep(OBSERVED_AFTER)
    obj["status"]["observedGeneration"] = obj["metadata"]["generation"]


def _image(spec_holder: Json) -> str:
    """The image of a pod, or of a workload's template."""
    return str(spec_holder["spec"]["containers"][0]["image"])
