"""Collects the evidence for a node's phase from the journal, its Node object and its systemd units.

The *phase* says how far a run has taken the node in one stage: UNTOUCHED, PREPARED, ADMITTED, DISRUPTED or DONE. A
disruptive stage has a *gate*, the checks that a node must pass before it is changed. Each attempt at a step's script
runs as one systemd *unit*, of which the node keeps a record.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property

import msgspec

from kubectl_upgrade.engine.remote.actions import unit_stem
from kubectl_upgrade.engine.remote.fences import run_record
from kubectl_upgrade.engine.resume.phase import Evidence, Phase, phase_of
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.run_state.stored_json import decode_json
from kubectl_upgrade.facts.nodes import read_node
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.names import CORDON_ANNOTATION, RECORD_ANNOTATION, RUN_LABEL
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.plan import Plan, PlannedStep
from kubectl_upgrade.planfile.stages.targets import StageTarget, stage_targets, stages_of
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import NodeTarget, WholeCluster


class _RecordHeader(msgspec.Struct):
    run: str
    subject: str


@dataclass
class Traces:
    """What a run has left behind, as far as the caller has read it. Nodes are identified by name."""

    plan: Plan
    run: str
    journal: JournalState = field(default_factory=JournalState)
    journal_is_complete: bool = False
    labelled: set[str] = field(default_factory=set)
    cordoned: set[str] = field(default_factory=set)
    """by this run"""
    schedulable: set[str] = field(default_factory=set)
    health_records: dict[str, str] = field(default_factory=dict)
    """node → the `hop/stage/target` for which its health was recorded"""
    units: dict[str, set[str]] = field(default_factory=dict)
    """node → the names of its units, without the attempt's number"""
    unreadable: set[str] = field(default_factory=set)

    @staticmethod
    def of(run: Run) -> Traces:
        """Return the traces in the run's journal. `add` extends them."""
        history = run.history
        return Traces(run.plan, run.fence.run, history, history.is_complete)

    def add(self, nodes: Iterable[NodeObject] = (), hosts: Mapping[str, Maybe[HostFacts]] | None = None) -> Traces:
        """Add the labels and annotations of these Nodes and the units of these hosts to this object, and return it."""
        for node in nodes:
            if node.labels.get(RUN_LABEL) == self.run[:8]:
                self.labelled.add(node.name)
            if node.annotations.get(CORDON_ANNOTATION) == self.run[:8]:
                self.cordoned.add(node.name)
            if not node.cordoned:
                self.schedulable.add(node.name)
            self.health_records[node.name] = _recorded_subject(node, self.run[:8])
        for name, host in (hosts or {}).items():
            record = host.run if isinstance(host, HostFacts) else host
            if not isinstance(record, RunRecord):
                self.unreadable.add(name)
            elif record.run == self.run:
                self.units[name] = {unit.unit.rpartition("-")[0] for unit in record.units}
        return self

    def phase(self, stage_target: StageTarget) -> Phase:
        """The target's phase in this stage. A label or a cordon names no stage, so it counts for any that has gates."""
        journal, subject, stage, name = self.journal, str(stage_target), stage_target.stage, stage_target.target.name
        started = self.started_steps(stage_target)
        # an adopted node was changed in an unknown stage, which only its units can tell
        marked = name in self.labelled or (name in journal.adopted and name not in self.units)
        # a node that was cordoned before its drain does not get the run's annotation
        drained = name not in self.schedulable and any(
            isinstance(planned.step, DrainNode) and str(stage_target.id_of(planned)) in journal.steps_done
            for planned in started
        )
        evidence = Evidence(
            prepares_ahead=stage.prepare_ahead,
            started=bool(started) or subject in journal.targets_begun or (marked and not stage.is_non_disruptive),
            health_recorded=self.health_records.get(name) == subject,
            step_in_turn=any(planned in stage.steps_in_turn for planned in started),
            cordoned=drained or (name in self.cordoned and not stage.is_non_disruptive),
            disruptive_action=any(self.is_disruptive_action(stage_target, planned.step) for planned in started),
            incomplete=name in self.unreadable and not self.journal_is_complete,
            done=subject in journal.targets_done,
        )
        return phase_of(evidence)

    def current_phase(self, name: str) -> Phase:
        """The node's phase in the last stage with gates that it has started, or in the next one if that is done."""
        own = self._stages_by_node[name]
        started = (
            index
            for index, stage_target in enumerate(own)
            if str(stage_target) in self.journal.targets_begun
            or self.health_records.get(name) == str(stage_target)
            or self.started_steps(stage_target)
        )
        phases = map(self.phase, own[max(started, default=0) :])
        return next((phase for phase in phases if phase < Phase.DONE), Phase.DONE if own else Phase.UNTOUCHED)

    def started_steps(self, stage_target: StageTarget) -> list[PlannedStep]:
        """The target's steps that have an entry in the journal, or a unit on the node."""
        units = self.units.get(stage_target.target.name)
        ids = ((planned, stage_target.id_of(planned)) for planned in stage_target.stage.steps)
        return [
            planned
            for planned, step_id in ids
            if self.journal.has_step(str(step_id)) or (units and unit_stem(self.run, step_id) in units)
        ]

    def is_disruptive_action(self, stage_target: StageTarget, step: Step) -> bool:
        """Whether the step runs something on the node that may take it out of service."""
        target = stage_target.target
        if isinstance(target, WholeCluster) or _keeps_in_service(type(step)):
            return False
        return step.action(target, self.plan.cluster_configuration) is not None

    @cached_property
    def _stages_by_node(self) -> Mapping[str, list[StageTarget]]:
        by_node = defaultdict(list)
        for hop, stage, targets in stages_of(self.plan):
            if not stage.is_non_disruptive:
                for target in targets:
                    by_node[target.name].append(StageTarget(hop, stage, target))
        return by_node


