"""A small simulated cluster, its plans, and its state as a comparable value."""

import json
from dataclasses import replace
from typing import Any

from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.names import BASELINE_NAME
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS, Location
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.operator import Operator

TO = Version.parse("v1.35.4")
TWO_MINORS_ON = Version.parse("v1.36.3")
# the sample cluster's own version: the cluster is upgraded to TO first, and then rolled back
ONE_MINOR_BACK = Version.parse("v1.34.4")
# no version: Kubernetes stays as it is, and the nodes are maintained
MAINTENANCE = Version.parse("v0.0.0")
# the same, and the nodes move to another containerd
CONTAINERD = Version.parse("v0.0.1")
_MAINTENANCE = {
    MAINTENANCE: Maintenance(updates="security"),
    CONTAINERD: Maintenance(containerd=ContainerdRelease("2.3")),
}
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
PREFIX = "upgrade-cp"


async def plan_for(operator: Operator, to: Version) -> Plan:
    """Plan an upgrade, or what one of the versions above stands for."""
    # without the availability probe, as its many calls change nothing
    options = Options(availability_probe=False)
    if to == ONE_MINOR_BACK:
        await operator.apply(await operator.plan())
        operator.model.trace.clear()
        return (await plan_rollback(operator.world(), options)).plan
    if to in _MAINTENANCE:
        options = replace(options, maintenance=_MAINTENANCE[to], same_version=True)
        return plan_upgrade(await check_upgrade(operator.world(), RequestedVersion(), options))
    return await operator.plan(str(to), replace(options, via=(TO,) if to > TO else ()))


def cluster(control_planes: int = 3, workers: int = 2, seed: int = 0) -> ModelCluster:
    """The smallest cluster that has everything an upgrade touches. The second worker prepares ahead of its turn."""
    model = sample(control_planes, workers, seed=seed, pods_per_worker=1)
    # where somebody cordons one of two workers, a budget would never let the other one be drained
    for budget in list(model.store.within(BUDGETS, "payments")):
        model.store.delete(Location(BUDGETS, "payments", budget["metadata"]["name"]), budget["metadata"]["uid"])
    return model


async def state_of(model: ModelCluster) -> dict[str, Any]:
    """Everything that an upgrade may change or leave behind."""
    api = simulated_world(model).cluster
    leases = [lease["metadata"]["name"] for lease in await api.list(LEASES)]
    kube_system = "/api/v1/namespaces/kube-system/configmaps"
    configuration = await api.get(f"{kube_system}/kubeadm-config")
    return {
        "locks": [name for name in leases if name in {PREFIX, BASELINE_NAME}],
        "kubeadm-config": configuration["data"],
        "kubelet-config": (await api.get(f"{kube_system}/kubelet-config"))["data"],
        "coredns": await _image(api, "deployments/coredns"),
        "kube-proxy": await _image(api, "daemonsets/kube-proxy"),
        "etcd": sorted(model.etcd_members_up()),
        "nodes": {node.name: _node_state(node) for node in model.nodes.values()},
        "objects": {obj["metadata"]["name"]: _object_state(obj) for obj in await api.list("/api/v1/nodes")},
    }


def difference(found: object, expected: object, where: str = "") -> str:
    """The first difference between two states, or an empty string."""
    if isinstance(found, dict) and isinstance(expected, dict):
        for key in sorted({*found, *expected}):
            found_difference = difference(found.get(key), expected.get(key), f"{where}.{key}")
            if found_difference:
                return found_difference
        return ""
    return "" if found == expected else f"{where}: {json.dumps(found)}, not {json.dumps(expected)}"


async def _image(api: Any, path: str) -> str:
    found = await api.get(f"/apis/apps/v1/namespaces/kube-system/{path}")
    return str(found["spec"]["template"]["spec"]["containers"][0]["image"])


def _node_state(node: Node) -> dict[str, Any]:
    kubelet = node.kubelet
    return {
        "packages": {name: str(version) for name, version in node.packages.items()},
        "repository": node.repository,
        "held": sorted(node.held),
        "kubelet": [str(kubelet.version), kubelet.active, kubelet.kubeadm_flags, kubelet.extra_flags],
        "failCgroupV1": kubelet.fail_cgroup_v1,
        "via endpoint": [kubelet.conf_via_endpoint, kubelet.via_endpoint, node.kept_server],
        "manifests": {name: [pod.manifest_image, pod.image, pod.running] for name, pod in node.static_pods.items()},
        "system": [node.kernel, node.updates, node.runtime, node.old_shims_boot == node.boot_id],
        "left": [node.fence is not None, sorted(node.units), node.bundle, sorted(node.kept_manifests)],
    }


def _object_state(obj: Any) -> dict[str, Any]:
    metadata = obj["metadata"]
    ready = next(c["status"] for c in obj["status"]["conditions"] if c["type"] == "Ready")
    return {
        "labels": metadata.get("labels", {}),
        "ours": sorted(name for name in metadata.get("annotations", {}) if PREFIX in name),
        "cordoned": bool(obj["spec"].get("unschedulable")),
        "kubelet": obj["status"]["nodeInfo"]["kubeletVersion"],
        "ready": ready,
    }
