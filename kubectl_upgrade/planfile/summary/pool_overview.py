"""The rows of a plan's summary that can differ between pools: their limits, their drains and the window.

For example:

    Window  sat,sun 00:00-24:00 UTC
    Pool 1  web (tier=web): 1 canary node (w2), soak 10 min, then 4 workers, 2 at a time; drain timeout 15 min
    Pool 2  storage (tier=ceph): 2 workers, 1 at a time; drain timeout 45 min
"""

from collections.abc import Iterable, Iterator, Sequence

from kubectl_upgrade.planfile.plan import Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.targets import nodes_at_once, stages_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Target, Worker
from kubectl_upgrade.text.formatting import duration, several, some_of


def pool_rows(plan: Plan) -> dict[str, str]:
    """Label → text of one row for each pool, in the order of their upgrade.

    Empty if there is at most one pool, and a row would add nothing to the rest of the summary: there is no selector,
    canary, soak, pause, failure limit or drain limit, and all drains are alike.
    """
    # pool → the version of a hop → a description of each of its stages there
    described: dict[str, dict[str, list[str]]] = {}
    has_details_to_show = not _drains_are_alike(plan)
    for hop, stage, targets in stages_of(plan):
        if stage.works_on_pool and isinstance(stage.targets, PoolTargets) and targets:
            hops = described.setdefault(stage.targets.pool, {})
            hops.setdefault(str(hop.to), []).append(", ".join(_stage(stage, targets)))
            has_details_to_show |= any(
                (stage.targets.count, stage.after, stage.max_failures, stage.drain_limit_seconds)
            )
    if len(described) <= 1 and not has_details_to_show and not plan.pool_selectors:
        return {}
    drains = _drains_by_pool(plan)
    rows = {}
    for number, (pool, hops) in enumerate(described.items(), 1):
        text = f"{_with_selector(plan, pool)}: {_over_hops(hops)}"
        if drains.get(pool):
            text += f"; drain timeout {_timeouts(drains[pool])}"
        rows[f"Pool {number}"] = text
    return rows


def _with_selector(plan: Plan, pool: str) -> str:
    if not plan.pool_selectors:
        return pool
    selector = next((rule.selector for rule in plan.pool_selectors if rule.pool == pool), "matched by no selector")
    return f"{pool} ({selector})"


def _stage(stage: Stage, targets: Sequence[Target]) -> Iterator[str]:
    """Yield the phrases that describe a stage: `4 workers`, `2 at a time`, `1 may fail`."""
    # a stage with a `count` upgrades only the first nodes of its pool, which are the canaries
    if isinstance(stage.targets, PoolTargets) and stage.targets.count:
        yield f"{several(len(targets), 'canary node')} ({some_of([target.name for target in targets])})"
    else:
        yield several(len(targets), "worker")
    if len(targets) > 1:
        yield f"{min(len(targets), nodes_at_once(stage, targets))} at a time"
    if stage.max_failures:
        yield f"{stage.max_failures} may fail"
    if stage.drain_limit_seconds:
        yield f"drain limit {duration(stage.drain_limit_seconds)}"
    if stage.after and stage.after.soak_seconds:
        yield f"soak {duration(stage.after.soak_seconds)}"
    if stage.after and stage.after.pause:
        yield "pause"


def _over_hops(hops: dict[str, list[str]]) -> str:
    """Join the descriptions of a pool's stages. The hops are named only if they treat the pool differently."""
    texts = {version: ", then ".join(stages) for version, stages in hops.items()}
    if len(set(texts.values())) == 1:
        return next(iter(texts.values()))
    return "; ".join(f"for {version}, {text}" for version, text in texts.items())


def _drains_by_pool(plan: Plan) -> dict[str, list[DrainNode]]:
    """Pool name → its drain steps. Those of stages that do not target a pool are under the empty name."""
    drains: dict[str, list[DrainNode]] = {}
    for stage in (stage for hop in plan.hops for stage in hop.stages):
        pool = stage.targets.pool if isinstance(stage.targets, PoolTargets) else ""
        drains.setdefault(pool, []).extend(stage.steps_of(DrainNode))
    return drains


def _drains_are_alike(plan: Plan) -> bool:
    """Whether one phrase can describe all drains of the plan.

    They must all have the same timeout. The drains of workers must also agree on what happens when it expires
    (`on_timeout`): the run stops, or the worker is skipped.
    """
    on_timeout = {
        drain.on_timeout
        for _, stage, targets in stages_of(plan)
        if any(isinstance(target, Worker) for target in targets)
        for drain in stage.steps_of(DrainNode)
    }
    return len(on_timeout) <= 1 and len(set(map(_timeout, plan.steps_of(DrainNode)))) <= 1


def drain_timeouts(plan: Plan) -> str:
    """Describe the timeouts of a plan with drains: `timeout 15 min`. If they differ, refer to the pools' rows."""
    drains = plan.steps_of(DrainNode)
    if _drains_are_alike(plan):
        # control planes are never skipped
        skipping = [drain for drain in drains if drain.on_timeout == "skip-node"]
        return f"timeout {_timeouts(skipping or drains)}"
    by_pool = _drains_by_pool(plan)
    others = by_pool.pop("", [])
    if not any(by_pool.values()):
        return f"timeout {_timeouts(others)}"
    if not others:
        return "timeout as listed for each pool"
    return f"timeout as listed for each pool, otherwise {_timeouts(others)}"


def _timeouts(drains: Iterable[DrainNode]) -> str:
    texts = []
    for drain in drains:
        skips = ", then a worker is skipped" if drain.on_timeout == "skip-node" else ""
        texts.append(_timeout(drain) + skips)
    return " or ".join(dict.fromkeys(texts))


def _timeout(drain: DrainNode) -> str:
    if drain.cap_seconds > drain.timeout_seconds:
        return f"{duration(drain.timeout_seconds)} (pods can extend it to {duration(drain.cap_seconds)})"
    return duration(drain.timeout_seconds)


def window_row(plan: Plan) -> str:
    """Describe the plan's maintenance window: `sat,sun 00:00-24:00 UTC`. Empty if there is none.

    If the stages differ, list each window with its stages: `sat,sun 00:00-24:00 UTC for web; none for storage`. A stage
    without a window counts only if it disrupts nodes.
    """
    # window, or "" for none → the names of its stages, as an ordered set
    stages_by_window: dict[str, dict[str, None]] = {}
    for stage in (stage for hop in plan.hops for stage in hop.stages):
        if stage.window or (stage.targets != "cluster" and not stage.is_non_disruptive):
            stages_by_window.setdefault(str(stage.window or ""), {})[stage.stage] = None
    if len(stages_by_window) <= 1:
        return next(iter(stages_by_window), "")
    return "; ".join(f"{window or 'none'} for {some_of(list(names))}" for window, names in stages_by_window.items())
