"""Makes the plan of an upgrade, or of maintenance that leaves Kubernetes at its version.

A plan is a list of *hops*, each of which takes the cluster to one version. They depend on the kind of plan:
- An upgrade has a hop for each version on the way to the target (`_upgrade_hops`).
- A *renewal* (`options.renews`) has one hop that stays at the current version, in which kubeadm regenerates
  configuration files or certificates (`_renewal_hops`). It has none if nothing needs to be regenerated.
- Maintenance of the nodes (`options.maintenance`), such as OS updates, adds its steps to the hops of either kind. If
  there are none, it gets one hop of its own (`_with_node_maintenance`).
- `options.same_version` with neither a renewal nor maintenance gets that same hop, which only drains and uncordons.

If the target is unreachable (`is_reachable`), only a renewal's hop is planned.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import pairwise

from kubectl_upgrade.checks import CheckResult, blockers
from kubectl_upgrade.checks.configuration.manifest_edits import kept_manifest_edits
from kubectl_upgrade.checks.etcd.stored_data import storage_settings
from kubectl_upgrade.decisions.capacity_drains import shrinking_in_reconfiguration, shrinking_in_upgrade
from kubectl_upgrade.decisions.kept_settings import settings_to_keep
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.inventory import ReplacedObjects, ReviewedConfiguration, are_upgraded
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planner.assembly import Basis, assemble_plan, is_waived
from kubectl_upgrade.planner.inventory import (
    ManagedEntries,
    component_version,
    control_plane_entry,
    leader_first,
    managed_of,
    pools_of,
)
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.base import BaseOrder
from kubectl_upgrade.planner.order.hops import hops_of, require_two_steps, unchosen_minors, way_to
from kubectl_upgrade.planner.order.maintenance import MaintenanceOrder, with_maintenance, workers_with_etcd
from kubectl_upgrade.planner.order.renewal import Renewal, RenewalOrder, renewal_of
from kubectl_upgrade.planner.order.restart_drains import with_restart_drains
from kubectl_upgrade.planner.order.upgrade import Order
from kubectl_upgrade.planner.pools.workers import left_out_of
from kubectl_upgrade.planner.selection.containerd import needs_nothing
from kubectl_upgrade.planner.selection.dropped_gates import GivenGates
from kubectl_upgrade.planner.selection.etcd import choose_etcd_tags
from kubectl_upgrade.planner.selection.finished_control_planes import control_planes_are_done
from kubectl_upgrade.rules.replacements import needed_replacements

# If one of these checks blocks, the target is unreachable and the plan has no hops.
_TARGET_CHECKS = frozenset(
    {"known-minor", "upgrade-path", "versions-at-most-target", "containerd-offered", "undrained-hops"}
)
# the checks whose results decide which stages a plan has
SHAPING_CHECKS = _TARGET_CHECKS | {"etcd-minimum"}


def make_plan(facts: Facts, target: Version, check_results: tuple[CheckResult, ...], options: Options) -> Plan:
    """Make a plan. If a check blocks, the plan is still made, and shows the blockers.

    Raises PreflightError if required facts of a control plane are missing, and UsageError if no release is chosen for
    an intermediate minor version.
    """
    left_out = left_out_of(facts, options.selection)
    start = target if options.same_version else starting_version(facts.without(left_out), target)
    storage = {} if options.same_version else storage_settings(facts, target)
    control_planes = tuple(
        replace(control_plane_entry(facts, node), storage_settings=storage.get(node.name, ()))
        for node in leader_first(facts)
    )
    etcd_members = workers_with_etcd(facts) if options.maintenance else frozenset()
    pools = pools_of(
        facts, (start, target), left_out, etcd_members, options.label_pools, drained=options.drained_for_pods
    )
    managed = managed_of(facts)
    renewal = renewal_of(facts, reconfigure=options.reconfigure, certificates=options.renew_certificates)
    basis = Basis(
        facts=facts,
        check_results=check_results,
        options=options,
        control_planes=renewal.with_new_manifests(control_planes),
        pools=pools,
    )
    hops = _renewal_hops(basis, target, renewal)  # empty unless this is a renewal
    if is_reachable(check_results):
        if not options.same_version:
            hops = _upgrade_hops(basis, start, target, managed)
        if options.maintenance or (options.same_version and not options.renews):
            hops = _with_node_maintenance(basis, target, hops)
    plan = assemble_plan(basis, (start, target), tuple(_with_drains(basis, hop) for hop in hops))
    if plan.is_maintenance:
        managed = ManagedEntries()  # their nodes are only replaced when the version changes
    return replace(
        plan,
        machine_deployments=managed.deployments,
        cluster_topologies=managed.topologies,
        reviewed_configuration=_reviewed_configuration(facts) if options.reconfigure and hops else None,
    )


def _with_drains(basis: Basis, hop: Hop) -> Hop:
    """Add drains for the nodes on which a restart of the kubelet would fail pods.

    Call this after `_with_node_maintenance`, which would otherwise add the maintenance steps to these drains too.
    """
    facts, options = basis.planned_facts, basis.options
    order = basis.order(BaseOrder, (hop.from_, hop.to))
    shrinking = shrinking_in_reconfiguration(facts) if hop.is_maintenance else shrinking_in_upgrade(facts, hop.to)
    return with_restart_drains(
        hop, order, basis.pools, options.drained_for_pods, frozenset(shrinking) - order.undrained
    )


def _renewal_hops(basis: Basis, target: Version, renewal: Renewal) -> tuple[Hop, ...]:
    """The hop in which kubeadm regenerates configuration files or certificates, if any need it."""
    if not renewal:
        return ()
    order = basis.order(
        RenewalOrder,
        (target, target),
        renewal=renewal,
        settings=settings_to_keep(basis.facts, add_ons=renewal.add_ons) if renewal.settings else {},
        drains_all=basis.options.maintenance is not None,
    )
    return (Hop(from_=target, to=target, stages=order.renewal_stages(basis.control_planes, basis.pools)),)


def _reviewed_configuration(facts: Facts) -> ReviewedConfiguration:
    """What a reconfiguration rolls out. PreflightError if it could not be read."""
    objects = facts.replaced_objects or ReplacedObjects()
    if objects.kubeadm_config is None or objects.kubelet_config is None:
        raise PreflightError(
            "the ConfigMaps kubeadm-config and kubelet-config could not be read a second time",
            fix="check whether they were just deleted, then plan again",
        )
    return ReviewedConfiguration(kubeadm_config=objects.kubeadm_config, kubelet_config=objects.kubelet_config)


def _with_node_maintenance(basis: Basis, target: Version, hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
    """Add the maintenance steps to these hops. If there are no hops, first make one that drains each node.

    Returns `hops` unchanged if no node needs the maintenance.
    """
    facts, maintenance = basis.facts, basis.options.maintenance
    if not basis.pools and all(needs_nothing(node, facts, basis.options) for node in facts.control_planes):
        return hops
    if not hops:
        order = basis.order(MaintenanceOrder, (target, target))
        hops = (Hop(from_=target, to=target, stages=order.maintenance_stages(basis.control_planes, basis.pools)),)
    if maintenance is None:
        return hops
    members = len(basis.control_planes) if facts.kubeadm_config.etcd == "stacked" else 0
    return tuple(with_maintenance(hops, maintenance, len(facts.linux), members))


def _upgrade_hops(basis: Basis, start: Version, target: Version, managed: ManagedEntries) -> tuple[Hop, ...]:
    """The hops of an upgrade from `start` to `target`. Empty if everything is already at the target."""
    facts, options, check_results = basis.facts, basis.options, basis.check_results
    control_planes, pools = basis.control_planes, basis.pools
    versions = _control_plane_versions(facts)
    if min(versions) == target:
        # only kubelets and kube-proxy are left to upgrade, and they may skip minor versions
        hop_targets: tuple[Version, ...] = (target,) if start < target else ()
    else:
        hop_targets = way_to(target, start, max(versions), options.via)

    if options.two_step:
        require_two_steps(facts, start, hop_targets)
    etcd_tags: Mapping[str, Maybe[str]] = (
        {} if is_waived("etcd-minimum", check_results) else choose_etcd_tags(facts, target)
    )

    def order(before: Version, to: Version) -> Order:
        etcd_tag = etcd_tags.get(to.line.removeprefix("v"))
        return basis.order(
            Order,
            (before, to),
            two_step=options.two_step and to.line != before.line,
            etcd_tag=etcd_tag if to.line != before.line and isinstance(etcd_tag, str) else "",
            settings=settings_to_keep(facts, manifests=kept_manifest_edits(facts, target)),
            replaced_flags=tuple(rule.name for rule in needed_replacements(facts.kubeadm_config, before, to)),
            gates=GivenGates.of(facts),
            control_planes_done=are_upgraded(control_planes, to) and control_planes_are_done(facts, to),
            may_drain=bool(options.drained_for_pods or shrinking_in_upgrade(basis.planned_facts, to)),
        )

    orders = [order(before, to) for before, to in pairwise((start, *hop_targets))]
    return hops_of(orders, control_planes, pools, managed, drains_all=options.maintenance is not None)


def is_reachable(check_results: Sequence[CheckResult]) -> bool:
    """Whether the target is reachable, which it is unless a check in `_TARGET_CHECKS` blocks."""
    return not any(check_result.check in _TARGET_CHECKS for check_result in blockers(check_results))


def minors_to_choose(facts: Facts, target: Version, via: Sequence[Version]) -> tuple[str, ...]:
    """Minors before the target for which a release has to be chosen, lowest first: `("v1.35",)`."""
    versions = _control_plane_versions(facts)
    return (
        () if min(versions) == target else unchosen_minors(target, starting_version(facts, target), max(versions), via)
    )


def starting_version(facts: Facts, target: Version) -> Version:
    """Return the version at which the first hop starts.

    Usually this is the oldest version in kubeadm-config or of an API server, so that an incomplete hop is completed.

    If all of those are at the target, it is the oldest version of the kubelets, the other Kubernetes binaries on nodes,
    and kube-proxy.

    If API servers still emulate the previous minor version, it is a release of that minor version. Unless that hop is
    completed, they would be two minor versions behind the next API servers.
    """
    oldest = min(_control_plane_versions(facts))
    if oldest == target:
        versions = [version for node in facts.linux for version in (node.kubelet, *facts.programs(node))]
        if not isinstance(facts.kube_proxy, Unknown):
            versions.append(facts.kube_proxy)
        return min([oldest, *versions])
    effective = facts.effective_version  # older than `oldest` if an API server emulates the previous minor version
    if effective.line == oldest.line:
        return oldest
    return min(
        (node.kubelet for node in facts.control_planes if node.kubelet.line == effective.line), default=effective
    )


def _control_plane_versions(facts: Facts) -> list[Version]:
    """The version in kubeadm-config, and those of all API servers."""
    apiservers = [component_version(facts, node, "kube-apiserver") for node in facts.control_planes]
    return [facts.kubeadm_config.kubernetes_version, *apiservers]
