"""What the simulated cluster knows about its controllers and clients, whose modules are built on top of it."""

from dataclasses import dataclass
from typing import Protocol

from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.resources.api_paths import Location
from kubectl_upgrade.world import Json


@dataclass(frozen=True, slots=True)
class Landed:
    """A change that has taken effect on a node or in the API."""

    client: int
    """its index in the cluster's list of clients"""
    time: float
    what: str


class Process(Protocol):
    """A process of the tool, which a fault can kill. `Client` implements it."""

    def kill(self) -> None: ...


class PodControllers(Protocol):
    """The controllers of workloads, the scheduler and the eviction API. `Workloads` implements and documents them."""

    crashing: dict[str, Version]
    has_scheduler: bool

    def start(
        self, owner: Json, node: str = "", *, name: str = "", anywhere: bool = False, at_once: bool = False
    ) -> Json: ...
    def evict(self, at: Location, body: Json, *, dry_run: bool = False) -> Json: ...
    def end(self, obj: Json) -> None: ...
    def forget(self, obj: Json) -> None: ...
    def controller(self, obj: Json) -> Json | None: ...
    def cordon_changed(self, node: str) -> None: ...
    def schedule_pending(self) -> None: ...
    def replica_set(self, deployment: Json) -> Json: ...


class MachineControllers(Protocol):
    """The controllers of Cluster API and machine-controller. `Machines` implements and documents them."""

    def api_groups(self) -> Json: ...
    def add_topology(self, entry: ClusterTopology) -> None: ...
    def add_deployment(self, entry: MachineDeployment, *, nodes: bool = True) -> Json: ...
    def status(self, deployment: Json) -> Json: ...
    def patched(self, collection: str, obj: Json) -> None: ...
