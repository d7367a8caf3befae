"""Computes the plan that `plan` or `rollback` would write by default for the cluster that a given plan pins.

A review compares a plan with this default plan. It is built by the same code as any plan, so the comparison covers
every stage, step and field. Only the plan's purpose is read from its steps: the versions, the kind of maintenance, and
how control planes are restarted. Steps that `plan` adds for a particular cluster, such as keep-settings, count as
differences.
"""

import re
from collections.abc import Iterator
from dataclasses import fields, replace
from typing import Any, NamedTuple

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.plan.inventory import are_upgraded
from kubectl_upgrade.planfile.drift.expected import etcd_before_hop
from kubectl_upgrade.planfile.plan import PROBE, Hop, Plan, PoolTargets
from kubectl_upgrade.planner.inventory import ManagedEntries
from kubectl_upgrade.planner.options import LabelPool, Maintenance, Options, PoolLimits, PoolOptions
from kubectl_upgrade.planner.order.base import BaseOrder
from kubectl_upgrade.planner.order.hops import hops_of
from kubectl_upgrade.planner.order.maintenance import MaintenanceOrder, with_maintenance
from kubectl_upgrade.planner.order.renewal import Renewal, RenewalOrder
from kubectl_upgrade.planner.order.upgrade import Order
from kubectl_upgrade.planner.passes.sequence import PassInputs, complete_plan
from kubectl_upgrade.planner.passes.try_pod import tests_control_planes
from kubectl_upgrade.planner.pools.label_pools import WORKERS
from kubectl_upgrade.planner.rollback import RollbackOrder
from kubectl_upgrade.planner.selection.etcd import etcd_tag_between
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.steps.components.control_plane import (
    PrepareControlPlane,
    ReplaceControlPlane,
    ReplaceStaticPods,
    RestoreControlPlane,
)
from kubectl_upgrade.steps.components.emulation import EmulateVersion, UpgradeAddOns
from kubectl_upgrade.steps.components.etcd import AllowEtcdDowngrade
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.maintenance.containerd import FetchContainerd
from kubectl_upgrade.steps.maintenance.operating_system import InstallUpdates
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode
from kubectl_upgrade.steps.software.binaries import PullImages
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.text.formatting import some_of

_DEFAULTS = Options()


class DefaultPlan(NamedTuple):
    """The plan to compare with."""

    plan: Plan
    variants: tuple[str, ...]
    """non-default options that change whole stages; the default plan uses them too, so that other edits stand out"""


def default_plan(plan: Plan) -> DefaultPlan:
    """Plan again from the facts that this plan pins, with default options."""
    if not plan.hops:
        return DefaultPlan(plan, ())
    maintenance = maintenance_in(plan)
    if plan.is_rollback:
        hops = _rollback_hops(plan)
    elif plan.is_maintenance:
        hops = _maintenance_hops(plan, drains_all=maintenance is not None)
    else:
        hops = _upgrade_hops(plan, drains_all=maintenance is not None)
    if maintenance is not None:
        members = len(plan.control_planes) if plan.cluster_configuration.etcd == "stacked" else 0
        hops = tuple(with_maintenance(hops, maintenance, node_count(plan), members))
    # without pools, the workers may also be excluded or be Machines, but then the plan takes no baseline
    only_control_planes = not plan.pools and bool(plan.steps_of(TakePodBaseline))
    inputs = PassInputs(
        nodes=node_count(plan),
        only_control_planes=only_control_planes,
        applications_on_control_planes=tests_control_planes(plan.hops),
        stages_control_planes=bool(plan.steps_of(PrepareControlPlane)),
        downloads=plan.downloads,
    )
    made = complete_plan(replace(plan, availability=PROBE, surge=(), may_lose=(), hops=hops), inputs)
    return DefaultPlan(made, tuple(_variants(plan)))


def _variants(plan: Plan) -> Iterator[str]:
    """Describe the plan's non-default options for `DefaultPlan.variants`."""
    if plan.excluded_workers:
        yield f"workers are excluded: {some_of(plan.excluded_workers)}"
    if plan.undrained:
        yield "kubelets are upgraded under running pods (--no-drain)"
    if plan.downloads:
        yield "packages and images are uploaded from a directory (--downloads-dir)"
    for hop in plan.hops:
        if not _restarts_once(hop) and not leaves_control_planes(plan):
            yield f"{hop.to}: control plane components restart one at a time, separately from their kubelet"
        if hop.steps_of(EmulateVersion):
            yield f"{hop.to}: control planes emulate {hop.from_.line} first (--two-step)"
    if _label_pools(plan):
        counts = (f"{pool.name} {count}" for pool in plan.pools if (count := _canaries(plan, pool.name)))
        if listed := ", ".join(counts):
            yield f"pools start with canary nodes: {listed}"
    elif canaries := _canaries(plan):
        yield f"each pool starts with canary nodes (--canary {canaries})"


def _inputs(plan: Plan, hop: Hop, *, drains_all: bool = False) -> dict[str, Any]:
    """The arguments that every kind of order takes."""
    order = BaseOrder(
        from_=hop.from_,
        to=hop.to,
        stacked_etcd=plan.cluster_configuration.etcd == "stacked",
        members=len(plan.control_planes),
        ignored={},
        max_unavailable=_DEFAULTS.max_unavailable,
        drain_seconds=_DEFAULTS.drain_seconds,
        pool_options=PoolOptions(canary=_canaries(plan)),
        label_pools=_label_pools(plan),
        one_restart=_restarts_once(hop),
        kubelet_via_endpoint=len(plan.control_planes) > 1,
        trial=_DEFAULTS.trial,
        nodes=node_count(plan),
        drains_all=drains_all,
        undrained=plan.undrained,
    )
    return {field.name: getattr(order, field.name) for field in fields(order)}


