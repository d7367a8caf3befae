"""Makes the plan of an upgrade."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar

from kubectl_upgrade.checks import CHECKS, CheckResult, blockers
from kubectl_upgrade.checks.manifest_edits import kept_manifest_edits
from kubectl_upgrade.checks.stored_data import storage_settings
from kubectl_upgrade.model.capacity_drains import shrinking_in_reconfiguration, shrinking_in_upgrade
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.inventory import (
    ClusterConfiguration,
    ControlPlane,
    Pool,
    ReplacedObjects,
    ReviewedConfiguration,
)
from kubectl_upgrade.model.kept_settings import settings_to_keep
from kubectl_upgrade.model.kubelet_endpoint import may_use_endpoint, one_restart_obstacle
from kubectl_upgrade.model.text import visible
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.findings import equal_ones_together
from kubectl_upgrade.planfile.plan import PROBE, Hop, Plan, PlanCluster, PreflightEntry
from kubectl_upgrade.planfile.read import MADE_BY
from kubectl_upgrade.planner.base_order import BaseOrder
from kubectl_upgrade.planner.choose_etcd import choose_etcd_tags
from kubectl_upgrade.planner.clean_up import with_clean_up
from kubectl_upgrade.planner.connection_hold import with_connection_hold
from kubectl_upgrade.planner.containerd import needs_nothing
from kubectl_upgrade.planner.dropped_gates import GivenGates
from kubectl_upgrade.planner.hooks import with_hooks
from kubectl_upgrade.planner.hops import hops_of, require_two_steps, unchosen_minors, way_to
from kubectl_upgrade.planner.inventory import (
    ManagedEntries,
    component_version,
    control_plane_entry,
    leader_first,
    managed_of,
    pools_of,
)
from kubectl_upgrade.planner.maintenance import MaintenanceOrder, drains_every_node, with_maintenance, workers_with_etcd
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order import Order
from kubectl_upgrade.planner.pod_test import with_pod_test
from kubectl_upgrade.planner.renewal import Renewal, RenewalOrder, renewal_of
from kubectl_upgrade.planner.repository_key import with_key_refresh
from kubectl_upgrade.planner.windows import with_window
from kubectl_upgrade.planner.workers import left_out_of
from kubectl_upgrade.rules.replacements import needed_replacements
from kubectl_upgrade.steps.draining.drain import DrainNode

# If one of these checks blocks, the target is unreachable and the plan has no hops.
_TARGET_CHECKS = frozenset({"known-minor", "upgrade-path", "versions-at-most-target", "containerd-offered"})

OrderKind = TypeVar("OrderKind", bound=BaseOrder)


@dataclass(frozen=True, slots=True, kw_only=True)
class Basis:
    """What every hop of a plan depends on."""

    facts: Facts
    check_results: Sequence[CheckResult]
    options: Options
    control_planes: tuple[ControlPlane, ...]
    pools: tuple[Pool, ...]

    @property
    def planned_facts(self) -> Facts:
        """The facts without the workers that the plan excludes, which is how checks see them."""
        return self.facts.without(left_out_of(self.facts, self.options.selection))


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
    pools = pools_of(facts, (start, target), left_out, etcd_members, options.label_pools)
    managed = managed_of(facts)
    renewal = renewal_of(facts, reconfigure=options.reconfigure, certificates=options.renew_certificates)
    basis = Basis(
        facts=facts,
        check_results=check_results,
        options=options,
        control_planes=renewal.entered(control_planes),
        pools=pools,
    )
    hops = _renewal_hops(basis, target, renewal)
    if is_reachable(check_results):
        if not options.same_version:
            hops = _hops(basis, start, target, managed)
        if options.maintenance or (options.same_version and not options.renews):
            hops = _maintained(basis, target, hops)
    plan = assembled(basis, (start, target), hops)
    if plan.is_maintenance:
        managed = ManagedEntries()  # their nodes are only replaced when the version changes
    return replace(
        plan,
        machine_deployments=managed.deployments,
        cluster_topologies=managed.topologies,
        reviewed_configuration=_reviewed_configuration(facts) if options.reconfigure and hops else None,
    )


def _renewal_hops(basis: Basis, target: Version, renewal: Renewal) -> tuple[Hop, ...]:
    """The hop in which kubeadm regenerates configuration files or certificates, if any need it."""
    if not renewal:
        return ()
    order = order_of(
        RenewalOrder,
        (target, target),
        basis.facts,
        basis.check_results,
        basis.options,
        renewal=renewal,
        settings=settings_to_keep(basis.facts, add_ons=renewal.add_ons) if renewal.settings else {},
        drains_all=basis.options.maintenance is not None,
        shrinking=frozenset(shrinking_in_reconfiguration(basis.planned_facts) if renewal.settings else ()),
    )
    return (Hop(from_=target, to=target, stages=order.renewal_stages(basis.control_planes, basis.pools)),)


def _reviewed_configuration(facts: Facts) -> ReviewedConfiguration:
    """What a reconfiguration rolls out. PreflightError if it could not be read."""
    found = facts.replaced_objects or ReplacedObjects()
    if found.kubeadm_config is None or found.kubelet_config is None:
        raise PreflightError(
            "the ConfigMaps kubeadm-config and kubelet-config could not be read a second time",
            fix="check whether they were just deleted, then plan again",
        )
    return ReviewedConfiguration(kubeadm_config=found.kubeadm_config, kubelet_config=found.kubelet_config)


def _maintained(basis: Basis, target: Version, hops: tuple[Hop, ...]) -> tuple[Hop, ...]:
    """Add the maintenance to the upgrade's hops. If there are none, add a hop for it."""
    facts, maintenance = basis.facts, basis.options.maintenance
    if not basis.pools and all(needs_nothing(node, facts, basis.options) for node in facts.control_planes):
        return hops
    if not hops:
        order = order_of(MaintenanceOrder, (target, target), facts, basis.check_results, basis.options)
        hops = (Hop(from_=target, to=target, stages=order.maintenance_stages(basis.control_planes, basis.pools)),)
    if maintenance is None:
        return hops
    members = len(basis.control_planes) if facts.kubeadm_config.etcd == "stacked" else 0
    return tuple(with_maintenance(hops, maintenance, len(facts.linux), members))


