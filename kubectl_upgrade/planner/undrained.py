"""The nodes that `--no-drain` applies to, and its waiver."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.inventory import ControlPlane, Pool
from kubectl_upgrade.model.names import DRAIN
from kubectl_upgrade.model.nodes import needs_drain
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planner.label_pools import limits_of, members_of
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.workers import left_out_of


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
