"""Stages: their names, their targets, and how many of these are upgraded at once."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.plan.window import zone_of
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan, ResolvedStage
from kubectl_upgrade.planfile.plan import PoolTargets
from kubectl_upgrade.planfile.stages.sequences import sequence_of, window_seconds_needed
from kubectl_upgrade.planfile.stages.targets import MANAGED, node_targets
from kubectl_upgrade.steps import STEPS
from kubectl_upgrade.steps.base import Pinned, Step
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.retired import RetiredStep
from kubectl_upgrade.steps.traits import installs_kubelet, restarts_anything

# Many nodes may change their repository or held packages at once. Any other change interrupts something on the node.
_HARMLESS_CHANGES: frozenset[Pinned] = frozenset({"repository", "held"})


def names_are_unique_in_stages(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Stage names are unique in a hop, and step names in a stage. `as` may not be the name of another kind of step."""
    for hop in resolved.hops:
        slugs: set[str] = set()
        for stage in hop.stages:
            if stage.stage.stage in slugs:
                yield Problem((*stage.where, "stage"), f"this hop has a second stage named {stage.stage.stage}")
            slugs.add(stage.stage.stage)
            yield from _step_names(stage)


def _step_names(stage: ResolvedStage) -> Iterator[Problem]:
    names: set[str] = set()
    for index, planned in enumerate(stage.stage.steps):
        if planned.name in names:
            fix = "" if isinstance(planned.step, KubeadmUpgrade) else "name it with `as`"
            yield Problem(stage.at(index), f"this stage has a second step named {planned.name}", fix)
        names.add(planned.name)
        if planned.as_ in STEPS and planned.as_ != planned.step.NAME:
            yield Problem(stage.at(index, "as"), f"{planned.as_} is the name of another step")


