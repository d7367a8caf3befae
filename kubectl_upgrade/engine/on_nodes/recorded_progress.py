"""Recovers how far a run has come from its records on the nodes, for a client whose journal is incomplete."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.engine.on_nodes.actions import unit_stem
from kubectl_upgrade.engine.on_nodes.fences import run_record, worked_on
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.inventory import ControlPlane
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.records import RunRecord
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.overlap import overlapped_step
from kubectl_upgrade.planfile.plan import Plan, PlannedStep
from kubectl_upgrade.planfile.targets import StageTarget, stage_targets
from kubectl_upgrade.steps.base import WholeCluster, Worker
from kubectl_upgrade.steps.draining.drain import DrainNode, UnmarkNode


async def has_started_action(run: Run, stage_target: StageTarget, steps: Sequence[PlannedStep]) -> bool:
    """Whether the target's node has a record of one of these steps. False if the node is unreachable."""
    if isinstance(stage_target.target, WholeCluster):
        return False
    hosts = {stage_target.target.name: HostFacts(run=await run_record(run, stage_target.target))}
    units = _units(hosts, run.fence.run, stage_target)
    return any(unit_stem(run.fence.run, stage_target.id_of(planned)) in units for planned in steps)


def settled_targets(plan: Plan, run: str, facts: Facts) -> tuple[str, ...]:
    """Targets (`hop/stage/target`) that must be done, because the run has started a later one: a node has a unit of it,
    or a control plane is cordoned by the run.

    Hops, their control-plane stages and the control planes in them run strictly in order. Workers may be chosen in any
    order (`--only`), and targets of a parallel stage finish in any order, so only their own records count.
    """
    walked = list(stage_targets(plan))
    begun = [
        index
        for index, stage_target in enumerate(walked)
        if _stems(plan, run, stage_target, stage_target.stage.steps) & _units(facts.hosts, run, stage_target)
    ]
    last = _last_started(walked, run, facts, _last_reached(plan, run, facts, walked, begun))
    if last < 0:
        return ()
    passed = (
        str(stage_target)
        for stage_target in walked[:last]
        if stage_target.hop is not walked[last].hop
        or not (stage_target.stage.parallel or isinstance(stage_target.target, Worker))
    )
    return tuple(dict.fromkeys((*passed, *_finished_workers(plan, run, facts, [walked[index] for index in begun]))))


def _finished_workers(plan: Plan, run: str, facts: Facts, begun: Sequence[StageTarget]) -> Iterator[str]:
    """Workers whose actions have all succeeded, and whose label the stage's last step has removed."""
    marked = {node.name for node in facts.nodes if worked_on(node, run[:8])}
    succeeded = steps_by_units(plan, run, facts.hosts)
    for stage_target in begun:
        target, steps = stage_target.target, stage_target.stage.steps
        if isinstance(target, Worker) and target.name not in marked and isinstance(steps[-1].step, UnmarkNode):
            acting = (p for p in steps if p.step.action(target, plan.cluster_configuration) is not None)
            if all(str(stage_target.id_of(p)) in succeeded or p.step.OPTIONAL for p in acting):
                yield str(stage_target)


def _last_reached(plan: Plan, run: str, facts: Facts, walked: Sequence[StageTarget], begun: Sequence[int]) -> int:
    """Index of the last target that units prove the run has reached; -1 if there is none.

    A node that has only prepared may have done so during the previous stage.
    """
    if not begun:
        return -1
    hop, stage, _ = walked[begun[-1]]
    if overlapped_step(hop, stage) is None:
        return begun[-1]
    first = next(index for index, one in enumerate(walked) if one.hop is hop and one.stage is stage)
    cordoned = _cordoned(run, facts)

    def had_turn(one: StageTarget) -> bool:
        acted = _stems(plan, run, one, stage.steps_in_turn) & _units(facts.hosts, run, one)
        return bool(acted) or one.target.name in cordoned

    return next((index for index in reversed(begun) if index >= first and had_turn(walked[index])), first - 1)


def _cordoned(run: str, facts: Facts) -> set[str]:
    return {node.name for node in facts.nodes if node.annotations.get(CORDON_ANNOTATION) == run[:8]}


def _last_started(walked: Sequence[StageTarget], run: str, facts: Facts, last: int) -> int:
    """Index of the last started target. It may come after `last`: a control plane is cordoned before it has a unit."""
    cordoned = _cordoned(run, facts)
    drains = [
        index
        for index, (_, stage, target) in enumerate(walked)
        if isinstance(target, ControlPlane) and target.name in cordoned and stage.steps_of(DrainNode)
    ]
    return last if last in drains else next((index for index in drains if index > last), last)


def _stems(plan: Plan, run: str, stage_target: StageTarget, steps: Sequence[PlannedStep]) -> set[str]:
    """Names (without the attempt's number) of the units that run these steps on the target."""
    target = stage_target.target
    if isinstance(target, WholeCluster):
        return set()
    acting = (p for p in steps if p.step.action(target, plan.cluster_configuration) is not None)
    return {unit_stem(run, stage_target.id_of(planned)) for planned in acting}


def _units(hosts: Mapping[str, Maybe[HostFacts]], run: str, stage_target: StageTarget) -> set[str]:
    """Names (without the attempt's number) of the run's units that the target's node has recorded."""
    host = hosts.get(stage_target.target.name)
    record = host.run if isinstance(host, HostFacts) else None
    if not isinstance(record, RunRecord) or record.run != run:
        return set()
    return {unit.unit.rpartition("-")[0] for unit in record.units}


def steps_by_units(plan: Plan, run: str, hosts: Mapping[str, Maybe[HostFacts]]) -> set[str]:
    """Ids of the steps whose action has succeeded, according to the nodes' records."""
    succeeded = {
        unit.unit.rpartition("-")[0]
        for host in hosts.values()
        if isinstance(host, HostFacts) and isinstance(host.run, RunRecord) and host.run.run == run
        for unit in host.run.units
        if (unit.state, unit.exit_code) == ("exited", 0)
    }
    if not succeeded:
        return set()
    ids = (stage_target.id_of(planned) for stage_target in stage_targets(plan) for planned in stage_target.stage.steps)
    return {str(step_id) for step_id in ids if unit_stem(run, step_id) in succeeded}


def preparing_units(plan: Plan, run: str) -> frozenset[str]:
    """Names (without the attempt's number) of all units that only prepare nodes."""
    return frozenset(
        unit_stem(run, stage_target.id_of(planned))
        for stage_target in stage_targets(plan)
        if stage_target.stage.is_harmless
        for planned in stage_target.stage.steps
    )
