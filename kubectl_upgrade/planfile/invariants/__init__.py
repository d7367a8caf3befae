"""Rules that make a plan safe. Every plan is checked against them before a node is touched, whoever wrote it."""

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.connection_hold import only_a_single_apiserver_holds_connections
from kubectl_upgrade.planfile.invariants.containerd import containerd_has_one_version, containerd_steps_are_in_order
from kubectl_upgrade.planfile.invariants.endpoint import kubelets_return_from_the_endpoint, the_endpoint_serves_kubelets
from kubectl_upgrade.planfile.invariants.etcd import (
    backups_are_of_control_planes,
    etcd_is_of_one_kind,
    etcd_is_patched_first,
    etcd_moves_a_little,
    etcd_services_stop_one_at_a_time,
    wait_etcd_counts_all,
)
from kubectl_upgrade.planfile.invariants.feature_gates import only_permanent_gates_are_dropped
from kubectl_upgrade.planfile.invariants.hooks import hooks_have_one_file, hooks_run_at_their_moment
from kubectl_upgrade.planfile.invariants.identity import addresses_are_real, managed_names_are_unique, names_are_unique
from kubectl_upgrade.planfile.invariants.maintenance import (
    maintenance_installs_no_kubernetes,
    nodes_are_maintained_while_drained,
    renewals_stand_alone,
    updates_are_fetched_first,
)
from kubectl_upgrade.planfile.invariants.order import (
    control_planes_all_get_kubeadm,
    kubeadm_apply_leads,
    kubelets_follow_control_planes,
    nodes_are_upgraded_once,
    replaced_kubelets_are_installed,
    rollouts_follow_control_planes,
    skipped_clean_ups_are_made_up,
    what_runs_is_installed_first,
    worker_kubelets_follow_kubeadm,
    workers_have_their_own_steps,
)
from kubectl_upgrade.planfile.invariants.pairs import (
    kubelets_change_on_drained_nodes,
    nodes_are_marked,
    pairs_are_closed,
    steps_have_their_waits,
)
from kubectl_upgrade.planfile.invariants.resolved_plan import resolve_plan
from kubectl_upgrade.planfile.invariants.rollback import (
    etcd_is_told_before_it_goes_back,
    every_control_plane_is_restored,
    kubelets_are_rolled_back_first,
    objects_are_restored_before_their_readers,
    rollbacks_have_one_hop,
    upgrades_roll_nothing_back,
)
from kubectl_upgrade.planfile.invariants.stages import (
    drain_limits_have_drains,
    many_at_once_is_safe,
    names_are_unique_in_stages,
    only_waiting_nodes_prepare_ahead,
    skipped_nodes_are_workers,
    steps_stand_where_they_belong,
    targets_exist,
    windows_open,
)
from kubectl_upgrade.planfile.invariants.stored_data import storage_settings_are_kept
from kubectl_upgrade.planfile.invariants.try_pod import (
    nothing_changes_after_the_test_pod,
    tested_control_planes_have_a_baseline,
)
from kubectl_upgrade.planfile.invariants.two_steps import (
    emulated_minors_are_the_hops,
    emulation_begins_and_ends,
    nothing_is_newer_than_what_is_emulated,
)
from kubectl_upgrade.planfile.invariants.versions import (
    control_planes_are_in_reach,
    hops_are_single_minors,
    hops_lead_to_the_target,
    kubelets_keep_up,
    rollback_steps_name_the_target,
    steps_name_the_hop,
    steps_reach_the_target,
)
from kubectl_upgrade.planfile.invariants.waivers import ignored_errors_are_waived, waivers_are_allowed
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.retired import retired_steps

# what a plan needs in order to be shown
_STRUCTURE = (
    names_are_unique,
    managed_names_are_unique,
    addresses_are_real,
    etcd_is_of_one_kind,
    hops_lead_to_the_target,
    steps_reach_the_target,
    names_are_unique_in_stages,
    targets_exist,
    steps_stand_where_they_belong,
)
_ALWAYS = (
    *_STRUCTURE,
    backups_are_of_control_planes,
    etcd_services_stop_one_at_a_time,
    many_at_once_is_safe,
    only_waiting_nodes_prepare_ahead,
    windows_open,
    drain_limits_have_drains,
    skipped_nodes_are_workers,
    nodes_are_upgraded_once,
    what_runs_is_installed_first,
    worker_kubelets_follow_kubeadm,
    workers_have_their_own_steps,
    replaced_kubelets_are_installed,
    steps_have_their_waits,
    wait_etcd_counts_all,
    pairs_are_closed,
    nodes_are_marked,
    kubelets_change_on_drained_nodes,
    nothing_changes_after_the_test_pod,
    tested_control_planes_have_a_baseline,
    hooks_run_at_their_moment,
    hooks_have_one_file,
    nodes_are_maintained_while_drained,
    updates_are_fetched_first,
    containerd_has_one_version,
    containerd_steps_are_in_order,
    kubelets_return_from_the_endpoint,
    the_endpoint_serves_kubelets,
    only_a_single_apiserver_holds_connections,
    waivers_are_allowed,
    ignored_errors_are_waived,
    emulation_begins_and_ends,
    emulated_minors_are_the_hops,
    nothing_is_newer_than_what_is_emulated,
    only_permanent_gates_are_dropped,
)
_OF_UPGRADES = (
    hops_are_single_minors,
    control_planes_are_in_reach,
    steps_name_the_hop,
    kubelets_keep_up,
    kubeadm_apply_leads,
    control_planes_all_get_kubeadm,
    kubelets_follow_control_planes,
    rollouts_follow_control_planes,
    skipped_clean_ups_are_made_up,
    etcd_is_patched_first,
    etcd_moves_a_little,
    storage_settings_are_kept,
    upgrades_roll_nothing_back,
    maintenance_installs_no_kubernetes,
    renewals_stand_alone,
)
_OF_ROLLBACKS = (
    etcd_is_told_before_it_goes_back,
    rollbacks_have_one_hop,
    rollback_steps_name_the_target,
    every_control_plane_is_restored,
    kubelets_are_rolled_back_first,
    objects_are_restored_before_their_readers,
)
INVARIANTS = (*_ALWAYS, *_OF_UPGRADES, *_OF_ROLLBACKS)

# limit for steps times targets over all hops; a plan for 10,000 nodes and five hops needs half of this
MAX_WORK = 1_000_000


def check(plan: Plan) -> list[Problem]:
    """List every violation with its location in the plan. The list is empty if the plan is safe to apply.

    A plan with retired steps is never applied, so only its structure is checked.
    """
    resolved = resolve_plan(plan)
    if sum(len(stage.targets) * len(stage.stage.steps) for stage in resolved.stages) > MAX_WORK:
        return [Problem(("hops",), f"the plan has more than {MAX_WORK} steps in total", "split the plan")]
    further = _OF_ROLLBACKS if plan.is_rollback else _OF_UPGRADES
    invariants = _STRUCTURE if retired_steps(plan) else (*_ALWAYS, *further)
    return list(dict.fromkeys(problem for invariant in invariants for problem in invariant(resolved)))
