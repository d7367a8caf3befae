"""Builds the report of a run from its journal: stages, targets, applies, and the availability of the API and etcd.

An *apply* is one call of `apply` or `abort` that worked on the run. A *target* is what a stage runs its steps on.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from sys import intern
from typing import Literal

from kubectl_upgrade.differences.summary import Differences, differences_of
from kubectl_upgrade.engine.handlers.backups import kept_backups
from kubectl_upgrade.engine.handlers.trials import recorded_comparisons
from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.engine.run_state.measurements import Measured, Outage, Unmeasured
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.downtime import DownWorkload
from kubectl_upgrade.model.run.excuse import Excuse
from kubectl_upgrade.model.run.journal_entry import decode_entries, events_of, last_event
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import last_changes, stage_targets, stages_of
from kubectl_upgrade.repair.plans.order import targets_of
from kubectl_upgrade.repair.plans.plan import HOP, RepairPlan
from kubectl_upgrade.repair.plans.plan_file import load_any
from kubectl_upgrade.report.applications import UndrainedNodes, application_sections, undrained_nodes
from kubectl_upgrade.report.availability import Availability, availability_of
from kubectl_upgrade.report.certificates import Inspections, NodeCertificates
from kubectl_upgrade.report.lost_data import RunLosses, loss_sections, losses_of
from kubectl_upgrade.report.made_changes import MadeChange, made_changes, made_repairs
from kubectl_upgrade.report.skipped_trials import SkippedTrial, skipped_trials
from kubectl_upgrade.report.times import NodeTimes, times_of
from kubectl_upgrade.report.workloads import all_excuses, health_verdict, workload_sections
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.targets import Target, Worker
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world import Json

type Role = Literal["control plane", "worker", "cluster"]
type Result = Literal["done", "skipped", "failed", "begun", "not begun"]


@dataclass(slots=True, kw_only=True)
class Work:
    """One attempt at one step."""

    stage: str
    """`v1.35.4/workers`"""
    target: str
    step: str
    began: datetime
    ended: datetime | None = None
    """None: the client was killed, or the step is still running"""
    how: Literal["done", "already", "failed", "open"] = "open"
    message: str = ""


@dataclass(slots=True, kw_only=True)
class Apply:
    """One `apply` or `abort` of this run. It ends with its last entry in the journal."""

    who: str
    """user and machine; empty if unknown"""
    tool: str = ""
    """the version and commit that it ran; empty if unknown"""
    began: datetime
    ended: datetime
    how: Literal["done", "aborted", "failed", "stopped", "open"] = "open"
    """`open`: it was killed or detached, or is still running"""
    message: str = ""
    fix: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class StageReport:
    """How many targets of a stage were planned, done and skipped, and when."""

    stage: str
    planned: int
    done: int
    skipped: int
    began: datetime | None
    ended: datetime | None


@dataclass(slots=True, kw_only=True)
class TargetReport:
    """A node, the cluster, or a MachineDeployment."""

    name: str
    role: Role
    planned: int
    """number of its stages in the plan"""
    done: int = 0
    result: Result = "not begun"
    why: str = ""
    """why it was skipped or failed"""
    works: list[Work] = field(default_factory=list)
    soaks: list[Work] = field(default_factory=list)
    told: list[str] = field(default_factory=list)
    """lines that its steps recorded, most of them with a tag of model/run/tagged_lines.py"""


@dataclass(slots=True, kw_only=True)
class RunReport:
    """The report of a run. Times are UTC."""

    run: str
    plan: Plan | RepairPlan
    digest: str
    state: Literal["done", "aborted", "withdrawn", "ended elsewhere", "unfinished"] = "unfinished"
    """`withdrawn`: it ended before it changed any node"""
    rehearsal: bool = False
    """it ran on a simulated cluster"""
    nodes: tuple[int, int] = (0, 0)
    """how many nodes are done and how many the plan changes, as in `status`"""
    seconds: float = 0
    """the time of all applies, without the time between them"""
    shared: bool = False
    """other clients have done a part of the run, which this journal lacks"""
    changes: list[MadeChange] = field(default_factory=list)
    certificates: list[NodeCertificates] = field(default_factory=list)
    availability: dict[str, Availability] = field(default_factory=dict)
    """the figures for `reads` and `writes`; empty if nothing was measured"""
    applies: list[Apply] = field(default_factory=list)
    stages: list[StageReport] = field(default_factory=list)
    targets: list[TargetReport] = field(default_factory=list)
    times: dict[str, NodeTimes] = field(default_factory=dict)
    """target → its seconds for each kind of work"""
    measured: list[Measured] = field(default_factory=list)
    unmeasured: list[Unmeasured] = field(default_factory=list)
    outages: list[Outage] = field(default_factory=list)
    etcd: list[tuple[datetime, int]] = field(default_factory=list)
    """time → number of healthy members from then on. A member counts as down while its control plane is upgraded."""

    skipped: list[SkippedTrial] = field(default_factory=list)
    """trials, forecasts and parts of the pod test that were skipped"""
    differences: Differences = field(default_factory=Differences)
    """the changes of manifests, kubelet configurations and ConfigMaps, as the trials rendered them"""
    health: str = ""
    """the result of the last comparison of the workloads; empty if this journal has none"""
    workloads: journal_event.Health | None = None
    """its details"""
    downtime: list[DownWorkload] | None = None
    """None if the run has not followed the workloads"""
    undrained: UndrainedNodes | None = None
    unplanned: tuple[str, ...] = ()
    """the workers that are not in the plan, and had an older kubelet at the end"""
    losses: RunLosses = field(default_factory=RunLosses)
    excuses: list[Excuse] = field(default_factory=list)
    """the losses that did not stop the run, and whatever it has not compared or tested"""
    backups: list[str] = field(default_factory=list)
    """lines that say where the backups are"""
    neighbours: journal_event.Neighbours | None = None
    """the add-ons that plans do not upgrade; None if the run did not list them"""

    @property
    def workload_sections(self) -> dict[str, list[str]]:
        """All details about workloads, as lines under their headings."""
        losses = loss_sections(self.losses)
        return losses | application_sections(self.downtime, self.undrained) | workload_sections(self.workloads)


def run_report_of(run: str, entries: Sequence[Json]) -> RunReport | None:
    """The report of a run; None if the run was killed before it wrote its plan.

    Raises PlanError if this version cannot read the plan.
    """
    begins = next(events_of(entries, journal_event.RunBegins), None)
    if begins is None:
        return None
    plan = load_any(begins.plan.encode(), "the run's plan", checked=False)
    past = JournalState.of(entries)
    report = RunReport(run=run, plan=plan, digest=begins.subject, seconds=past.total_seconds, times=times_of(past))
    ended_elsewhere = last_event(entries[-1:], journal_event.RunEnds) == journal_event.RunEnds("elsewhere")
    report.shared = past.shared or bool(past.adopted) or (ended_elsewhere and not past.ending)
    if isinstance(plan, RepairPlan):
        report.changes = made_repairs(past)
        return _of_repair(plan, report, entries)
    targets = {target.name: target for target in _planned(plan)}
    inspections = _Replay(report, targets).all(entries)
    told = {name: target.told for name, target in targets.items()}
    report.changes = made_changes(plan, past, told, inspections.etcd)
    report.targets = [target for target in targets.values() if target.planned or target.works]
    stages = {str(hop.id_of(stage)): [target.name for target in on] for hop, stage, on in stages_of(plan)}
    report.stages = list(_stages(stages, report, entries))
    changes = last_changes(plan)
    report.nodes = past.count_done(changes), len(changes)
    for subject in changes & past.targets_done:
        node = targets[TargetId.parse(subject).target]
        if node.result == "begun":  # only its cleanup is left
            node.result = "done"
    report.backups, report.neighbours = list(kept_backups(plan, past, run)), past.neighbours
    report.measured, report.unmeasured = past.availability.measured, past.availability.unmeasured
    report.availability, report.outages = availability_of(past), past.availability.outages
    report.skipped = skipped_trials(past.not_tried)
    report.differences = differences_of(plan, recorded_comparisons(entries), before_run=False)
    report.health = past.with_downtime(health_verdict(past.health)) if past.health else ""
    report.downtime = past.downtime.workloads if past.downtime.watched_until else None
    report.losses = losses_of(plan, past)
    report.undrained, report.unplanned = undrained_nodes(past), past.unplanned
    report.excuses = all_excuses(past.health, report.skipped)
    report.workloads = past.health
    if plan.cluster_configuration.etcd == "stacked":
        report.etcd = list(_etcd(plan, report))
    return report


def _of_repair(plan: RepairPlan, report: RunReport, entries: Sequence[Json]) -> RunReport:
    """Fill in the targets and stages of a repair's report, and return it."""
    restored = last_event(entries, journal_event.RestoreSource)
    source = restored.subject if restored else ""
    stages = {f"{HOP}/{stage.stage}": list(targets_of(plan, stage, source)) for stage in plan.stages}
    counts = Counter(name for names in stages.values() for name in names)
    report.targets = [
        TargetReport(name=name, role="control plane" if node in plan.control_planes else "worker", planned=counts[name])
        for name, node in plan.nodes.items()
        if counts[name]
    ]
    _Replay(report, {target.name: target for target in report.targets}).all(entries)
    report.nodes = sum(target.result == "done" for target in report.targets), len(report.targets)
    report.stages = list(_stages(stages, report, entries))
    return report


