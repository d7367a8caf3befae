"""Chooses the workers that a plan upgrades, and their stages."""

from dataclasses import replace

from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.inventory import Pool
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import After, PoolTargets, Stage, planned_steps
from kubectl_upgrade.planner.options import PoolOptions, Selection
from kubectl_upgrade.planner.pools.selectors import SELECTOR_FIX, NodeTest, selector_test
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubelet import PrepareKubelet
from kubectl_upgrade.steps.draining.drain import DrainNode


def left_out_of(facts: Facts, selection: Selection, *, rollback: bool = False) -> frozenset[str]:
    """Names of workers that the plan does not upgrade: those that the user left out, and those that are powered off and
    not selected by name. A rollback includes those that are off, because they would come back with a kubelet newer than
    the API servers. UsageError for an item that matches no worker.
    """
    chosen = [_test("--select", item, facts) for item in selection.select]
    excluded = [_test("--exclude", item, facts) for item in selection.exclude]
    left = {
        node.name
        for node in facts.workers
        if (chosen and not any(test(node) for test in chosen)) or any(test(node) for test in excluded)
    }
    return frozenset(left if rollback else left | (_off(facts) - set(selection.select)))


def _off(facts: Facts) -> set[str]:
    """Workers that are powered off: not Ready, and unreachable over ssh.

    Empty if that is true of all workers, because then something else must be wrong.
    """
    off = {node.name for node in facts.workers if not node.ready and isinstance(facts.hosts.get(node.name), Unknown)}
    return off if len(off) < len(facts.workers) else set()


def _test(flag: str, item: str, facts: Facts) -> NodeTest:
    """Return the test for one value of --select or --exclude, which is a worker's name or a label selector."""
    names = {node.name for node in facts.workers}
    if item in names:
        return lambda node: node.name == item
    try:
        test = selector_test(item)
    except ValueError as error:
        raise UsageError(f"{flag} {item}: {error}", fix=SELECTOR_FIX) from error
    if not any(map(test, facts.workers)):
        raise UsageError(
            f"{flag} {item}: no worker has this name or these labels",
            fix="give a node name, or labels such as tier=web,zone!=a; see kubectl get nodes --show-labels",
        )
    return test


def pool_stages(
    pool: Pool, steps: tuple[Step, ...], options: PoolOptions, max_unavailable: str, *, only_pool: bool
) -> tuple[Stage, ...]:
    """The stages that run these steps on a pool. At least one node is never a canary, or there would be nothing left
    for the canaries to protect.
    """
    drains = any(isinstance(step, DrainNode) for step in steps)
    rest = Stage(
        stage=pool.name,
        targets=PoolTargets(pool=pool.name),
        max_unavailable="1" if pool.etcd_members else max_unavailable,
        prepare_ahead=len(pool.nodes) > 1 and any(isinstance(step, PrepareKubelet) for step in steps),
        max_failures=options.max_failures,
        drain_limit_seconds=options.drain_limit_seconds if drains else None,
        window=options.window,
        steps=planned_steps(*steps),
    )
    first = min(options.canary, len(pool.nodes) - 1)
    if not first:
        return (rest,)
    after = After(soak_seconds=options.soak_seconds, pause=options.pause)
    canary = replace(
        rest,
        stage="canary" if only_pool else f"{pool.name}-canary",
        targets=PoolTargets(pool=pool.name, count=first),
        max_unavailable=None,
        prepare_ahead=False,
        max_failures=0,
        after=after if options.soak_seconds or options.pause else None,
    )
    return (canary, rest)
