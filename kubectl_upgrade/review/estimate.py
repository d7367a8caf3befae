"""Estimates how long a plan takes, from what is known about its cluster and about earlier runs on it.

A plan has stages, which run steps on *targets*, usually nodes. `Pace` has the measurements of a cluster that affect
durations: the size of etcd, the pods' grace periods, and how fast the nodes respond.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from statistics import fmean

from kubectl_upgrade.engine.run_state.events import Estimate
from kubectl_upgrade.facts.pace import Pace
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import decode_entries
from kubectl_upgrade.planfile.ids import StepId, TargetId
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, stages_of
from kubectl_upgrade.review.durations import GATE, DurationEstimate
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.etcd import BackupEtcd, PullEtcd
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.hooks import Hook
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.software.binaries import (
    FetchPackages,
    InstallKubeadm,
    InstallKubelet,
    PullImages,
    TryControlPlane,
)
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.targets import Target
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.text.formatting import duration
from kubectl_upgrade.world import Json

# what each GiB adds to a step that copies etcd's data, or starts etcd and an API server with it
_SECONDS_PER_GIB = 30
_GIB, _MIB = 2**30, 2**20
# Nodes that report their facts within this time have needed about half of the typical durations in the lab
_FAST_ANSWER_SECONDS = 5
_MOST_SLOWNESS = 10
# kubeadm has nothing to restart if the static pods have already been replaced
_KUBEADM_AFTER_RESTART_SECONDS = 6
# a factor that changes a step by less than this is not named as a basis of the estimate
_NOTICEABLE_SECONDS = 2
# the steps that `prepare` does in advance, for the first of the plan's version upgrades (hops)
_PREPARED_STEPS = FetchPackages, PullImages, PullEtcd, UploadFiles, TryControlPlane
# what a fast CPU shortens, besides kubeadm's work. It does not help with downloads, reboots or waiting for pods
_LOCAL_STEPS = InstallKubeadm, InstallKubelet, BackupEtcd, TryControlPlane, ForecastDrains
_TYPICAL = "typical step durations"
_ESTIMATED, _BASIS = "estimated ", ", from "


def estimate_beside_review(plan: Plan, pace: Pace, earlier: Iterable[Json]) -> Estimate:
    """Estimate a new plan. If `show`, which knows only the file, will print other figures, the line adds those."""
    informed, from_file = estimate(plan, pace, earlier), _figures(estimate(plan))
    if _figures(informed) == from_file:
        return informed
    return replace(informed, line=f"{informed.line}; `show` knows only the plan file, and says {from_file}")


def _figures(expected: Estimate) -> str:
    """The durations in an estimate's line, without the words `estimated` and `from ...` around them."""
    return expected.line.removeprefix(_ESTIMATED).partition(_BASIS)[0]


def estimate(
    plan: Plan, pace: Pace | None = None, earlier: Iterable[Json] = (), done: Collection[str] = ()
) -> Estimate:
    """Estimate the targets that are not `done`. `earlier`: journal entries of this cluster's last run, or of this one.

    Without those and without `pace`, the result depends only on the plan.
    """
    stages = [
        (stage, left)
        for hop, stage, targets in stages_of(plan)
        if (left := [target for target in targets if not done or str(StageTarget(hop, stage, target)) not in done])
    ]
    timed, durations, basis = _timed(plan, earlier), DurationEstimate(plan), dict[str, None]()
    # on control planes (True) and on other targets (False): step → expected seconds
    steps: dict[bool, dict[str, float]] = {True: {}, False: {}}
    is_prepared = bool(pace and plan.hops and str(plan.hops[0].to) in pace.prepared)
    for control_plane, expected in steps.items():
        for stage, step, names in _steps(stages, control_plane=control_plane):
            if (measured := timed.measured(step.NAME, control_plane=control_plane)) is not None:
                parts = {"the last run": measured}
            else:
                parts = dict(_parts(stage, step, names, pace or Pace(), control_plane=control_plane))
            saved = 1 / len(plan.hops) if is_prepared and isinstance(step, _PREPARED_STEPS) else 0
            expected[step.NAME] = round(sum(parts.values()) * (1 - saved), 1)
            basis |= {what: None for what, seconds in parts.items() if abs(seconds) >= _NOTICEABLE_SECONDS}
        if (gate := timed.measured(GATE, control_plane=control_plane)) is not None:
            expected[GATE] = round(gate, 1)
        durations.expect(expected, control_plane=control_plane)
    seconds = sum(durations.stage(stage, targets) for stage, targets in stages)
    each = [durations.target(stage, control_plane=False) for stage, _ in stages if stage.works_on_pool]
    per_worker = f" ({duration(max(each))} per worker)" if each else ""
    rounded = duration(60 * max(1, round(seconds / 60)))
    line = f"{_ESTIMATED}{rounded}{per_worker}{_BASIS}{_listed([*basis] or [_TYPICAL])}"
    line += ", less what prepare has done" if is_prepared else ""
    return Estimate(seconds=round(seconds), line=line, control_planes=steps[True], others=steps[False])


