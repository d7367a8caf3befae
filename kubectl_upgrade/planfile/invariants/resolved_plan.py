"""A plan with resolved targets, for the invariants: each stage knows its nodes and its location in the file."""

from collections.abc import Iterator
from dataclasses import dataclass, fields
from functools import cached_property

from kubectl_upgrade.documents.codec import camel
from kubectl_upgrade.documents.problem import Where
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import kubelet_versions, rolled_out, targets_of_hop
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.targets import Managed, Target, Worker
from kubectl_upgrade.steps.traits import Trait, installs_kubelet


@dataclass(frozen=True)
class ResolvedStage:
    """A stage with its resolved targets."""

    where: Where
    hop: Hop
    stage: Stage
    targets: tuple[Target, ...]

    @cached_property
    def control_planes(self) -> tuple[ControlPlane, ...]:
        return tuple(target for target in self.targets if isinstance(target, ControlPlane))

    @cached_property
    def workers(self) -> tuple[Worker, ...]:
        return tuple(target for target in self.targets if isinstance(target, Worker))

    def steps[Kind: Step](self, *kinds: type[Kind]) -> Iterator[tuple[int, Kind]]:
        """Steps of these classes, with their index in the stage."""
        return ((i, planned.step) for i, planned in enumerate(self.stage.steps) if isinstance(planned.step, kinds))

    def steps_that(self, *traits: Trait) -> Iterator[tuple[int, Step]]:
        """Steps with any of these traits, with their index in the stage."""
        return ((index, step) for index, step in self.steps(Step) if any(trait(step) for trait in traits))

    def versions(self) -> Iterator[tuple[Where, str, Version]]:
        """Each field of a step that has a version: its place in the file, its name and its value."""
        for index, step in self.steps(Step):
            for field in fields(step):
                if isinstance(version := getattr(step, field.name), Version):
                    yield self.at(index, "with", camel(field.name)), field.name, version

    def at(self, index: int, *further: str) -> Where:
        """The place of a step in the file."""
        return (*self.where, "steps", index, *further)


@dataclass(frozen=True)
class ResolvedStages:
    """The stages of a hop, or of a whole plan."""

    stages: tuple[ResolvedStage, ...]

    def steps[Kind: Step](self, *kinds: type[Kind]) -> Iterator[tuple[ResolvedStage, int, Kind]]:
        """Steps of these classes, in order, each with its stage and its index there."""
        return ((stage, index, step) for stage in self.stages for index, step in stage.steps(*kinds))


@dataclass(frozen=True)
class ResolvedHop(ResolvedStages):
    """A hop with its resolved stages. `kubelets`: the version of each node's kubelet when the hop starts. `on_disk`:
    the installed version that a restart would start, for the nodes where that differs.
    """

    where: Where
    hop: Hop
    kubelets: dict[str, Version]
    on_disk: dict[str, Version]


@dataclass(frozen=True)
class ResolvedPlan(ResolvedStages):
    """A plan with its resolved hops."""

    plan: Plan
    hops: tuple[ResolvedHop, ...]

    @property
    def upgrading_hops(self) -> Iterator[ResolvedHop]:
        return (hop for hop in self.hops if not hop.hop.is_maintenance)


def resolve_plan(plan: Plan) -> ResolvedPlan:
    """Resolve the targets of all stages, and compute the version of every kubelet before each hop."""
    kubelets = kubelet_versions(plan)
    on_disk = {node.name: node.versions.kubelet_on_disk for node in plan.control_planes}
    on_disk |= {node.name: pool.kubelet_on_disk for pool in plan.pools for node in pool.nodes}
    waiting = {name: version for name, version in on_disk.items() if version is not None}
    hops = []
    for index, hop in enumerate(plan.hops):
        where: Where = ("hops", index)
        chosen = targets_of_hop(plan, hop)
        stages = tuple(
            ResolvedStage((*where, "stages", place), hop, stage, targets)
            for place, (stage, targets) in enumerate(zip(hop.stages, chosen, strict=True))
        )
        hops.append(ResolvedHop(stages, where, hop, kubelets, waiting))
        upgrading = [stage for stage in stages if stage.stage.has(installs_kubelet)]
        moved = {node.name for stage in upgrading for node in stage.targets}
        moved |= {Managed.of(entry).name for entry in rolled_out(plan, hop)}
        kubelets = {name: hop.to if name in moved else version for name, version in kubelets.items()}
        waiting = {name: version for name, version in waiting.items() if name not in moved}
    return ResolvedPlan(tuple(stage for hop in hops for stage in hop.stages), plan, tuple(hops))
