"""What a plan destroys, interrupts or leaves unfinished, and the checks that it waives."""

from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.planfile.plan import Plan, PoolTargets
from kubectl_upgrade.planfile.stages.targets import left_behind, stages_of, upgraded_undrained
from kubectl_upgrade.planfile.summary.overview import without_backup
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.empty_soaks import empty_soaks
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.hooks import Hook
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.text.formatting import several, some_of

# a pod's default grace period alone is half of this
SHORT_SECONDS = 60


def risks(plan: Plan) -> Iterator[PlanWarning]:
    """The warnings that `plan` and `apply` print, too."""
    for hop in without_backup(plan):
        text = f"The upgrade to {hop.to} cannot be rolled back, because it does not back up every control plane first"
        yield PlanWarning("no-backup", text)
    is_blocked = not plan.hops and plan.cluster.from_ != plan.cluster.to
    if not is_blocked and (behind := left_behind(plan)):
        yield PlanWarning("nodes-left-behind", f"Some nodes do not reach {plan.cluster.to}", some_of(behind, 10))
    deletes_all = any(drain.unmanaged_pods == "delete" for drain in plan.steps_of(DrainNode))
    if deletes_all or plan.consent.pods:
        text = "Drains delete pods that have no controller, and nothing recreates them"
        yield PlanWarning("unmanaged-pods", text, "" if deletes_all else some_of(sorted(plan.consent.pods), 10))
    for name in plan.may_lose:
        yield PlanWarning("data-lost", f"The run may destroy the local data of {name}", subject=name)
    if undrained := upgraded_undrained(plan):
        text = "Kubelets change their minor version on nodes that are not drained, which Kubernetes does not support"
        yield PlanWarning("waiver", text, some_of(undrained, 10), DRAIN)
    elif plan.waives_all_drains:
        text = "Kubelets may change their minor version on nodes that were not drained"
        yield PlanWarning("waiver", text, subject=DRAIN)
    yield from _pool_limits(plan)
    yield from _short_timeouts(plan)
    yield from empty_soaks(plan)
    if kinds := dict.fromkeys(kind for step in plan.steps_of(TryControlPlane) for kind in step.may_lose):
        yield PlanWarning("objects-lost", "Objects of some kinds may be lost", ", ".join(kinds))
    if settings := dict.fromkeys(name for step in plan.steps_of(KeepSettings) for name in step.lost):
        yield PlanWarning("settings-lost", "kubeadm removes or overwrites some settings", ", ".join(settings))


def waivers(plan: Plan, today: date) -> Iterator[PlanWarning]:
    """Yield a warning for each waiver that has not expired, except `drain`, which `risks` reports.

    Unless it has `covers`, a waiver also accepts the blockers that appear after the review.
    """
    for waiver in plan.waivers:
        if waiver.check != DRAIN and not waiver.is_expired(today):
            text = f"The check {waiver.check} is waived, so its blockers do not stop the run"
            yield PlanWarning("waiver", text, f"until {waiver.until} ({waiver.reason})", waiver.check)


def _pool_limits(plan: Plan) -> Iterator[PlanWarning]:
    """Warn if more than half of a pool's workers may be unavailable at once, or may fail without stopping the run."""
    sizes = {pool.name: len(pool.nodes) for pool in plan.pools}
    unavailable: dict[str, None] = {}
    failing: dict[str, None] = {}
    for _, stage, targets in stages_of(plan):
        if stage.works_on_pool and isinstance(stage.targets, PoolTargets):
            pool, size = stage.targets.pool, sizes[stage.targets.pool]
            at_once = min(len(targets), stage.most_unavailable(size))
            if at_once > max(1, size / 2):
                unavailable[f"{at_once} of {size} in the pool {pool}"] = None
            if stage.max_failures > max(1, size / 2):
                failing[f"maxFailures is {stage.max_failures}, and the pool {pool} has {several(size, 'node')}"] = None
    if unavailable:
        text = "More than half of a pool's nodes may be unavailable at the same time"
        yield PlanWarning("max-unavailable", text, some_of(list(unavailable)))
    if failing:
        text = "The run continues even if more than half of a pool's nodes fail"
        yield PlanWarning("max-failures", text, some_of(list(failing)))


def _short_timeouts(plan: Plan) -> Iterator[PlanWarning]:
    timeouts = ((step, getattr(step, "timeout_seconds", SHORT_SECONDS)) for step in plan.steps_of(Step))
    ours = ((step, seconds) for step, seconds in timeouts if not isinstance(step, Hook))
    short = (f"{step.NAME} {seconds} s" for step, seconds in ours if seconds < SHORT_SECONDS)
    if listed := list(dict.fromkeys(short)):
        yield PlanWarning("short-timeout", "Timeouts under a minute can fail a healthy node", some_of(listed))
