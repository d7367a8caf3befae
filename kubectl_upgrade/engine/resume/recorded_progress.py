"""Recovers how far a run has come from its records on the nodes, for a client whose journal is incomplete.

Each script that the run starts on a node is a systemd *unit*, of which the node keeps a record. In this file, `run` is
the run's ID, `walked` lists every target of every stage in the plan's order, and `with_units` selects those that have a
unit.
"""

from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.engine.remote.actions import unit_stem
from kubectl_upgrade.engine.remote.fences import worked_on
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.overlap import overlapped_step
from kubectl_upgrade.planfile.stages.targets import StageTarget, stage_targets
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.targets import Managed, Worker


def finished_targets(plan: Plan, run: str, facts: Facts) -> tuple[str, ...]:
    """Targets (`hop/stage/target`) that must be done, because the run has started a later one: a node has a unit of it,
    or a control plane is cordoned by the run.

    Hops, their control-plane stages and the control planes in them run strictly in order. Workers may be chosen in any
    order (`--only`), and targets of a parallel stage finish in any order, so only their own records count.
    """
    walked = list(stage_targets(plan))
    traces = Traces(plan, run).add(facts.nodes, facts.hosts)
    with_units = [
        index
        for index, stage_target in enumerate(walked)
        if stage_target.target.name in traces.units and traces.started_steps(stage_target)
    ]
    last = _last_started(walked, traces.cordoned, _last_reached(traces, walked, with_units))
    if last < 0:
        return ()
    passed = (
        str(stage_target)
        for stage_target in walked[:last]
        if stage_target.hop is not walked[last].hop
        or not (stage_target.stage.workers_in_parallel or isinstance(stage_target.target, Worker))
    )
    return tuple(
        dict.fromkeys((*passed, *_finished_workers(plan, run, facts, [walked[index] for index in with_units])))
    )


def _finished_workers(plan: Plan, run: str, facts: Facts, with_units: Sequence[StageTarget]) -> Iterator[str]:
    """Workers whose actions have all succeeded, and whose label the stage's last step has removed."""
    marked = {node.name for node in facts.nodes if worked_on(node, run[:8])}
    succeeded = steps_by_units(plan, run, facts.hosts)
    for stage_target in with_units:
        target, steps = stage_target.target, stage_target.stage.steps
        if isinstance(target, Worker) and target.name not in marked and isinstance(steps[-1].step, UnmarkNode):
            acting = (p for p in steps if p.step.action(target, plan.cluster_configuration) is not None)
            if all(str(stage_target.id_of(p)) in succeeded or p.step.OPTIONAL for p in acting):
                yield str(stage_target)


def _last_reached(traces: Traces, walked: Sequence[StageTarget], with_units: Sequence[int]) -> int:
    """Index of the last target that units prove the run has reached; -1 if there is none.

    A node that has only prepared may have done so during the previous stage.
    """
    if not with_units:
        return -1
    hop, stage, _ = walked[with_units[-1]]
    if overlapped_step(hop, stage) is None:
        return with_units[-1]
    first = next(index for index, target in enumerate(walked) if target.hop is hop and target.stage is stage)
    admitted = (index for index in with_units if index >= first and traces.phase(walked[index]) >= Phase.ADMITTED)
    return max(admitted, default=first - 1)


def _last_started(walked: Sequence[StageTarget], cordoned: set[str], last: int) -> int:
    """Index of the last started target. It may come after `last`: a control plane is cordoned before it has a unit."""
    drains = [
        index
        for index, (_, stage, target) in enumerate(walked)
        if isinstance(target, ControlPlane) and target.name in cordoned and stage.steps_of(DrainNode)
    ]
    return last if last in drains else next((index for index in drains if index > last), last)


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


def awaiting_turn(traces: Traces) -> frozenset[str]:
    """The control planes (`hop/stage/target`) that may have prepared ahead, but have not passed their gate."""
    ahead = (
        stage_target
        for stage_target in stage_targets(traces.plan)
        if stage_target.stage.prepare_ahead and isinstance(stage_target.target, ControlPlane)
    )
    return frozenset(str(stage_target) for stage_target in ahead if traces.phase(stage_target) <= Phase.PREPARED)


def changed_and_visited(plan: Plan, run: str, facts: Facts) -> tuple[frozenset[str], frozenset[str]]:
    """Names of the nodes and rollouts that the run has started to change, and of all nodes that have its units."""
    traces = Traces(plan, run).add(facts.nodes, facts.hosts)
    visited = frozenset(name for name, units in traces.units.items() if units)
    changed = {name for name in visited if traces.current_phase(name) > Phase.UNTOUCHED}
    rolling = facts.machines.rolled_out_by
    changed |= {target.name for target in map(Managed.of, plan.managed) if rolling.get(target.uid) == run[:8]}
    return frozenset(changed | traces.labelled | traces.cordoned), visited
