"""Assigns workers to the pools that the user has defined by label."""

import re
from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.planner.options import LabelPool, PoolLimits
from kubectl_upgrade.planner.pools.selectors import selector_test
from kubectl_upgrade.text.formatting import natural_sort_key, several, some_of

# the pool of the workers that match no selector, and its name if the user has given the first to another pool
WORKERS, OTHER_WORKERS = "workers", "other-workers"


def members_of(facts: Facts, pools: Sequence[LabelPool], left_out: frozenset[str]) -> dict[str, list[NodeObject]]:
    """The workers of each pool, in the order of the pools. Nodes of Machines are in none, because they are replaced.

    Raises UsageError for a selector that matches no worker, and for a worker that matches two. Either may be a mistake
    that would upgrade nodes with the limits of another pool.
    """
    tests = [(pool, selector_test(pool.selector)) for pool in pools if pool.selector]
    for pool, test in tests:
        if not pool.optional and not any(map(test, facts.workers)):
            raise UsageError(
                f"{pool.source}: no worker matches the selector of the pool {pool.name}: {pool.selector}",
                fix="compare it with `kubectl get nodes --show-labels`; if the pool may be empty, add `optional: true`",
            )
    rest = _rest(pools)
    members: dict[str, list[NodeObject]] = {name: [] for name in (*(pool.name for pool in pools), rest)}
    workers = [node for node in facts.workers if node.name not in left_out and node.name not in facts.machines.owners]
    for node in workers:
        matching = [(pool, test) for pool, test in tests if test(node)]
        if len(matching) > 1:
            (first, in_first), (second, in_second) = matching[:2]
            shared = sorted(
                (worker.name for worker in workers if in_first(worker) and in_second(worker)), key=natural_sort_key
            )
            raise UsageError(
                f"{second.source}: the pools {first.name} ({first.selector}) and {second.name} ({second.selector}) "
                f"both match {some_of(shared)}",
                fix="a worker can be in only one pool: narrow one selector with a term such as KEY!=VALUE or !KEY",
            )
        members[matching[0][0].name if matching else rest].append(node)
    return members


def _rest(pools: Sequence[LabelPool]) -> str:
    """The name of the pool for the workers that match no selector."""
    unlisted = OTHER_WORKERS if any(pool.name == WORKERS for pool in pools) else WORKERS
    return next((pool.name for pool in pools if not pool.selector), unlisted)


def label_pool_of(pools: Sequence[LabelPool], name: str) -> LabelPool | None:
    """The user's pool for a pool of the plan, which may be a part of it: `web-2` belongs to `web`."""
    by_name = {pool.name: pool for pool in pools}
    return by_name.get(name) or by_name.get(re.sub(r"-[0-9]+$", "", name))


def limits_of(pools: Sequence[LabelPool], name: str) -> PoolLimits | None:
    """The user's limits for a pool of the plan."""
    pool = label_pool_of(pools, name)
    return pool.limits if pool else None


def describe_members(pools: Sequence[LabelPool], members: Mapping[str, Sequence[NodeObject]]) -> Iterator[str]:
    """One line for each pool, so that the user can see what the selectors matched."""
    rest = _rest(pools)
    for name, nodes in members.items():
        names = sorted((node.name for node in nodes), key=natural_sort_key)
        if names:
            unmatched = ", not matched by any selector" if name == rest else ""
            yield f"pool {name}: {several(len(names), 'worker')} ({some_of(names)}){unmatched}"
        elif name != rest:
            yield f"pool {name}: no workers in this plan"
