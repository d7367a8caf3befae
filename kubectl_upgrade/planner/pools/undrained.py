"""The nodes that `--no-drain` applies to, its waiver, and when to suggest it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.checks import CHECKS, CheckResult
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.drains.undrained import undrained_hops
from kubectl_upgrade.checks.nodes.kubelets import shrinking_nodes
from kubectl_upgrade.model.cluster.nodes import needs_drain
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.pools.label_pools import limits_of, members_of
from kubectl_upgrade.planner.pools.workers import left_out_of

# check → its result if a drain cannot finish, or takes a workload down
_DRAIN_PROBLEMS = {
    "disruption-budgets": "blocker",
    "unmanaged-pods": "blocker",
    "local-data": "blocker",
    "only-worker": "warn",
}


def undrained_nodes(options: Options, facts: Facts) -> frozenset[str]:
    """The nodes for which the user has turned drains off. Those of Machines are drained by their controllers."""
    if not options.skips_drains:
        return frozenset()
    names = set() if options.drain else {node.name for node in facts.control_planes}
    for pool, nodes in members_of(facts, options.label_pools, left_out_of(facts, options.selection)).items():
        if not (limits_of(options.label_pools, pool) or options).drain:
            names |= {node.name for node in nodes}
    return frozenset(names)


def scoped_waivers(
    options: Options, control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...], target: Version
) -> Iterator[Waiver]:
    """The user's waivers. That of `--no-drain` names the nodes that need it, and is left out if none does."""
    for waiver in options.waivers:
        if waiver.check != DRAIN or not options.skips_drains:
            yield waiver
            continue
        undrained = (pool for pool in pools if not (limits_of(options.label_pools, pool.name) or options).drain)
        are_behind = any(needs_drain(node.versions.kubelet, target) for node in control_planes)
        scoped = replace(
            waiver,
            control_planes=are_behind and not options.drain,
            pools=tuple(pool.name for pool in undrained if needs_drain(pool.kubelet, target)),
        )
        if scoped.names_nodes and not options.same_version:
            yield scoped


def no_drain_offer(facts: Facts, context: CheckContext, check_results: Sequence[CheckResult]) -> str:
    """A sentence that suggests `--no-drain` if it is allowed and would resolve a finding; otherwise empty."""
    checks = dict.fromkeys(entry.check for entry in check_results if _DRAIN_PROBLEMS.get(entry.check) == entry.result)
    if not checks or context.drains_all or context.same_version or context.averted_restarts:
        return ""
    facts = facts.without(context.left_out)
    context = replace(context, undrained=frozenset(node.name for node in facts.linux) - context.machine_nodes)
    resolved = [name for name in checks if not any(CHECKS[name].judge(facts, context))]
    if not resolved or any(undrained_hops.judge(facts, context)) or shrinking_nodes(facts, context):
        return ""
    return (
        f"`plan --no-drain --waive-until DATE` is one way to resolve {' and '.join(resolved)}: it leaves the pods "
        "running, but Kubernetes does not support that, and the new kubelet may restart or fail them"
    )