def _upgrade_hops(plan: Plan, *, drains_all: bool) -> tuple[Hop, ...]:
    def order(hop: Hop) -> Order:
        etcd = [etcd_before_hop(plan, node, hop) for node in plan.control_planes]
        return Order(
            **_inputs(plan, hop),
            two_step=bool(hop.steps_of(EmulateVersion)),
            control_planes_done=leaves_control_planes(plan),
            etcd_tag=etcd_tag_between(etcd, hop.from_, hop.to, single=len(etcd) == 1),
        )

    managed = ManagedEntries(plan.machine_deployments, plan.cluster_topologies)
    return hops_of([order(hop) for hop in plan.hops], plan.control_planes, plan.pools, managed, drains_all=drains_all)


def _rollback_hops(plan: Plan) -> tuple[Hop, ...]:
    hop, names = plan.hops[0], [node.name for node in plan.control_planes]
    # the plan does not pin the etcd version in the backups: assume the one that kubeadm installs
    images = images_with(hop.to)
    etcd_before = images.etcd if images and plan.cluster_configuration.etcd == "stacked" else ""
    for step in hop.steps_of(AllowEtcdDowngrade):
        etcd_before = etcd_before if etcd_before.startswith(f"{step.line}.") else f"{step.line}.0"
    order = RollbackOrder(
        **_inputs(plan, hop),
        etcd_before=etcd_before,
        etcd_between=etcd_tag_between([etcd_version(etcd_before)], hop.to, hop.from_) if len(names) > 1 else "",
        objects_on=names[0],
        may_lose=(),
        last=frozenset(),
    )
    pools = tuple(pool for pool in plan.pools if pool.kubelet > hop.to or pool.kubelet_on_disk or pool.programs)
    return (replace(hop, stages=order.rollback_stages(plan.control_planes, pools)),)


def _maintenance_hops(plan: Plan, *, drains_all: bool) -> tuple[Hop, ...]:
    hop = plan.hops[0]
    order = _inputs(plan, hop, drains_all=drains_all)
    reconfigures = hop.steps_of(ReconfigureNode)
    renewal = Renewal(
        certificates=plan.renews_certificates,
        settings=bool(reconfigures),
        manifests={node.name: node.new_manifests for node in plan.control_planes if node.new_manifests},
        names=reconfigures[0].names if reconfigures else (),
        add_ons=bool(hop.steps_of(UpgradeAddOns)),
        images=bool(hop.steps_of(PullImages)),
    )
    if renewal:
        stages = RenewalOrder(**order, renewal=renewal).renewal_stages(plan.control_planes, plan.pools)
    else:
        stages = MaintenanceOrder(**order).maintenance_stages(plan.control_planes, plan.pools)
    return (replace(hop, stages=stages),)


def maintenance_in(plan: Plan) -> Maintenance | None:
    """What the plan does to the operating system of its nodes; None if it has no update or reboot step."""
    updates, reboots = plan.steps_of(InstallUpdates), plan.steps_of(RebootStep)
    if not updates and not reboots:
        return None
    releases = (ContainerdRelease(step.containerd, step.checksums) for step in plan.steps_of(FetchContainerd))
    return Maintenance(
        updates=updates[0].take if updates else None,
        reboot=reboots[0].when if reboots else "never",
        containerd=next(releases, None),
    )


def leaves_control_planes(plan: Plan) -> bool:
    """Whether this is an upgrade of the remaining workers that does not run kubeadm on the control planes again.

    The steps decide, because a plan does not pin whether kubeadm had finished.
    """
    is_done = plan.purpose == "upgrade" and are_upgraded(plan.control_planes, plan.cluster.to)
    return is_done and bool(plan.hops) and not plan.steps_of(KubeadmUpgrade)


def _restarts_once(hop: Hop) -> bool:
    return hop.is_maintenance or bool(hop.steps_of(ReplaceControlPlane, ReplaceStaticPods, RestoreControlPlane))


def _canaries(plan: Plan, pool: str = "") -> int:
    """The number of canary nodes of this pool. Without a name, the highest number of any pool."""
    chosen = (stage.targets for hop in plan.hops for stage in hop.stages)
    return max(
        (targets.count or 0 for targets in chosen if isinstance(targets, PoolTargets) and pool in {"", targets.pool}),
        default=0,
    )


def _label_pools(plan: Plan) -> tuple[LabelPool, ...]:
    """Reconstruct the user's pools with their numbers of canary nodes. Empty if all pools have default names."""
    if all(re.fullmatch(rf"{WORKERS}(-[0-9]+)?", pool.name) for pool in plan.pools):
        return ()
    return tuple(
        LabelPool(name=pool.name, limits=PoolLimits(pool_options=PoolOptions(canary=_canaries(plan, pool.name))))
        for pool in plan.pools
    )


def node_count(plan: Plan) -> int:
    """All nodes that the plan knows of, including excluded workers and those of MachineDeployments."""
    workers = sum(len(pool.nodes) for pool in plan.pools) + len(plan.excluded_workers)
    return len(plan.control_planes) + workers + sum(entry.replicas for entry in plan.machine_deployments)
