"""A simulated cluster with operators, and its state as a comparable value."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass, field
from typing import Any

from kubectl_upgrade.engine.apply import execute, preflight
from kubectl_upgrade.engine.cleanup.abort import abort
from kubectl_upgrade.engine.run_state.events import Watch
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.lock import Holder, hashed, holder
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.names import BASELINE_NAME
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Maintenance, Options
from kubectl_upgrade.planning import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.state import Folder, StoredRun
from kubectl_upgrade.simulation.store import BUDGETS, Location
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import World

TO = Version.parse("v1.35.4")
TWO_MINORS_ON = Version.parse("v1.36.3")
# the sample cluster's own version: the cluster is upgraded to TO first, and then rolled back
ONE_MINOR_BACK = Version.parse("v1.34.4")
# no version: Kubernetes stays as it is, and the nodes are maintained
MAINTENANCE = Version.parse("v0.0.0")
LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
PREFIX = "upgrade-cp"


@dataclass
class Operator:
    """An operator with a state folder. Each apply runs as a new process."""

    model: ModelCluster
    folder: Folder
    name: str = "ops"
    stop: Stop = field(default_factory=Stop)
    watch: Watch = field(default=lambda _: None)

    async def plan(self, to: Version = TO) -> Plan:
        if to == ONE_MINOR_BACK:
            await self.apply(await self.plan(TO))
            self.model.trace.clear()
            return (await plan_rollback(self.world(), Options(availability_probe=False))).plan
        if to == MAINTENANCE:
            options = Options(availability_probe=False, maintenance=Maintenance(updates="security"), same_version=True)
            return plan_upgrade(await check_upgrade(self.world(), RequestedVersion(), options))
        # without the availability probe, as its many calls change nothing
        via = (TO,) if to > TO else ()
        options = Options(availability_probe=False, via=via)
        return plan_upgrade(await check_upgrade(self.world(), RequestedVersion(to), options))

    async def apply(self, plan: Plan, take_over: str = "") -> History:
        self.stop = Stop()
        world = self.world()
        ready = await preflight(world, plan, take_over)
        return await execute(world, ready, self.apply_options())

    async def go_on(self, plan: Plan) -> History:
        """Apply, with `--take-over` if the run belongs to another state folder or only its fences are left."""
        held = await unfinished_run(self.model)
        return await self.apply(plan, held if held and not await self.can_resume(held) else "")

    async def abort(self, plan: Plan) -> None:
        """End the unfinished run of this plan, if there is one: with `--run` if it belongs to another state folder."""
        held = await unfinished_run(self.model)
        if held and not await self.can_resume(held):
            await abort(self.world(), self.apply_options(), run=held, plan=plan)
        elif held or self.begun_run():
            await abort(self.world(), self.apply_options())

    def begun_run(self) -> StoredRun | None:
        """The unfinished run in this operator's folder."""
        newest = [runs[-1] for runs in self.folder.runs.values() if runs]
        return next((stored for stored in newest if not stored.finished), None)

    async def can_resume(self, run: str) -> bool:
        """Whether `apply` alone can go on with the run: the operator's folder has the nonce of the lock."""
        own, found = self.begun_run(), await lock_of(self.model)
        return own is not None and own.run == run and (found is None or hashed(own.nonce) == found.nonce_hash)

    def apply_options(self) -> ApplyOptions:
        return ApplyOptions(who=f"{self.name}@test", watch=self.watch, stop=self.stop)

    def world(self) -> World:
        return simulated_world(self.model, self.folder)


def cluster(control_planes: int = 3, workers: int = 2, seed: int = 0) -> ModelCluster:
    """The smallest cluster that has everything an upgrade touches. The second worker prepares ahead of its turn."""
    model = sample(control_planes, workers, seed=seed, pods_per_worker=1)
    # where somebody cordons one of two workers, a budget would never let the other one be drained
    for budget in list(model.store.within(BUDGETS, "payments")):
        model.store.delete(Location(BUDGETS, "payments", budget["metadata"]["name"]), budget["metadata"]["uid"])
    return model


async def lock_of(model: ModelCluster) -> Holder | None:
    """The holder of the lock. Asks again while the API is away."""
    for _ in range(1000):
        try:
            return await holder(simulated_world(model).cluster)
        except (ApiError, ClientKilled):
            await asyncio.sleep(5)
    raise AssertionError("the API stays unavailable")


async def unfinished_run(model: ModelCluster) -> str:
    """The run that holds the lock or, without a lock, of which a fence is left; an empty string if there is none."""
    found = await lock_of(model)
    fences = [node.fence.run for node in model.nodes.values() if node.fence is not None]
    return found.run if found is not None else next(iter(fences), "")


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
        "system": [node.kernel, node.updates],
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