def _planned(plan: Plan) -> Iterator[TargetReport]:
    """An empty report for each target, in the order of the plan."""
    counts: dict[str, int] = {}
    roles: dict[str, Role] = {}
    for _, _, target in stage_targets(plan):
        counts[target.name] = counts.get(target.name, 0) + 1
        roles[target.name] = _role(target)
    order = [node.name for node in plan.control_planes] + [node.name for pool in plan.pools for node in pool.nodes]
    for name in dict.fromkeys([*(name for name in order if name in counts), *counts]):
        yield TargetReport(name=name, role=roles[name], planned=counts[name])


def _role(target: Target) -> Role:
    if isinstance(target, ControlPlane):
        return "control plane"
    return "worker" if isinstance(target, Worker) else "cluster"


class _Replay:
    """Fills in the report from the journal's entries, in their order."""

    def __init__(self, report: RunReport, targets: dict[str, TargetReport]) -> None:
        self._report, self._targets = report, targets
        self._open: dict[str, Work] = {}
        self._ending = ""
        self._inspections = Inspections(node.name for node in report.plan.control_planes)

    def all(self, entries: Sequence[Json]) -> Inspections:
        """Replay the entries into the report and its targets. Returns the inspections of the nodes' certificates."""
        applies = self._report.applies
        for entry in decode_entries(entries):
            event, at = entry.event, datetime.fromisoformat(entry.at)
            if event == journal_event.RunEnds("elsewhere"):  # any command may record that, long after the last apply
                if self._ending:  # only the end of the cleanup is missing, so this journal has the result
                    self._take(event, at)
                else:
                    self._report.state = "ended elsewhere"
                continue
            if isinstance(event, journal_event.ApplyBegins):
                # steps that the last apply left open stay open: the journal does not know when they ended
                self._open.clear()
                applies.append(Apply(who=event.subject, tool=event.tool, began=at, ended=at))
            elif not applies:  # the first entries may be lost
                applies.append(Apply(who="", began=at, ended=at))
            self._take(event, at)
            applies[-1].ended = at
        self._report.certificates = self._inspections.certificates(shared=self._report.shared)
        return self._inspections

    def _take(self, event: journal_event.JournalEvent, at: datetime) -> None:
        last = self._report.applies[-1]
        match event:
            case journal_event.StepBegins() | journal_event.StepDone() | journal_event.StepFailed():
                self._step(event, at)
            case journal_event.TargetBegins() | journal_event.TargetDone() | journal_event.TargetSkipped():
                self._target(event)
            case journal_event.Soaked():
                self._soak(event, at)
            case journal_event.NodeInspected():
                self._inspections.take(event)
            case journal_event.ApplyEnds():
                last.how = "stopped" if event.subject == "stopped" else "failed"
                last.message, last.fix = redacted(event.message), redacted(event.fix)
            case journal_event.RunEnding():
                self._ending = event.subject
            case journal_event.RunEnds() if self._ending:
                last.how = self._report.state = "aborted" if self._ending == "aborted" else "done"
            case journal_event.RunEnds():
                self._report.state = "withdrawn"

    def _soak(self, event: journal_event.Soaked, at: datetime) -> None:
        if event.seconds is None:
            return
        began = at - timedelta(seconds=event.seconds)
        for name in self._targets.keys() & event.nodes:
            soak = Work(stage=event.subject, target=name, step="soak", began=began, ended=at, how="done")
            self._targets[name].soaks.append(soak)

    def _step(
        self, event: journal_event.StepBegins | journal_event.StepDone | journal_event.StepFailed, at: datetime
    ) -> None:
        subject = event.subject
        step_id = StepId.parse(subject)
        target = self._targets.get(step_id.target)
        if target is None:
            return
        if isinstance(event, journal_event.StepBegins):
            self._inspections.note_step(step_id)
            stage, step = intern(str(step_id.target_id.stage_id)), intern(step_id.step)
            self._open[subject] = Work(stage=stage, target=target.name, step=step, began=at)
            target.works.append(self._open[subject])
            return
        work = self._open.pop(subject, None)
        if work is None:
            return
        work.ended = at
        if isinstance(event, journal_event.StepFailed):
            work.how, work.message = "failed", redacted(event.message)
            target.result, target.why = "failed", work.message
        else:
            work.how = "already" if event.already else "done"
            target.told += map(redacted, event.told)

    def _target(
        self, event: journal_event.TargetBegins | journal_event.TargetDone | journal_event.TargetSkipped
    ) -> None:
        target = self._targets.get(TargetId.parse(event.subject).target)
        if target is None:
            return
        if isinstance(event, journal_event.TargetBegins):
            target.result, target.why = "begun", ""
        elif isinstance(event, journal_event.TargetSkipped):
            target.result, target.why = "skipped", redacted(event.message)
        else:
            target.done += 1
            target.result, target.why = ("done" if target.done >= target.planned else "begun"), ""


