"""Steps that upgrade MachineDeployments and Clusters, whose controllers replace the nodes."""

from dataclasses import dataclass

from kubectl_upgrade.facts.machines.objects import spec_version
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.model.plan.types import Seconds
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, api
from kubectl_upgrade.steps.local_data import begin_rollout
from kubectl_upgrade.steps.machines import managed_object
from kubectl_upgrade.steps.machines.rollout import RolloutWait, is_rolled_out


@dataclass(frozen=True, slots=True, kw_only=True)
class Rollout(Step):
    """A step that has controllers replace Machines with those of a new version."""

    version: Version
    timeout_seconds: Seconds = 86400
    """timeout for the whole rollout; for a Cluster, that of all its MachineDeployments and MachinePools together"""
    stall_seconds: Seconds = 1800
    """how long the rollout may go without any Machine being updated, becoming ready or being deleted"""

    async def done(self, context: StepContext) -> bool:
        return await is_rolled_out(context, self.version)

    async def run(self, context: StepContext) -> None:
        entry = managed_object.entry_of(context)
        details = f", {entry.replicas} Machines, {entry.strategy}" if isinstance(entry, MachineDeployment) else ""
        raw = await managed_object.read(context)
        if raw is not None and spec_version(entry.api, raw) != self.version:
            await begin_rollout(context, entry.uid, self.version)
        await managed_object.set_version(context, self.version, details)
        await RolloutWait(context, self.version, self.timeout_seconds, self.stall_seconds).until_done()
        await managed_object.forget(context)


@step(
    "upgrade the MachineDeployment and wait for its rollout",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    on="machineDeployments",
    changes={"machineDeployments"},
)
class UpgradeMachineDeployment(Rollout):
    """Set the version of the MachineDeployment. Its controllers then create new Machines, and drain and delete the old
    ones, according to its strategy. After `stallSeconds` without progress, the run stops and reports what each Machine
    is waiting for. It stops immediately if a new Machine runs the wrong kubelet. The controllers continue the rollout.
    """

    def effects(self, site: Site) -> Effects:
        yield api("patch", "machinedeployments", site.object_name, f"version {self.version}, and a label")


@step(
    "upgrade the Cluster's topology and wait for its rollout",
    work="rest",
    seconds=1,
    restarts=(),
    software="other",
    requires=None,
    on="clusterTopologies",
    changes={"clusterTopologies"},
)
class UpgradeClusterTopology(Rollout):
    """Set `spec.topology.version`, from which the Cluster's MachineDeployments and MachinePools get their version.
    Its controllers revert a version that is set on a MachineDeployment itself
    (https://cluster-api.sigs.k8s.io/tasks/experimental-features/cluster-class/operate-cluster).
    """

    def effects(self, site: Site) -> Effects:
        yield api("patch", "clusters", site.object_name, f"version {self.version}, and a label")