def _timed(plan: Plan, entries: Iterable[Json]) -> DurationEstimate:
    """Return the durations that a journal has recorded: of steps that had work to do, and of the health gates."""
    timed = DurationEstimate(plan)
    for _, event in decode_entries(entries):
        if isinstance(event, journal_event.StepDone) and not event.already:
            step = StepId.parse(event.subject)
            timed.learn(step.target, step.step, event.seconds)
        elif isinstance(event, journal_event.TargetDone) and event.gate:
            timed.learn(TargetId.parse(event.subject).target, GATE, event.gate + event.between)
    return timed


def _steps(
    stages: Sequence[tuple[Stage, list[Target]]], *, control_plane: bool
) -> Iterable[tuple[Stage, Step, list[str]]]:
    """Each kind of step once, with its first stage and all its targets: control planes, or the others."""
    steps: dict[str, tuple[Stage, Step, list[str]]] = {}
    for stage, targets in stages:
        names = [target.name for target in targets if isinstance(target, ControlPlane) == control_plane]
        if names:
            for planned in stage.steps:
                steps.setdefault(planned.step.NAME, (stage, planned.step, []))[2].extend(names)
    return steps.values()


def _parts(
    stage: Stage, step: Step, targets: Sequence[str], pace: Pace, *, control_plane: bool
) -> Iterator[tuple[str, float]]:
    """Yield the terms whose sum is the expected duration of a step that no run has measured: (reason, seconds)."""
    if control_plane and isinstance(step, TakePodBaseline) and not step.control_planes:
        return
    restarted = control_plane and isinstance(step, KubeadmUpgrade) and bool(stage.steps_of(OneRestart))
    seconds: float = _KUBEADM_AFTER_RESTART_SECONDS if restarted else step.SECONDS[not control_plane]
    yield _TYPICAL, seconds
    if isinstance(step, DrainNode):
        # a pod may stop at once, or use its whole grace period
        halves = (min(pace.grace_seconds.get(name, 0), step.cap_seconds) / 2 for name in targets)
        yield "grace periods", fmean(max(half - seconds, 0) for half in halves)
        return
    restarts_etcd = control_plane and "etcd" in step.RESTARTS and not restarted
    if restarts_etcd or isinstance(step, BackupEtcd | TryControlPlane | ForecastDrains):
        yield f"{pace.etcd_bytes // _MIB} MiB in etcd", _SECONDS_PER_GIB * pace.etcd_bytes / _GIB
    yield "the response time of the nodes", seconds * _share_added_by_cpu(step, pace)


def _share_added_by_cpu(step: Step, pace: Pace) -> float:
    """The share of its typical duration that a step takes longer on these nodes. It is negative on fast ones."""
    delay = pace.answer_seconds / _FAST_ANSWER_SECONDS
    share = 0.0
    if delay and (step.WORK in {"kubeadm", "housekeeping"} or isinstance(step, _LOCAL_STEPS)):
        # the deduction shrinks to nothing for nodes that need twice as long
        share -= min(max(2 - delay, 0), 1) / 2
    if not isinstance(step, Hook):
        # about half of a step is waiting, which a slow CPU does not prolong
        slowness = min((1 + delay) / 2, _MOST_SLOWNESS)
        share += max(slowness - 1, 0)
    return share


def _listed(words: Sequence[str]) -> str:
    return " and ".join(filter(None, (", ".join(words[:-1]), words[-1])))