async def read_phase(run: Run, stage_target: StageTarget) -> Phase:
    """The target's phase. The node is only queried if the journal leaves that open."""
    traces, (_, stage, target) = Traces.of(run), stage_target
    phase = traces.phase(stage_target)
    is_certain = phase is Phase.DONE or (phase is Phase.UNTOUCHED and traces.journal_is_complete)
    if is_certain or stage.is_non_disruptive or isinstance(target, WholeCluster):
        return phase
    return (await _read_traces(run, target)).phase(stage_target)


async def read_current_phase(run: Run, target: NodeTarget) -> Phase:
    """Query the node, and return its phase in the stage that it is currently in."""
    return (await _read_traces(run, target)).current_phase(target.name)


async def _read_traces(run: Run, target: NodeTarget) -> Traces:
    node = await run.api(lambda: read_node(run.world.cluster, target.name))
    return Traces.of(run).add([node] if node else (), {target.name: HostFacts(run=await run_record(run, target))})


def disrupted_since(run: Run, name: str, *, also_if_done: bool = False) -> datetime | None:
    """When the run began a disruptive action on a node that it has not finished, according to the journal."""
    traces, history = Traces.of(run), run.history
    began = (
        history.steps_begun.get(str(stage_target.id_of(planned)))
        for stage_target in stage_targets(run.plan)
        if stage_target.target.name == name
        and (also_if_done or str(stage_target) not in history.targets_done or str(stage_target) in history.left)
        for planned in stage_target.stage.steps
        if traces.is_disruptive_action(stage_target, planned.step)
    )
    return min(filter(None, began), default=None)


def prepared_among(run: Run, labelled: Collection[str], health_records: dict[str, str]) -> frozenset[str]:
    """Those of the labelled nodes that wait for their turn. This sends no request, so a wait can repeat it."""
    traces = Traces(run.plan, run.fence.run, run.history, labelled=set(labelled), health_records=health_records)
    return frozenset(name for name in labelled if traces.current_phase(name) is Phase.PREPARED)


def phase_without_plan(node: NodeObject, newest_action: str | None) -> Phase:
    """For `status`, which may have neither the plan nor the journal. The action is None if the node is unreachable."""
    labelled = RUN_LABEL in node.labels
    # the name of an action may start with a package family
    in_service = tuple(name for name, step in STEPS.items() if _keeps_in_service(step))
    evidence = Evidence(
        prepares_ahead=True,
        started=labelled,
        health_recorded=RECORD_ANNOTATION in node.annotations,
        cordoned=CORDON_ANNOTATION in node.annotations,
        disruptive_action=labelled and bool(newest_action and not newest_action.endswith(in_service)),
        incomplete=newest_action is None,
    )
    return phase_of(evidence)


def _keeps_in_service(step: type[Step]) -> bool:
    return step.NON_DISRUPTIVE or step.RUNS_BEFORE_TURN


def _recorded_subject(node: NodeObject, short_run_id: str) -> str:
    """Return the `hop/stage/target` in the Node's health record, or "" if it has no record of this run."""
    header = decode_json(node.annotations.get(RECORD_ANNOTATION, ""), _RecordHeader)
    return header.subject if header is not None and header.run == short_run_id else ""