def targets_exist(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Every target is a node or a pool of the plan, and every stage has at least one."""
    known = {node.name for node in node_targets(resolved.plan)}
    pools = {pool.name: len(pool.nodes) for pool in resolved.plan.pools}
    for stage in resolved.stages:
        targets = stage.stage.targets
        where = (*stage.where, "targets")
        if isinstance(targets, PoolTargets) and targets.pool not in pools:
            yield Problem(
                (*where, "pool"), f"the plan has no pool {targets.pool}", f"known: {', '.join(sorted(pools))}"
            )
        elif isinstance(targets, PoolTargets) and (targets.count or 0) > pools[targets.pool]:
            yield Problem((*where, "count"), f"the pool {targets.pool} has only {pools[targets.pool]} nodes")
        elif isinstance(targets, tuple) and not known.issuperset(targets):
            for index, name in enumerate(targets):
                if name not in known:
                    yield Problem((*where, index), f"the plan has no node {name}")
        elif not stage.targets:
            yield Problem(where, "this stage has no targets", "remove the stage")


def steps_stand_where_they_belong(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Steps for nodes are in stages for nodes, and steps for the cluster in stages for the cluster."""
    for stage in resolved.stages:
        targets = stage.stage.targets
        place = targets if targets in {"cluster", *MANAGED} else "node"
        for index, step in stage.steps(Step):
            if place != step.ON:
                yield Problem(
                    stage.at(index), f"{step.NAME} needs a {step.ON} target, but this stage has a {place} target"
                )


def no_step_is_retired(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Retired steps are only registered so that stored plans can be shown."""
    for stage in resolved.stages:
        for index, step in stage.steps(RetiredStep):
            yield Problem(stage.at(index), f"{step.NAME} is retired, and no longer runs", "remove it")


def many_at_once_is_safe(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Control planes are upgraded one at a time, and never after a failure. Workers follow their stage's limits."""
    for stage in resolved.stages:
        spec, where = stage.stage, stage.where
        if spec.max_unavailable is not None and not isinstance(spec.targets, PoolTargets):
            yield Problem(
                (*where, "maxUnavailable"), "maxUnavailable is only allowed in a stage for a pool", "target a pool"
            )
        if spec.workers_in_parallel and spec.max_unavailable is not None:
            yield Problem(
                (*where, "workersInParallel"), "a parallel stage cannot have maxUnavailable", "keep one of them"
            )
        if spec.workers_at_once is not None and not spec.workers_in_parallel:
            yield Problem((*where, "workersAtOnce"), "this field requires workersInParallel: true", "remove it")
        disruptive = next((planned.step.NAME for planned in spec.steps if _disrupts(planned.step)), None)
        if disruptive is None:
            continue
        if spec.workers_in_parallel:
            message = f"running {disruptive} in parallel would make all targets unavailable at once"
            yield Problem(
                (*where, "workersInParallel"),
                message,
                "remove this field; a stage for a pool can use maxUnavailable instead",
            )
        if spec.max_failures and stage.control_planes:
            message = f"after {disruptive} has failed on one control plane, the run must not continue with another"
            yield Problem((*where, "maxFailures"), message, "remove maxFailures")


def only_waiting_nodes_prepare_ahead(resolved: ResolvedPlan) -> Iterator[Problem]:
    """Only control planes and the workers of a pool wait for their turn, so only they can prepare in the meantime."""
    for stage in resolved.stages:
        takes_turns = stage.stage.works_on_pool or len(stage.control_planes) == len(stage.targets)
        if stage.stage.prepare_ahead and (stage.stage.workers_in_parallel or not takes_turns):
            message = "prepareAhead is only allowed in a non-parallel stage that upgrades a pool or control planes"
            yield Problem((*stage.where, "prepareAhead"), message, "remove it")


def windows_open(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A maintenance window is long enough for one worker or for all control planes, and its time zone is known."""
    for stage in resolved.stages:
        window, where = stage.stage.window, (*stage.where, "window")
        if window is None:
            continue
        sequence = sequence_of(stage.hop, stage.stage, [node.name for node in resolved.plan.control_planes])
        needed = window_seconds_needed(stage.stage, sequence)
        if sequence is None and not isinstance(stage.stage.targets, PoolTargets):
            message = "window is only allowed in a stage for a pool, for control planes, or for the cluster"
            yield Problem(where, message, "remove window from this stage")
        elif window.from_ == window.to:
            yield Problem(
                (*where, "to"),
                "the window starts and ends at the same time",
                'for whole days, write from: "00:00" and to: "24:00"',
            )
        elif window.seconds < needed:
            who = "a node" if sequence is None else "the control planes"
            message = (
                f"the window is {window.seconds:.0f} s long, but {who} may take {needed} s, so no node could ever start"
            )
            yield Problem(
                (*where, "to"),
                message,
                "extend the window, or reduce the timeoutSeconds of drain-node and of the hooks",
            )
        try:
            zone_of(window.zone)
        except ValueError as error:
            fix = "correct it, or install the time zone database on this machine (package tzdata); UTC works without it"
            yield Problem((*where, "zone"), str(error), fix)


def skipped_nodes_are_workers(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A drain timeout may skip a worker but never a control plane, because a hop must upgrade all of those."""
    for stage, index, step in resolved.steps(DrainNode):
        if step.on_timeout == "skip-node" and stage.control_planes:
            message = f"{stage.control_planes[0].name} is a control plane, which cannot be skipped"
            yield Problem(stage.at(index, "with", "onTimeout"), message, "use onTimeout: stop")


def drain_limits_have_drains(resolved: ResolvedPlan) -> Iterator[Problem]:
    """drainLimitSeconds is only allowed in a stage that drains nodes."""
    for stage in resolved.stages:
        if stage.stage.drain_limit_seconds is not None and not stage.stage.steps_of(DrainNode):
            yield Problem((*stage.where, "drainLimitSeconds"), "this stage does not drain any node", "remove it")


def _disrupts(step: Step) -> bool:
    return restarts_anything(step) or installs_kubelet(step) or bool(step.CHANGES - _HARMLESS_CHANGES)
