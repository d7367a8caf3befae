"""Assembles the parts that upgrade and rollback plans share.

`Basis.order` creates an *order*, the object that builds the stages of one hop (order/base.py). `assemble_plan` builds
the rest of the plan around the finished hops.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.checks import CHECKS, CheckResult
from kubectl_upgrade.decisions.kubelet_endpoint import may_use_endpoint, one_restart_obstacle
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane, Pool
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.findings import equal_ones_together
from kubectl_upgrade.planfile.plan import PROBE, Hop, Plan, PlanCluster, PoolSelector, PreflightEntry
from kubectl_upgrade.planfile.read import MADE_BY
from kubectl_upgrade.planner.applications import outages_of, with_applications
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.base import BaseOrder
from kubectl_upgrade.planner.passes.repository_key import line_of_refreshed_key
from kubectl_upgrade.planner.passes.sequence import PassInputs, complete_plan
from kubectl_upgrade.planner.pools.label_pools import label_pool_of
from kubectl_upgrade.planner.pools.undrained import scoped_waivers, undrained_nodes
from kubectl_upgrade.planner.pools.workers import left_out_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import natural_sort_key, visible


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

    def order[Kind: BaseOrder](
        self, kind: Callable[..., Kind], way: tuple[Version, Version], **further: object
    ) -> Kind:
        """Build the order of one hop. `way`: the versions at its start and its end. `further`: the fields that are
        specific to `kind`.
        """
        facts, options = self.facts, self.options
        return kind(
            from_=way[0],
            to=way[1],
            stacked_etcd=facts.kubeadm_config.etcd == "stacked",
            members=len(facts.control_planes),
            ignored=_ignored_errors(facts, self.check_results),
            max_unavailable=options.max_unavailable,
            drain_seconds=options.drain_seconds,
            pool_options=options.pool_options,
            label_pools=options.label_pools,
            surge=bool(options.surged),
            undrained=undrained_nodes(options, facts),
            one_restart=options.one_restart and not one_restart_obstacle(facts, max(way)),
            kubelet_via_endpoint=options.kubelet_via_endpoint and may_use_endpoint(facts),
            trial=options.trial,
            nodes=len(facts.linux),
            **further,
        )


def assemble_plan(basis: Basis, way: tuple[Version, Version], hops: tuple[Hop, ...]) -> Plan:
    """Put a plan together from its parts. `way`: the versions at its start and its end."""
    facts, options, config = basis.facts, basis.options, basis.facts.kubeadm_config
    waivers = scoped_waivers(options, basis.control_planes, basis.pools, way[1])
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
        architectures=tuple(sorted({node.architecture for node in facts.linux if node.architecture.isalnum()})),
        control_planes=basis.control_planes,
        pools=basis.pools,
        excluded_workers=_excluded_workers(basis, rollback=way[1] < way[0]),
        pool_selectors=tuple(_pool_selectors(basis)),
        preflight=equal_ones_together(_preflight(basis.check_results)),
        waivers=tuple(
            replace(
                waiver,
                kubeadm_errors=errors_of(waiver.check, basis.check_results),
                covers=_losses_of(waiver.check, basis.check_results),
            )
            for waiver in sorted(waivers, key=lambda waiver: waiver.check)
        ),
        availability=PROBE if options.availability_probe and hops else None,
        surge=options.surged if any(hop.steps_of(DrainNode) for hop in hops) else (),
        may_lose=options.may_lose,
        hops=hops,
    )
    outages = outages_of(plan, facts)
    inputs = PassInputs(
        nodes=len(facts.linux),
        only_control_planes=len(facts.linux) == len(basis.control_planes),
        applications_on_control_planes=facts.applications_on_control_planes,
        stages_control_planes=any(node.name in outages.down.values() for node in plan.control_planes),
        key_line=line_of_refreshed_key(facts),
        downloads=facts.downloads.digest if facts.downloads else "",
        hooks=options.hooks or {},
        window=options.pool_options.window,
    )
    return with_applications(complete_plan(plan, inputs), facts, outages)


def _excluded_workers(basis: Basis, *, rollback: bool) -> tuple[str, ...]:
    """The names of the workers that the plan leaves out, except those that belong to a Machine."""
    left_out = left_out_of(basis.facts, basis.options.selection, rollback=rollback)
    return tuple(sorted(map(visible, left_out - basis.facts.machines.owners.keys()), key=natural_sort_key))


def _pool_selectors(basis: Basis) -> Iterator[PoolSelector]:
    for pool in basis.pools:
        defined = label_pool_of(basis.options.label_pools, pool.name)
        if defined and defined.selector:
            yield PoolSelector(pool=pool.name, selector=visible(defined.selector))


def is_waived(name: str, check_results: Sequence[CheckResult]) -> bool:
    """Whether this check has a finding that the user waived. A waiver without a finding has no effect."""
    return any(check_result.check == name and check_result.result == "waived" for check_result in check_results)


def errors_of(name: str, check_results: Sequence[CheckResult]) -> tuple[str, ...]:
    """Errors of kubeadm that steps may ignore because this check is waived."""
    return CHECKS[name].kubeadm_errors if is_waived(name, check_results) else ()


def _losses_of(name: str, check_results: Sequence[CheckResult]) -> tuple[str, ...]:
    """What a waiver of this check lets the run destroy."""
    waived = (outcome.finding for outcome in check_results if (outcome.check, outcome.result) == (name, "waived"))
    return tuple(sorted({loss for finding in waived if finding for loss in finding.losses}))


def _ignored_errors(facts: Facts, check_results: Sequence[CheckResult]) -> Mapping[str, tuple[str, ...]]:
    """Node → the kubeadm errors that steps may ignore there, because a finding for that node or for the whole cluster
    is waived. A worker that was not probed is assumed to have the findings of the others.
    """
    waived = [
        (outcome.check, outcome.finding.node)
        for outcome in check_results
        if outcome.finding and outcome.result == "waived"
    ]
    ignored = {}
    for node in facts.linux:
        seen = isinstance(facts.hosts.get(node.name), HostFacts)
        checks = [check for check, where in waived if not seen or where in {None, node.name}]
        ignored[node.name] = tuple(sorted({error for check in checks for error in CHECKS[check].kubeadm_errors}))
    return ignored


def _preflight(check_results: Sequence[CheckResult]) -> Iterator[PreflightEntry]:
    """The findings of the checks. Checks that passed are omitted, so that a reviewer reads only what matters."""
    for outcome in check_results:
        if outcome.finding is not None:
            yield PreflightEntry(
                check=outcome.check,
                result=outcome.result,
                node=outcome.finding.node,
                message=visible(outcome.finding.message),
                fix=visible(outcome.finding.fix),
                diff=tuple(map(visible, outcome.finding.diff)),
            )
