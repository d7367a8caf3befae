"""Refuses the user's choices that turn out not to fit the cluster once its plan is made.

The errors name those choices, not the plan's fields.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.plan.window import DAY_SECONDS, Window, since_midnight
from kubectl_upgrade.planfile.plan import MAX_STAGES, Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.sequences import sequence_of, window_seconds_needed
from kubectl_upgrade.planner.options import LabelPool
from kubectl_upgrade.planner.pools.label_pools import label_pool_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import duration, several

# a run checks the cluster and downloads first, so it would miss a window of the minimum length
_SPARE_SECONDS = 1800


def require_usable_choices(plan: Plan, pools: Sequence[LabelPool] = ()) -> None:
    """Raise PreflightError if the plan has too many stages because of its pools, or if its window is too short."""
    stages = max((len(hop.stages) for hop in plan.hops), default=0)
    if pools and stages > MAX_STAGES:
        raise PreflightError(
            f"{pools[0].source}: with its {several(len(plan.pools), 'pool')}, this upgrade needs {stages} stages, but "
            f"a plan can have only {MAX_STAGES} for each version",
            fix=f"save {several(stages - MAX_STAGES, 'stage')}: merge pools that have the same limits, or set "
            "`canary: 0` in some pools, because canaries have a stage of their own",
        )
    _require_long_window(plan, pools)


def _require_long_window(plan: Plan, pools: Sequence[LabelPool]) -> None:
    """Only the stage that needs the most time is reported, so that one correction is enough."""
    control_planes = [node.name for node in plan.control_planes]
    needs = [
        (window_seconds_needed(stage, sequence_of(hop, stage, control_planes)), stage, stage.window)
        for hop in plan.hops
        for stage in hop.stages
        if stage.window is not None
    ]
    if not needs:
        return
    seconds, stage, window = max(needs, key=lambda need: need[0])
    if window.seconds >= seconds:
        return
    who, source = _who(stage, pools)
    fix = f"extend --window, for example to '{_extended(window, seconds)}'"
    if plan.steps_of(DrainNode):
        fix += ", or lower `drainTimeout` in that pool" if source else ", or lower --drain-timeout"
    error = PreflightError(
        f"the window {window} lasts {duration(window.seconds)}, but {who} may take {duration(seconds)}", fix
    )
    if source:
        error.add_note(f"{source}: the pool is defined here")
    raise error


def _who(stage: Stage, pools: Sequence[LabelPool]) -> tuple[str, str]:
    """Who needs the time, and where a policy defines their pool."""
    if not isinstance(stage.targets, PoolTargets):
        return "the control planes", ""
    pool = label_pool_of(pools, stage.targets.pool)
    return f"a worker of the pool {stage.targets.pool}", pool.source if pool else ""


def _extended(window: Window, seconds: int) -> Window:
    """A window that opens at the same time and is long enough. If a day is too short, it is always open."""
    length = timedelta(minutes=15 * math.ceil((seconds + _SPARE_SECONDS) / 900))
    if length.total_seconds() >= DAY_SECONDS:
        return replace(window, days=(), from_="00:00", to="24:00")
    minutes = (since_midnight(window.from_) + length).seconds // 60
    return replace(window, to=f"{minutes // 60:02}:{minutes % 60:02}")
