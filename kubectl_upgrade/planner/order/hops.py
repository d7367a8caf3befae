"""Divides an upgrade into hops: the versions that control planes go through, and the kubelets upgraded in each.

With `--two-step`, control planes temporarily emulate the previous minor version. `require_two_steps` checks whether
that is possible.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise, zip_longest

from kubectl_upgrade.model.cluster.kubeadm_config import EMULATION_SINCE
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool, kubelets_of
from kubectl_upgrade.model.plan.planned_machines import needs_rollout
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG, Version
from kubectl_upgrade.planfile.plan import Hop
from kubectl_upgrade.planner.inventory import ManagedEntries, component_version
from kubectl_upgrade.planner.order.maintenance import drains_every_node
from kubectl_upgrade.planner.order.upgrade import Order
from kubectl_upgrade.rules import missed_conversions
from kubectl_upgrade.steps.api_objects import EDIT_KUBEADM_CONFIG


def way_to(target: Version, start: Version, newest: Version, via: Sequence[Version]) -> tuple[Version, ...]:
    """List the versions that the control planes go through, in order. The last one is the target.

    `newest`: the newest version that a control plane runs. An incomplete hop is completed at that version. `via`: the
    releases chosen for intermediate minor versions. Raises UsageError if one of them is not between start and target,
    or if a minor version has no release.
    """
    for version in via:
        if not start < version < target:
            raise UsageError(f"--via {version} is not between {start} and {target}", fix=f"remove --via {version}")
    way = _stops(target, start, newest, via)
    lines = _unchosen(start, way)
    if lines:
        raise UsageError(
            f"an upgrade from {start} to {target} goes through every minor version, but no release of "
            f"{' and '.join(lines)} was chosen",
            fix=f"specify a release for each: {' '.join(f'--via {line}.PATCH' for line in lines)}",
        )
    if way[0] < newest:
        raise UsageError(
            f"{way[0]} is older than {newest}, which a control plane already runs",
            fix=f"choose --via {newest} or a later one",
        )
    return way


def unchosen_minors(target: Version, start: Version, newest: Version, via: Sequence[Version]) -> tuple[str, ...]:
    """Minors between start and target for which no release is chosen yet: `("v1.35",)`."""
    return _unchosen(start, _stops(target, start, newest, via))


def _stops(target: Version, start: Version, newest: Version, via: Sequence[Version]) -> tuple[Version, ...]:
    """The versions of `via` and the target, sorted. `newest` is included if no other release of its minor is chosen."""
    chosen = {*via, target}
    begun = start < newest < target and newest.line not in {start.line, *(version.line for version in chosen)}
    return tuple(sorted(chosen | {newest} if begun else chosen))


def _unchosen(start: Version, way: Sequence[Version]) -> tuple[str, ...]:
    """The minor versions that this sequence of versions skips."""
    return tuple(
        f"v{before.major}.{minor}"
        for before, after in pairwise((start, *way))
        for minor in range(before.minor + 1, after.minor)
    )


def hops_of(
    orders: Sequence[Order],
    control_planes: tuple[ControlPlane, ...],
    pools: tuple[Pool, ...],
    managed: ManagedEntries,
    *,
    drains_all: bool,
) -> tuple[Hop, ...]:
    """Plan the stages of each order's hop, for the versions that nodes have when the hop begins.

    Control planes and their kubelets are upgraded in every hop. Workers are upgraded as rarely as the version skew
    policy and the kubelet's state files allow, because each upgrade requires a drain. Those that are not drained
    are upgraded in every hop, because only that is tested under running pods.

    `drains_all`: every node needs a drain, for its maintenance. If the upgrade does not drain them all anyway, its last
    hop does.
    """
    hops = _hops(orders, control_planes, pools, managed)
    if not hops or not drains_all or drains_every_node(hops, control_planes, pools):
        return hops
    return _hops([*orders[:-1], replace(orders[-1], drains_all=True)], control_planes, pools, managed)


def _hops(
    orders: Sequence[Order], control_planes: tuple[ControlPlane, ...], pools: tuple[Pool, ...], managed: ManagedEntries
) -> tuple[Hop, ...]:
    """Build one hop per order, keeping track of the kubelet versions that each hop leaves for the next."""
    made = []
    for own, following in zip_longest(orders, (later.to for later in orders[1:])):
        to = own.to
        upgraded_pools = tuple(pool for pool in pools if _is_upgraded_in_hop(pool, own, following))
        rolling, managed = _rolling(managed, to, following)
        working = pools if own.drains_all else upgraded_pools
        stages = own.stages(control_planes, working, rolling)
        made.append(Hop(from_=own.from_, to=to, stages=stages))
        control_planes = tuple(_with_kubelet(node, max(to, node.versions.kubelet)) for node in control_planes)
        pools = tuple(
            replace(pool, kubelet=to, kubelet_on_disk=None, programs=None) if pool in upgraded_pools else pool
            for pool in pools
        )
    return tuple(made)


def _is_upgraded_in_hop(pool: Pool, order: Order, following: Version | None) -> bool:
    """Whether this hop upgrades the pool. `following`: the next hop's version, or None in the last hop.

    The last hop also completes nodes that a stopped run left unfinished.
    """
    oldest = min(kubelets_of(pool))
    if oldest < order.to:
        if order.skips_drains(pool.nodes):
            return True
        return not _may_skip_hop(oldest, following) or bool(following and missed_conversions(oldest, following))
    return following is None and pool.programs is not None


def _rolling(managed: ManagedEntries, to: Version, following: Version | None) -> tuple[ManagedEntries, ManagedEntries]:
    """Return the objects that this hop upgrades, and all objects with their versions afterwards.

    Topologies are upgraded in every hop, because their webhook does not allow skipping a minor version.
    MachineDeployments are upgraded together: if one of them cannot wait, the stage upgrades all that are older than the
    hop's version.
    """
    own = [entry for entry in managed.deployments if not entry.topology and needs_rollout(entry, to)]
    if all(_may_skip_hop(entry.oldest, following) for entry in own):
        own = []
    topologies = [entry for entry in managed.topologies if needs_rollout(entry, to)]
    after = ManagedEntries(
        tuple(replace(entry, version=to, kubelet=None) if entry in own else entry for entry in managed.deployments),
        tuple(replace(entry, version=max(to, entry.version)) for entry in managed.topologies),
    )
    return ManagedEntries(tuple(own), tuple(topologies)), after


def _may_skip_hop(kubelet: Version, following: Version | None) -> bool:
    """Whether this kubelet can skip the current hop: it must still be compatible with the next hop's API servers."""
    return following is not None and following.minors_above(kubelet) <= KUBELET_MAY_LAG


