"""What a step works on: a node, the whole cluster, or an object whose controllers replace nodes."""

from dataclasses import dataclass, field

from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool, PoolNode
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.world import Machine


@dataclass(frozen=True, slots=True)
class Worker:
    """A worker, and the pool whose package manager and patches it shares."""

    node: PoolNode
    pool: Pool

    @property
    def name(self) -> str:
        return self.node.name

    @property
    def uid(self) -> str:
        return self.node.uid

    @property
    def address(self) -> str:
        return self.node.address

    @property
    def packages(self) -> str:
        return self.pool.packages

    @property
    def patches(self) -> str:
        return self.pool.patches


@dataclass(frozen=True, slots=True)
class WholeCluster:
    """The target of steps that change the cluster and no single node."""

    name: str = "cluster"


@dataclass(frozen=True, slots=True)
class Managed(WholeCluster):
    """A MachineDeployment or Cluster. Its controllers replace its nodes, so no step runs on them.

    Its name is `namespace:name`, which cannot collide with the name of a Node.
    """

    entry: MachineDeployment | ClusterTopology = field(kw_only=True)

    @classmethod
    def of(cls, entry: MachineDeployment | ClusterTopology) -> Managed:
        return cls(f"{entry.namespace}:{entry.name}", entry=entry)

    @property
    def uid(self) -> str:
        return self.entry.uid


type NodeTarget = ControlPlane | Worker
type Target = ControlPlane | Worker | WholeCluster


def machine(target: NodeTarget) -> Machine:
    """The node's name and address, for ssh."""
    return Machine(target.name, target.address)