def assembled(basis: Basis, way: tuple[Version, Version], hops: tuple[Hop, ...]) -> Plan:
    """Put a plan together from its parts. `way`: the versions at its start and its end."""
    facts, options, config = basis.facts, basis.options, basis.facts.kubeadm_config
    tested = with_pod_test(hops, len(facts.linux), only_control_planes=len(facts.linux) == len(basis.control_planes))
    plan = Plan(
        made_by=MADE_BY,
        cluster=PlanCluster(
            name=visible(config.cluster_name), uid=facts.uid, ca_hash=facts.ca_hash, from_=way[0], to=way[1]
        ),
        cluster_configuration=ClusterConfiguration(
            control_plane_endpoint=config.control_plane_endpoint,
            image_repository=config.image_repository,
            etcd=config.etcd,
            etcd_image_tag=config.etcd_image_tag,
            etcd_image_repository=config.etcd_image_repository,
            dns_image_repository=config.dns_image_repository,
            dns_image_tag=config.dns_image_tag,
            dns_disabled=config.dns_disabled,
            proxy_disabled=config.proxy_disabled,
        ),
        control_planes=basis.control_planes,
        pools=basis.pools,
        preflight=equal_ones_together(_preflight(basis.check_results)),
        waivers=tuple(
            replace(waiver, kubeadm_errors=errors_of(waiver.check, basis.check_results))
            for waiver in sorted(options.waivers, key=lambda waiver: waiver.check)
        ),
        availability=PROBE if options.availability_probe and hops else None,
        surge=options.surged if any(hop.steps_of(DrainNode) for hop in hops) else (),
        hops=with_window(
            with_clean_up(with_hooks(with_key_refresh(tested, facts), options.hooks or {})),
            options.pool_options.window,
            basis.control_planes,
        ),
    )
    return with_connection_hold(plan)


def _hops(basis: Basis, start: Version, target: Version, managed: ManagedEntries) -> tuple[Hop, ...]:
    facts, options, check_results = basis.facts, basis.options, basis.check_results
    control_planes, pools = basis.control_planes, basis.pools
    found = _on_control_planes(facts)
    if min(found) == target:
        # only kubelets and kube-proxy are left to upgrade, and they may skip minor versions
        way: tuple[Version, ...] = (target,) if start < target else ()
    else:
        way = way_to(target, start, max(found), options.via)

    if options.two_step:
        require_two_steps(facts, start, way)
    etcd_tags: Mapping[str, Maybe[str]] = (
        {} if waived("etcd-minimum", check_results) else choose_etcd_tags(facts, target)
    )

    def order(before: Version, to: Version, *, drains_all: bool = False) -> Order:
        etcd_tag = etcd_tags.get(to.line.removeprefix("v"))
        return order_of(
            Order,
            (before, to),
            facts,
            check_results,
            options,
            two_step=options.two_step and to.line != before.line,
            etcd_tag=etcd_tag if to.line != before.line and isinstance(etcd_tag, str) else "",
            settings=settings_to_keep(facts, manifests=kept_manifest_edits(facts, target)),
            replaced_flags=tuple(rule.name for rule in needed_replacements(facts.kubeadm_config, before, to)),
            gates=GivenGates.of(facts),
            drains_all=drains_all,
            shrinking=frozenset(shrinking_in_upgrade(basis.planned_facts, to)),
        )

    hops = hops_of(way, start, control_planes, pools, order, managed)
    if options.maintenance is None or not hops or drains_every_node(hops, control_planes, pools):
        return hops

    def last_drains_all(before: Version, to: Version) -> Order:
        return order(before, to, drains_all=to == way[-1])

    return hops_of(way, start, control_planes, pools, last_drains_all, managed)


