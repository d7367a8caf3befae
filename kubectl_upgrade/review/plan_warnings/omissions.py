"""Warnings about steps, windows, canaries, soaks and pauses that an edit has removed from some or all targets."""

from collections.abc import Collection, Iterator

from kubectl_upgrade.planfile.plan import Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.targets import left_behind, stages_of
from kubectl_upgrade.review.plan_warnings.base import PlanWarning
from kubectl_upgrade.review.plan_warnings.safeguards import removed_step
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.components.etcd import BackupEtcd


def omissions(plan: Plan, original: Plan, reported: Collection[str]) -> Iterator[PlanWarning]:
    """Yield a warning for each step or option that applies to fewer targets (nodes) than in the generated plan.

    Targets are counted instead of compared, because any control plane may be the first one. `reported` has the names of
    the plan's other warnings, which are not repeated.
    """
    abandoned = abandoned_nodes(plan, original)
    now = _target_counts(plan, abandoned)
    for name, before in _target_counts(original, abandoned).items():
        if now.get(name, 0) < before and not is_reported_missing(name, reported):
            detail = f"it had {before} targets, and has {now[name]}" if name in now else ""
            if name in STEPS:
                yield removed_step(plan, name, detail)
            else:
                yield PlanWarning("removed", f"The plan omits the {name} that it was generated with", detail, name)


def is_reported_missing(name: str, reported: Collection[str]) -> bool:
    """Does one of these warnings say that this step or option is missing?"""
    return f"removed/{name}" in reported or (name == BackupEtcd.NAME and "no-backup" in reported)


def abandoned_nodes(plan: Plan, original: Plan) -> set[str]:
    """The nodes that no longer reach the target version because of an edit. They have a warning of their own."""
    return set(left_behind(plan)) - set(left_behind(original))


def contents_of(stage: Stage) -> list[str]:
    """The kinds of steps in a stage, and the options that slow it down."""
    options = {
        "canary": isinstance(stage.targets, PoolTargets) and stage.targets.count,
        "window": stage.window,
        "drainLimitSeconds": stage.drain_limit_seconds,
        "pause": stage.after and stage.after.pause,
        "soakSeconds": stage.after and stage.after.soak_seconds,
    }
    return [*(planned.step.NAME for planned in stage.steps), *(name for name, value in options.items() if value)]


def _target_counts(plan: Plan, ignored: set[str]) -> dict[str, int]:
    """For each step and option, to how many targets it applies. Each hop counts."""
    targets_by_name: dict[str, set[tuple[str, str]]] = {}
    for hop, stage, targets in stages_of(plan):
        version = str(hop.to)
        in_hop = {(version, target.name) for target in targets if target.name not in ignored}
        for name in contents_of(stage):
            targets_by_name.setdefault(name, set()).update(in_hop)
    return {name: len(targets) for name, targets in targets_by_name.items()}
