"""Tells the checks what a plan does. No other module builds a CheckContext.

`apply` derives the context from the plan's steps, because a user may have edited them. `plan` derives it from the
options and from the steps of a draft, because the final steps depend on the results of the checks.

For an unedited plan, both contexts must be equal.
tests/engine/test_same_findings.py compares them field by field, so set a new field in `with_steps_of` or in both.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.etcd.stored_data import storage_settings
from kubectl_upgrade.decisions.wait_limit import DRAIN_CAP_SECONDS
from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.kubelet_restarts import drained_within_minor, kubelet_restarts
from kubectl_upgrade.planfile.stages.targets import stage_targets, stages_of, upgraded_undrained
from kubectl_upgrade.planner.default_plan import leaves_control_planes
from kubectl_upgrade.planner.make_plan import starting_version
from kubectl_upgrade.planner.options import Options, drain_cap_seconds
from kubectl_upgrade.planner.pools.label_pools import limits_of, members_of
from kubectl_upgrade.planner.pools.undrained import undrained_nodes
from kubectl_upgrade.planner.pools.workers import left_out_of
from kubectl_upgrade.planner.selection.dropped_gates import missed_gates
from kubectl_upgrade.planner.selection.etcd import choose_etcd_tags
from kubectl_upgrade.planner.selection.finished_control_planes import control_planes_are_done
from kubectl_upgrade.steps.components.control_plane import ReplaceEtcd
from kubectl_upgrade.steps.components.emulation import UpgradeAddOns
from kubectl_upgrade.steps.components.kubeadm import KubeadmApply
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.operating_system import InstallUpdates
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.software.clean_up import CleanUp
from kubectl_upgrade.steps.targets import Managed


def context_of_options(options: Options, facts: Facts, target: Version, *, rollback: bool = False) -> CheckContext:
    """The context while planning. `options.via` must list all intermediate versions."""
    upgrades, maintenance = not rollback and not options.same_version, options.maintenance
    # with a waiver for an old etcd, the plan does not upgrade etcd first
    moves_etcd = upgrades and "etcd-minimum" not in options.waived
    left_out = left_out_of(facts, options.selection, rollback=rollback)
    undrained = undrained_nodes(options, facts)
    caps = {node: cap for node, cap in _caps_of_options(options, facts, left_out).items() if node not in undrained}
    context = CheckContext(
        target,
        intermediate_versions=options.via if upgrades else (),
        drains=maintenance is not None or not options.renews,
        drains_all=maintenance is not None,
        undrained=undrained,
        drain_cap_seconds=min(caps.values(), default=DRAIN_CAP_SECONDS),
        longer_drain_caps=_above_shortest(caps),
        surge=frozenset(options.surged),
        consent=Consent(frozenset(options.may_lose)),
        etcd_tags=choose_etcd_tags(facts, target) if moves_etcd else {},
        storage_settings=storage_settings(facts, target) if upgrades else {},
        uploads=facts.downloads is not None,
        cleans_up=upgrades,
        rollback=rollback,
        same_version=options.same_version,
        updates=(maintenance and maintenance.updates) or "",
        reboots=maintenance is not None and maintenance.reboots,
        containerd=options.containerd.version if options.containerd else "",
        reconfigures=options.reconfigure,
        renews_certificates=options.renew_certificates,
        left_out=left_out,
        one_restart=upgrades and options.one_restart,
        control_planes_done=upgrades and maintenance is None and _has_only_workers_left(facts, target, left_out),
    )
    return _with_rollouts(context, facts, frozenset())


def context_of_plan(plan: Plan, facts: Facts, run: str = "") -> CheckContext:
    """The context while applying. `run` is the ID of the run that is being resumed."""
    drains = plan.steps_of(DrainNode)
    planned = {worker.name for pool in plan.pools for worker in pool.nodes}
    # a plan has no hops if a check blocks it, or if it has nothing to do
    is_empty = not plan.hops and all(entry.result != "blocker" for entry in plan.preflight)
    context = CheckContext(
        plan.cluster.to,
        run[:8],
        planning=False,
        intermediate_versions=tuple(hop.to for hop in plan.hops[:-1]),
        drains=bool(drains),
        drains_all=plan.drains_all,
        undrained=frozenset(upgraded_undrained(plan)) if plan.hops else plan.undrained,
        keeps_unmanaged=any(drain.unmanaged_pods != "delete" for drain in drains),
        waits_for_work=all(drain.unfinished_work != "evict" for drain in drains),
        keeps_majority=all(drain.keep_majority for drain in drains),
        drain_cap_seconds=min((drain.cap_seconds for drain in drains), default=DRAIN_CAP_SECONDS),
        longer_drain_caps=_above_shortest(_caps_of_plan(plan)),
        recovery_cap_seconds=plan.recovery_limit_seconds,
        surge=frozenset(plan.surge),
        consent=Consent(frozenset(plan.may_lose)),
        etcd_tags=dict(_etcd_tags(plan)),
        storage_settings={node.name: node.storage_settings for node in plan.control_planes if node.storage_settings},
        cleans_up=not (plan.is_rollback or plan.is_maintenance or is_empty) and _cleans_up(plan),
        uploads=bool(plan.downloads),
        missed_gates=missed_gates(plan, facts),
        control_planes_done=leaves_control_planes(plan),
        rollback=plan.is_rollback,
        same_version=plan.is_maintenance or is_empty,
        updates=next((step.take for step in plan.steps_of(InstallUpdates)), ""),
        reboots=bool(plan.steps_of(RebootStep)),
        containerd=plan.containerd,
        reconfigures=plan.reviewed_configuration is not None,
        renews_certificates=plan.renews_certificates,
        left_out=frozenset(node.name for node in facts.workers) - planned - set(facts.machines.owners),
    )
    return _with_rollouts(with_steps_of(plan, context, facts), facts, _skipped_rollouts(plan, facts))


def with_steps_of(plan: Plan, context: CheckContext, facts: Facts) -> CheckContext:
    """Add what the plan's steps do to each node. Restarts of a kubelet that has been replaced since are left out."""
    if not plan.hops:
        return context
    running = {node.name: node.kubelet for node in facts.nodes}

    def is_pending(name: str, before: Version) -> bool:
        return name in running and (running[name] >= before if plan.is_rollback else running[name] <= before)

    restarts = {
        name: pending
        for name, of_node in kubelet_restarts(plan).items()
        if (pending := tuple(restart for restart in of_node if is_pending(name, restart.before)))
    }
    return replace(
        context,
        kubelet_restarts=restarts,
        also_drained=drained_within_minor(plan),
        writes_add_ons=bool(plan.steps_of(KubeadmApply, UpgradeAddOns)),
    )