def _stages(stages: dict[str, list[str]], report: RunReport, entries: Sequence[Json]) -> Iterator[StageReport]:
    done = {event.subject for event in events_of(entries, journal_event.TargetDone)}
    skipped = {event.subject for event in events_of(entries, journal_event.TargetSkipped)} - done
    works: dict[str, list[Work]] = {}
    for target in report.targets:
        for work in target.works:
            works.setdefault(work.stage, []).append(work)
    for name, targets in stages.items():
        subjects = {f"{name}/{target}" for target in targets}
        here = works.get(name, [])
        ended = [work.ended for work in here if work.ended is not None]
        yield StageReport(
            stage=name,
            planned=len(targets),
            done=len(subjects & done),
            skipped=len(subjects & skipped),
            began=min((work.began for work in here), default=None),
            ended=max(ended, default=None),
        )


def _etcd(plan: Plan, report: RunReport) -> Iterator[tuple[datetime, int]]:
    """Yield the times at which the number of healthy etcd members is set, with that number.

    It is inferred from the steps on control planes: all members are healthy at the first `mark-node`, one is down from
    a step that may restart etcd, and all are healthy again when `wait-etcd` succeeds.
    """
    members = len(plan.control_planes)
    # the number that was yielded last; 0 before the first
    known = 0
    works = [work for target in report.targets if target.role == "control plane" for work in target.works]
    at_once = {name for name, step in STEPS.items() if issubclass(step, OneRestart)}
    by_kubeadm = {name for name, step in STEPS.items() if issubclass(step, KubeadmUpgrade)}
    # a new kubelet may restart the static pods
    stopping = {
        name for name, step in STEPS.items() if step.RESTARTS & {"etcd", "machine"} or "kubelet" in step.CHANGES
    }
    # after a single restart, kubeadm finds the static pods up to date
    replaced = {(work.stage, work.target) for work in works if work.step in at_once}
    for work in sorted(works, key=lambda work: work.began):
        if work.step in by_kubeadm and (work.stage, work.target) in replaced:
            continue
        settled = work.ended if work.step == "wait-etcd" and work.how == "done" else None
        if work.step in stopping:
            yield work.began, members - 1
            known = members - 1
        elif known != members and (settled is not None or (not known and work.step == "mark-node")):
            yield settled or work.began, members
            known = members
