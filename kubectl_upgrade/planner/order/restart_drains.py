"""Drains the nodes on which a restart of the kubelet would fail pods, in any kind of plan."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import groupby

from kubectl_upgrade.model.plan.inventory import Pool
from kubectl_upgrade.planfile.plan import Hop, PlannedStep, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.kubelet_restarts import restarts_under_pods
from kubectl_upgrade.planner.order.base import BaseOrder
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.traits import installs_kubelet, restarts_kubelet, starts_changed_kubelet


def with_restart_drains(
    hop: Hop, order: BaseOrder, pools: tuple[Pool, ...], rejecting: frozenset[str], shrinking: frozenset[str]
) -> Hop:
    """Return the hop with drains added to the stages that would restart these nodes' kubelets under running pods.

    `rejecting`: nodes whose kubelet would fail pods after any restart. `shrinking`: nodes on which that happens only
    when the kubelet starts with new settings.

    A pool is drained as a whole. A stage of control plane nodes is split if only some of them need the drain. If the
    hop ends up without a drain, its forecast stage is removed.
    """
    by_name = {pool.name: pool for pool in pools}
    stages: list[Stage] = []
    for stage in hop.stages:
        restarts = restarts_under_pods(stage)
        needing = rejecting | shrinking if any(map(starts_changed_kubelet, restarts)) else rejecting
        pool = by_name[stage.targets.pool] if isinstance(stage.targets, PoolTargets) else None
        if restarts and pool and any(node.name in needing for node in pool.nodes):
            own = order.for_pool(pool)
            drained = _drained(stage, own.drain(own.pool_options.on_drain_timeout))
            stages.append(replace(drained, drain_limit_seconds=own.pool_options.drain_limit_seconds))
        elif restarts and isinstance(stage.targets, tuple):
            stages += _divided(stage, stage.targets, needing, order.drain())
        else:
            stages.append(stage)
    drains = any(stage.steps_of(DrainNode) for stage in stages)
    return replace(hop, stages=tuple(stage for stage in stages if drains or not stage.steps_of(ForecastDrains)))


def _divided(stage: Stage, names: tuple[str, ...], needing: frozenset[str], drain: DrainNode) -> Iterator[Stage]:
    """Split the stage into consecutive stages with and without a drain, so that the nodes keep their order."""
    groups = [tuple(group) for _, group in groupby(names, lambda name: name in needing)]
    for number, group in enumerate(groups, 1):
        yield replace(
            _drained(stage, drain) if group[0] in needing else stage,
            stage=stage.stage if number == 1 else f"{stage.stage}-{number}",
            targets=group,
            after=stage.after if number == len(groups) else None,
        )


def _drained(stage: Stage, drain: DrainNode) -> Stage:
    """Drain before the kubelet is first installed or restarted, and uncordon after the waits that follow."""
    steps: list[Step] = [planned.step for planned in stage.steps]
    changes = [index for index, step in enumerate(steps) if restarts_kubelet(step) or installs_kubelet(step)]
    first = changes[0]
    end = next(index for index in range(changes[-1] + 1, len(steps)) if not steps[index].WAITS)
    inner = (PlannedStep(drain), *stage.steps[first:end], PlannedStep(UncordonNode()))
    return replace(stage, steps=(*stage.steps[:first], *inner, *stage.steps[end:]))
