"""The simulated controllers of Machines, extended with what no rehearsal has: MachinePools, and rollouts that fail."""

import asyncio
from typing import override

from kubectl_upgrade.model.cluster.machines import MACHINE_CONTROLLER
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.machines import BOOTS_AFTER, Machines
from kubectl_upgrade.simulation.controllers.restarts import leave
from kubectl_upgrade.simulation.resources import machine_objects
from kubectl_upgrade.simulation.resources.api_paths import EVENTS
from kubectl_upgrade.world import Json

_RETRY_SECONDS = 5.0


class ExtendedMachines(Machines):
    """Install it as a cluster's `machines` before that has any MachineDeployment."""

    def __init__(self, cluster: ModelCluster) -> None:
        super().__init__(cluster)
        self.stuck = ""
        """why new Machines do not get ready; empty: they do"""
        self.topology_held = ""
        """why a topology's new version does not reach its MachineDeployments; empty: it does"""
        self.image: Version | None = None
        """the kubelet in the provider's image, if it ignores the version of the Machines"""

    def add_pool(self, entry: MachineDeployment) -> Json:
        """Add a MachinePool to a topology. Its Nodes have no Machines."""
        obj = self._cluster.store.add(self._path(entry.api, "machinepools"), _pool_object(entry))
        self._add_to_topology(entry, "machinePools")
        for _ in range(entry.replicas):
            self._add_instance(obj)
        return obj

    def warn(self, obj: Json, reason: str, message: str) -> None:
        """Record a warning event about an object, unless it has one with this reason."""
        about = {"kind": obj["kind"], **{key: obj["metadata"][key] for key in ("name", "namespace", "uid")}}
        metadata = {"name": f"{about['name']}.{reason.lower()}", "namespace": about["namespace"]}
        event = {"type": "Warning", "reason": reason, "message": message, "involvedObject": about}
        if self._cluster.store.find(EVENTS, metadata["name"], metadata["namespace"]) is None:
            self._cluster.store.add(EVENTS, {"apiVersion": "v1", "kind": "Event", "metadata": metadata, **event})

    @override
    async def _update_topology(self, cluster: Json) -> None:
        while self.topology_held:
            machine_objects.set_condition(cluster, "TopologyReconciled", "False", "OnHold", self.topology_held)
            await asyncio.sleep(_RETRY_SECONDS)
        await super()._update_topology(cluster)
        await self._propagate_version(cluster, "machinePools", self._replace_instances)

    @override
    async def _provision(self, machine: Json, /) -> None:
        await super()._provision(machine)
        while self.stuck:
            if machine["apiVersion"] == MACHINE_CONTROLLER:
                self.warn(machine, "ReconcilingError", self.stuck)
            else:
                machine_objects.set_condition(machine, "InfrastructureReady", "False", "CreateFailed", self.stuck)
            await asyncio.sleep(_RETRY_SECONDS)

    @override
    def _new_node(self, name: str, version: str) -> Json:
        return super()._new_node(name, str(self.image or version))

    async def _replace_instances(self, pool: Json) -> None:
        for old in list(pool["status"]["nodeRefs"]):
            await asyncio.sleep(BOOTS_AFTER)
            self._add_instance(pool)
            pool["status"]["nodeRefs"].remove(old)
            leave(self._cluster, self._cluster.nodes[old["name"]])

    def _add_instance(self, pool: Json) -> None:
        name = f"{pool['metadata']['name']}-{self._joined}"
        metadata = self._new_node(name, pool["spec"]["template"]["spec"]["version"])["metadata"]
        metadata["annotations"] |= {
            "cluster.x-k8s.io/cluster-namespace": pool["metadata"]["namespace"],
            "cluster.x-k8s.io/owner-kind": "MachinePool",
            "cluster.x-k8s.io/owner-name": pool["metadata"]["name"],
        }
        pool["status"]["nodeRefs"].append({"name": name, "uid": metadata["uid"]})


def _pool_object(entry: MachineDeployment) -> Json:
    """A MachinePool of a topology."""
    obj = machine_objects.deployment_object(entry)
    obj["metadata"]["labels"] = {
        "topology.cluster.x-k8s.io/owned": "",
        "topology.cluster.x-k8s.io/pool-name": entry.name,
    }
    spec = {key: obj["spec"][key] for key in ("clusterName", "replicas", "template")}
    return obj | {"kind": "MachinePool", "spec": spec, "status": {"nodeRefs": []}}