def _with_kubelet(node: ControlPlane, version: Version) -> ControlPlane:
    return replace(node, versions=replace(node.versions, kubelet=version))


_ONE_STEP = "plan without --two-step"


def require_two_steps(facts: Facts, start: Version, way: Sequence[Version]) -> None:
    """Raise UsageError if this upgrade cannot be done in two steps."""
    minors = [(before, to) for before, to in pairwise((start, *way)) if before.line != to.line]
    running = {node.name: component_version(facts, node, "kube-apiserver") for node in facts.control_planes}
    if not minors or min(running.values()) == way[-1]:
        where = f"from {start} to {way[-1]}" if way else f"at {start}"
        raise UsageError(f"--two-step: {where}, no control plane changes its minor version", fix=_ONE_STEP)
    for before, to in minors:
        if to < EMULATION_SINCE:
            raise UsageError(
                f"--two-step: components of {to} cannot emulate {before.line}; emulation requires "
                f"{EMULATION_SINCE.line} or later",
                fix=f"{_ONE_STEP}, or upgrade to {to} first",
            )
    oldest = min(running.values())
    newer = [f"{name} runs {version}" for name, version in running.items() if version.line != oldest.line]
    newer += [f"{node.name} has kubelet {node.kubelet}" for node in facts.nodes if _is_above(node.kubelet, oldest)]
    if not isinstance(facts.kube_proxy, Unknown) and _is_above(facts.kube_proxy, oldest):
        newer.append(f"kube-proxy is {facts.kube_proxy}")
    if newer:
        raise UsageError(
            f"--two-step: an upgrade from {oldest.line} has already started: {', '.join(newer)}", fix=_ONE_STEP
        )
    if facts.kubeadm_config.why_not_emulating:
        raise UsageError(
            f"--two-step: cannot set the emulated version in kubeadm-config: {facts.kubeadm_config.why_not_emulating}",
            fix=f"correct it ({EDIT_KUBEADM_CONFIG}), or {_ONE_STEP}",
        )


def _is_above(version: Version, other: Version) -> bool:
    return version.minors_above(other) > 0