def order_of(
    kind: Callable[..., OrderKind],
    way: tuple[Version, Version],
    facts: Facts,
    check_results: Sequence[CheckResult],
    options: Options,
    **further: object,
) -> OrderKind:
    """Build a hop's order from the facts and options that upgrades and rollbacks share. `way`: the versions at its
    start and its end. `further`: the fields that are specific to `kind`.
    """
    return kind(
        from_=way[0],
        to=way[1],
        stacked_etcd=facts.kubeadm_config.etcd == "stacked",
        members=len(facts.control_planes),
        ignored=_ignored_errors(facts, check_results),
        max_unavailable=options.max_unavailable,
        drain_seconds=options.drain_seconds,
        pool_options=options.pool_options,
        label_pools=options.label_pools,
        unmanaged_pods="delete" if "unmanaged-pods" in options.waived else "stop",
        surge=bool(options.surged),
        one_restart=options.one_restart and not one_restart_obstacle(facts, max(way)),
        kubelet_via_endpoint=options.kubelet_via_endpoint and may_use_endpoint(facts),
        trial=options.trial,
        nodes=len(facts.linux),
        **further,
    )


def waived(name: str, check_results: Sequence[CheckResult]) -> bool:
    """Whether this check has a finding that the user waived. A waiver without a finding has no effect."""
    return any(check_result.check == name and check_result.result == "waived" for check_result in check_results)


def errors_of(name: str, check_results: Sequence[CheckResult]) -> tuple[str, ...]:
    """Errors of kubeadm that steps may ignore because this check is waived."""
    return CHECKS[name].kubeadm_errors if waived(name, check_results) else ()


def _ignored_errors(facts: Facts, check_results: Sequence[CheckResult]) -> Mapping[str, tuple[str, ...]]:
    """Node → the kubeadm errors that steps may ignore there, because a finding for that node or for the whole cluster
    is waived. A worker that was not probed is assumed to have the findings of the others.
    """
    found = [(one.check, one.finding.node) for one in check_results if one.finding and one.result == "waived"]
    ignored = {}
    for node in facts.linux:
        seen = isinstance(facts.hosts.get(node.name), HostFacts)
        checks = [check for check, where in found if not seen or where in {None, node.name}]
        ignored[node.name] = tuple(sorted({error for check in checks for error in CHECKS[check].kubeadm_errors}))
    return ignored


def is_reachable(check_results: Sequence[CheckResult]) -> bool:
    """Whether the target is reachable, which it is unless a check in `_TARGET_CHECKS` blocks."""
    return not any(check_result.check in _TARGET_CHECKS for check_result in blockers(check_results))


def minors_to_choose(facts: Facts, target: Version, via: Sequence[Version]) -> tuple[str, ...]:
    """Minors before the target for which a release has to be chosen, lowest first: `("v1.35",)`."""
    found = _on_control_planes(facts)
    return () if min(found) == target else unchosen_minors(target, starting_version(facts, target), max(found), via)


def starting_version(facts: Facts, target: Version) -> Version:
    """The version at which the first hop starts: the oldest version in kubeadm-config or of an API server, so that an
    incomplete hop is completed. If all of those are at the target, it is the oldest version of the kubelets, the other
    Kubernetes binaries on nodes, and kube-proxy. API servers that emulate the previous minor version are also in an
    incomplete hop: unless it is completed, they would be two minor versions behind the next API servers.
    """
    oldest = min(_on_control_planes(facts))
    if oldest == target:
        on_nodes = (version for node in facts.linux for version in (node.kubelet, *facts.programs(node)))
        return min(oldest, *on_nodes, *(() if isinstance(facts.kube_proxy, Unknown) else (facts.kube_proxy,)))
    before = facts.goes_on_from
    if before.line == oldest.line:
        return oldest
    return min((node.kubelet for node in facts.control_planes if node.kubelet.line == before.line), default=before)


def _on_control_planes(facts: Facts) -> list[Version]:
    apiservers = [component_version(facts, node, "kube-apiserver") for node in facts.control_planes]
    return [facts.kubeadm_config.kubernetes_version, *apiservers]


def _preflight(check_results: Sequence[CheckResult]) -> Iterator[PreflightEntry]:
    """The findings of the checks. Checks that passed are omitted, so that a reviewer reads only what matters."""
    for one in check_results:
        if one.finding is not None:
            yield PreflightEntry(
                check=one.check,
                result=one.result,
                node=one.finding.node,
                message=visible(one.finding.message),
                fix=visible(one.finding.fix),
                diff=tuple(map(visible, one.finding.diff)),
            )
