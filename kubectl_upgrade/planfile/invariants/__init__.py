"""Rules that make a plan safe. Every plan is checked against them before a node is touched, whoever wrote it."""

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants import (
    connection_hold,
    containerd,
    endpoint,
    etcd,
    feature_gates,
    hooks,
    identity,
    maintenance,
    order,
    pairs,
    rollback,
    stages,
    stored_data,
    try_pod,
    two_steps,
    versions,
    waivers,
)
from kubectl_upgrade.planfile.invariants.resolved_plan import resolve_plan
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.retired import retired_steps

# what a plan needs in order to be shown
_STRUCTURE = (
    identity.names_are_unique,
    identity.managed_names_are_unique,
    identity.addresses_are_real,
    etcd.etcd_is_of_one_kind,
    versions.hops_lead_to_the_target,
    versions.steps_reach_the_target,
    stages.names_are_unique_in_stages,
    stages.targets_exist,
    stages.steps_stand_where_they_belong,
)
_ALWAYS = (
    *_STRUCTURE,
    stages.no_step_is_retired,
    etcd.backups_are_of_control_planes,
    etcd.etcd_services_stop_one_at_a_time,
    stages.many_at_once_is_safe,
    stages.only_waiting_nodes_prepare_ahead,
    stages.windows_open,
    stages.drain_limits_have_drains,
    stages.skipped_nodes_are_workers,
    order.nodes_are_upgraded_once,
    order.what_runs_is_installed_first,
    order.worker_kubelets_follow_kubeadm,
    order.workers_have_their_own_steps,
    order.replaced_kubelets_are_installed,
    pairs.steps_have_their_waits,
    etcd.wait_etcd_counts_all,
    pairs.pairs_are_closed,
    pairs.nodes_are_marked,
    pairs.kubelets_change_on_drained_nodes,
    try_pod.nothing_changes_after_the_test_pod,
    try_pod.tested_control_planes_have_a_baseline,
    hooks.hooks_run_at_their_moment,
    hooks.hooks_have_one_file,
    maintenance.nodes_are_maintained_while_drained,
    maintenance.updates_are_fetched_first,
    containerd.containerd_has_one_version,
    containerd.containerd_steps_are_in_order,
    endpoint.kubelets_return_from_the_endpoint,
    endpoint.the_endpoint_serves_kubelets,
    connection_hold.only_a_single_apiserver_holds_connections,
    waivers.waivers_are_allowed,
    waivers.ignored_errors_are_waived,
    two_steps.emulation_begins_and_ends,
    two_steps.emulated_minors_are_the_hops,
    two_steps.nothing_is_newer_than_what_is_emulated,
    feature_gates.only_permanent_gates_are_dropped,
)
_OF_UPGRADES = (
    versions.hops_are_single_minors,
    versions.control_planes_are_in_reach,
    versions.steps_name_the_hop,
    versions.kubelets_keep_up,
    order.kubeadm_apply_leads,
    order.control_planes_all_get_kubeadm,
    order.kubelets_follow_control_planes,
    order.rollouts_follow_control_planes,
    order.skipped_clean_ups_are_made_up,
    etcd.etcd_is_patched_first,
    etcd.etcd_moves_a_little,
    stored_data.storage_settings_are_kept,
    rollback.upgrades_roll_nothing_back,
    maintenance.maintenance_installs_no_kubernetes,
    maintenance.renewals_stand_alone,
)
_OF_ROLLBACKS = (
    rollback.etcd_is_told_before_it_goes_back,
    rollback.rollbacks_have_one_hop,
    versions.rollback_steps_name_the_target,
    rollback.every_control_plane_is_restored,
    rollback.kubelets_are_rolled_back_first,
    rollback.objects_are_restored_before_their_readers,
)
INVARIANTS = (*_ALWAYS, *_OF_UPGRADES, *_OF_ROLLBACKS)

# limit for steps times targets over all hops; a plan for 10,000 nodes and five hops needs half of this
MAX_WORK = 1_000_000


def check(plan: Plan) -> list[Problem]:
    """List every violation with its location in the plan. The list is empty if the plan is safe to apply.

    A converted plan with retired steps is never applied, so only its structure is checked.
    """
    resolved = resolve_plan(plan)
    if sum(len(stage.targets) * len(stage.stage.steps) for stage in resolved.stages) > MAX_WORK:
        return [Problem(("hops",), f"the plan has more than {MAX_WORK} steps in total", "split the plan")]
    further = _OF_ROLLBACKS if plan.is_rollback else _OF_UPGRADES
    invariants = _STRUCTURE if plan.converted_from and retired_steps(plan) else (*_ALWAYS, *further)
    return list(dict.fromkeys(problem for invariant in invariants for problem in invariant(resolved)))
