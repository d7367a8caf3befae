"""What the engine does for particular steps. The loop names no step; it looks each one up in this table.

The table belongs to the engine and not to the plan, so a plan that contains a step cannot omit its gates.
"""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import KW_ONLY, dataclass
from typing import Any

from kubectl_upgrade.engine.gates.drain_gate import require_drain_allowed, turn_to_drain
from kubectl_upgrade.engine.gates.drain_turns import end_turn
from kubectl_upgrade.engine.gates.readmission import require_readmission
from kubectl_upgrade.engine.gates.rollback_gate import require_older_kubelets
from kubectl_upgrade.engine.gates.shared_etcd_checks import wait_for_control_plane, wait_for_etcd
from kubectl_upgrade.engine.handlers.backups import fetch_backups
from kubectl_upgrade.engine.handlers.edited_units import protect_containerd_unit, protect_kubelet_unit
from kubectl_upgrade.engine.handlers.forecast import run_forecast
from kubectl_upgrade.engine.handlers.hooks import has_run, returning_to_service, run_planned_hook
from kubectl_upgrade.engine.handlers.inspections import INSPECTED_STEPS, inspect_after, inspect_before
from kubectl_upgrade.engine.handlers.own_reboot import announce_own_reboot
from kubectl_upgrade.engine.handlers.prepared_images import confirm_images
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.handlers.trials import recover_differences, run_trial
from kubectl_upgrade.engine.handlers.uploads import run_upload, upload_again_after_failure
from kubectl_upgrade.engine.health.node_gate import require_health_after_boot
from kubectl_upgrade.engine.health.node_records import recorded_taints
from kubectl_upgrade.engine.result.downtime import note_kubelet_restart, share_drain_outages
from kubectl_upgrade.engine.result.window_overruns import reporting_overrun
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.in_run import run_pod_baseline, run_pod_test, skips_pod_baseline
from kubectl_upgrade.engine.try_pod.precondition import require_pods_to_start
from kubectl_upgrade.engine.try_pod.pulls import require_pull_after_boot, take_pull_baseline
from kubectl_upgrade.engine.try_pod.scheduler import require_scheduler
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import RestoreControlPlane
from kubectl_upgrade.steps.components.etcd import AllowEtcdDowngrade, BackupEtcd, PullEtcd
from kubectl_upgrade.steps.components.rollback import RestoreManifests
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.hooks import BeforeDrain, Hook
from kubectl_upgrade.steps.maintenance.containerd import FetchContainerd
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.run_label import UnmarkNode
from kubectl_upgrade.steps.software.binaries import (
    FetchPackages,
    InstallKubeadm,
    PullImages,
    TryControlPlane,
    TryKubelet,
)
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod
from kubectl_upgrade.steps.waits import WaitControlPlane, WaitEtcd


@dataclass(frozen=True, slots=True)
class Handling[S: Step]:
    """One row of the table. The functions are listed in the order in which the loop calls them."""

    steps: type[S] | tuple[type[S], ...]
    """the row applies to these classes and their subclasses; `Step` means every step"""
    _: KW_ONLY
    before_stage: Callable[[Run, Hop, Stage], Awaitable[None]] | None = None
    """called whenever an apply reaches a stage that contains the step, even if the stage is done"""
    skip: Callable[[StepCall[S]], bool] | None = None
    """whether the target does not need the step. Nothing below is called for a step that is skipped or done"""
    before: Callable[[StepCall[S]], Awaitable[None]] | None = None
    """a gate: if it raises an error, the step does not start and the journal has no entry for it"""
    around: Callable[[StepCall[S]], AbstractAsyncContextManager[None]] | None = None
    """like `before`, but it also sees the step end or fail, after the journal has recorded that"""
    run: Callable[[StepCall[S]], Awaitable[None]] | None = None
    """runs the step instead of `run_step`. At most one of a step's rows may have it"""
    after: Callable[[StepCall[S]], Awaitable[None]] | None = None
    """the last part of a successful step: its time counts, and if it raises an error, the step has failed"""
    diagnostics: bool = True
    """save the node's logs if the step fails"""
    after_stage: Callable[[Run, Hop, Stage], Awaitable[None]] | None = None
    """called whenever an apply has finished a stage that contains the step, or found it done"""


# All rows that match a step apply to it, from top to bottom. The `around` of an earlier row encloses later rows.
STEP_TABLE: tuple[Handling[Any], ...] = (
    Handling(UploadFiles, run=run_upload),
    Handling((FetchPackages, PullImages, PullEtcd), before=upload_again_after_failure),
    Handling(FetchContainerd, before=protect_containerd_unit),
    Handling(InstallKubeadm, before=protect_kubelet_unit),
    Handling(BackupEtcd, after_stage=fetch_backups),
    Handling((TryKubelet, TryControlPlane), run=run_trial, after_stage=recover_differences),
    Handling(ForecastDrains, run=run_forecast),
    Handling(TakePodBaseline, skip=skips_pod_baseline, run=run_pod_baseline, after_stage=require_pods_to_start),
    Handling(TryPod, run=lambda call: run_pod_test(call, recorded_taints(call.run, call.target.name))),
    Handling(Hook, skip=has_run, run=run_planned_hook, diagnostics=False),
    Handling(BeforeDrain, before=require_drain_allowed),
    Handling(DrainNode, around=returning_to_service),
    Handling(DrainNode, before=require_scheduler),
    Handling(DrainNode, before=take_pull_baseline),
    Handling(DrainNode, before=confirm_images, around=turn_to_drain, after=share_drain_outages),
    Handling(UncordonNode, after=end_turn),
    Handling(Step, before=require_readmission, after=note_kubelet_restart),
    Handling(RebootStep, before=announce_own_reboot),
    Handling(WaitMachine, after=require_health_after_boot),
    Handling(WaitMachine, after=require_pull_after_boot),
    Handling(WaitControlPlane, run=wait_for_control_plane),
    Handling(WaitEtcd, run=wait_for_etcd),
    Handling((AllowEtcdDowngrade, RestoreManifests, RestoreControlPlane), before_stage=require_older_kubelets),
    Handling(Step, around=reporting_overrun),
    Handling(INSPECTED_STEPS, before_stage=inspect_before),
    Handling(UnmarkNode, after=inspect_after),
)


def handlings_of(*steps: Step) -> tuple[Handling[Any], ...]:
    """The rows that apply to at least one of these steps."""
    return tuple(row for row in STEP_TABLE if any(isinstance(step, row.steps) for step in steps))