def _has_only_workers_left(facts: Facts, target: Version, left_out: frozenset[str]) -> bool:
    return control_planes_are_done(facts, target) and starting_version(facts.without(left_out), target) < target


def _cleans_up(plan: Plan) -> bool:
    """Whether every hop has a clean-up step on every control plane."""
    cleaned = {
        (hop.to, target.name)
        for hop, stage, targets in stages_of(plan)
        if stage.steps_of(CleanUp)
        for target in targets
    }
    return all((hop.to, node.name) in cleaned for hop in plan.hops for node in plan.control_planes)


def _caps_of_options(options: Options, facts: Facts, left_out: frozenset[str]) -> dict[str, int]:
    """Node → the longest that its drain may wait, in seconds, according to the options."""
    window = options.pool_options.window
    caps = {node.name: drain_cap_seconds(options.drain_seconds, window) for node in facts.control_planes}
    for pool, nodes in members_of(facts, options.label_pools, left_out).items():
        limits = limits_of(options.label_pools, pool) or options
        caps |= {node.name: drain_cap_seconds(limits.drain_seconds, window) for node in nodes}
    return caps


def _caps_of_plan(plan: Plan) -> dict[str, int]:
    """Node → the longest that its drain may wait, in seconds. Of several drains, the shortest limit counts."""
    caps: dict[str, int] = {}
    for _, stage, targets in stages_of(plan):
        for drain in stage.steps_of(DrainNode):
            caps |= {
                target.name: min(drain.cap_seconds, caps.get(target.name, drain.cap_seconds)) for target in targets
            }
    return caps


def _above_shortest(caps: Mapping[str, int]) -> dict[str, int]:
    """The nodes whose drains may wait longer than the shortest limit, with their own limits."""
    shortest = min(caps.values(), default=0)
    return {node: cap for node, cap in caps.items() if cap > shortest}


def _with_rollouts(context: CheckContext, facts: Facts, skipped: frozenset[str]) -> CheckContext:
    """Add the workers that belong to Machines and, in an upgrade, those that the plan replaces.

    `skipped`: the result of `_skipped_rollouts`.
    """
    owned = frozenset(node.name for node in facts.workers if node.name in facts.machines.owners)
    if context.rollback or context.same_version:
        return replace(context, machine_nodes=owned)
    replaced = facts.machines.replaced(context.target, skipped)
    return replace(context, machine_nodes=owned, replaced=replaced, skipped_rollouts=skipped)


def _skipped_rollouts(plan: Plan, facts: Facts) -> frozenset[str]:
    """The uids of the objects that manage Machines and could be upgraded, but that no stage of the plan upgrades."""
    machines, to = facts.machines, plan.cluster.to
    behind = {group.uid for group in machines.groups if not group.paused and group.is_behind(to)}
    behind |= {
        cluster.uid
        for cluster in machines.topologies
        if not cluster.paused and cluster.topology and cluster.topology < to
    }
    if not behind:
        return frozenset()
    planned = {visit.target.uid for visit in stage_targets(plan) if isinstance(visit.target, Managed)}
    planned |= {
        member.uid for cluster in machines.topologies if cluster.uid in planned for member in machines.members(cluster)
    }
    return frozenset(behind - planned)


def _etcd_tags(plan: Plan) -> Iterator[tuple[str, str]]:
    """For each minor, the etcd tag that the plan installs before that hop.

    Validation ensures that every older member is upgraded to it.
    """
    for hop in plan.hops:
        for step in hop.steps_of(ReplaceEtcd):
            yield hop.to.line.removeprefix("v"), step.tag
