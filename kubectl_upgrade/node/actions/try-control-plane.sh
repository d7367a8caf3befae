#!/bin/sh
# Start the etcd, API server, controller manager and scheduler of VERSION (v1.37.3) on a copy of this node's data, with the
# command lines that the kubeadm of VERSION writes. This is called a trial. Nothing on the node changes, and a watchdog ends the trial
# if the live components suffer from its load. If it cannot run here, it prints `Not tried: …`, which is a failure only in a rollback.
# It also reports the manifests and kubeadm's ConfigMaps as they are and as the upgrade will write them, for the client to compare.
#
# A shell cannot enter new namespaces, so the script runs itself again for each stage. The `case` at its end chooses the stage.
#   1. watch_stages    on the node: check that it has the capacity, and watch the other stages
#   2. prepare_copy    in new mount and PID namespaces: write the new manifests, and copy etcd's data
#   3. run_components  also in a new network namespace: start the components, and read every object through the new API server
#
# Optional arguments after VERSION:
#   1a2b3c4d-v1.37.3              for a rollback: use the manifests in this backup, and check what the earlier API server would lose
#   may-lose=widgets.example.org  a kind of object that the rollback may lose
#   emulated=1.36                 run the components with this emulated version
#   kube-apiserver=sha256:…       for a reconfiguration: a manifest that changes, with the hash that the operator has reviewed
#   add-ons=stay                  kubeadm will not rewrite the add-ons
#   read-elsewhere=PROOF          hashes of what another node's trial has read. If they match here, the objects are not read again
#   keep-snapshot                 keep the snapshot of etcd for the action forecast-drains
#   repeated                      a file has changed since the trial: take a new snapshot, and leave out kubeadm's ConfigMaps
#
# The libraries read the variables that the arguments set. They provide `trial_dir`, the trial's scratch directory, `manifests`, the
# directory of the live manifests, and `components`. $UPGRADE_CP_KEEP is a directory that lasts for the whole run.

. "${0%/*}/../lib/action.sh"
include etcd-member await-etcd node-copy trial-stages trial-components trial-errors trial-objects trial-losses backup-files
include trial-settings etcd-external trial-data trial-config-maps trial-equal-data trial-snapshot trial-webhooks trial-control
include confirm-configuration

check_argument VERSION "${1-}" "v$version_pattern"
version=$1
backup=
emulated=
may_lose=
add_ons_stay=
proof=
keep_snapshot=
repeated=
# The arguments with which this trial can be repeated.
essential=
for argument; do
    case $argument in keep-snapshot | read-elsewhere=* | repeated) ;; *) essential="$essential $argument" ;; esac
    case $argument in
        "$version") ;;
        keep-snapshot) keep_snapshot=yes ;;
        repeated) repeated=yes ;;
        add-ons=stay) add_ons_stay=yes ;;
        *=sha256:*)
            check_argument MANIFEST "$argument" "$reviewed_pattern"
            reviewed="$reviewed $argument" # node-copy.sh initializes and reads this list
            ;;
        emulated=*)
            check_argument EMULATED "$argument" 'emulated=1\.[0-9]{1,4}'
            emulated=${argument#*=}
            ;;
        may-lose=*)
            check_argument KIND "$argument" 'may-lose=[a-z0-9-]+\.[a-z0-9.-]+'
            may_lose=$may_lose,${argument#*=}
            ;;
        read-elsewhere=*)
            check_argument PROOF "$argument" "read-elsewhere=$proof_pattern"
            proof=${argument#*=}
            ;;
        *) backup=$argument ;;
    esac
done
umask 077

is_rollback() {
    [ -n "$backup" ]
}

# Which ConfigMaps will kubeadm rewrite? The value is `all` or `add-ons`, or empty if it rewrites none.
if is_rollback || [ -n "$emulated" ] || [ -n "$add_ons_stay" ] || [ -n "$repeated" ]; then
    maps_to_rewrite=
elif [ -n "$reviewed" ]; then
    maps_to_rewrite=add-ons
else
    maps_to_rewrite=all
fi
# The report about those ConfigMaps is saved here, so that a trial that is skipped can print it again.
# It is first written to $saved_report.new. That file exists only if the rewrite has succeeded, or was left to another node.
saved_report=$UPGRADE_CP_KEEP/config-maps-$version

# A rollback or a repetition may come hours after the run's backup, so it takes a new snapshot of etcd instead of using that one.
if is_rollback || [ -n "$repeated" ]; then new_snapshot=yes; else new_snapshot=; fi
# Advice for the libraries' error messages: how to retry, and how to continue without a trial.
# action.sh sets `abort_first` to "run 'kubectl upgrade-cp abort' and ", or to nothing in `prepare`, which has no run to abort.
if in_prepare; then retry_with='run prepare again'; fi
without_trial="use $version untested: ${abort_first}plan again with --no-trial"

# not_tried REASON: end without a trial. A rollback fails instead, because only the trial shows what the earlier version cannot read.
not_tried() {
    if is_rollback; then
        fail "$version cannot be tried on today's data: $1" "correct that, then apply again; or $without_trial"
    fi
    rm -f "$passed_trial"
    report_not_tried "$1"
    exit 0
}

# Before each restart, confirm_tried_configuration compares the files with this record. The next run makes its own.
record_pass() {
    in_prepare || { echo "$essential" && cat "$trial_dir/files"; } | save_state "${passed_trial##*/}"
}

# Stage 1. Note which live components are healthy, then run the other stages. trial-control.sh needs that list if a new component
# fails: it then tries the current version too, and if that fails although it is healthy on the node, the trial itself is at fault.
watch_stages() {
    [ -z "$keep_snapshot" ] || share_snapshot
    find_proven_components
    run_in_namespaces "$@"
}

# Stage 2. If a trial with the same settings has passed before, it ends here.
prepare_copy() {
    local settings component
    prepare_manifests
    if [ -n "$emulated" ]; then
        add_emulation_flags "$emulated"
    elif ! is_rollback; then
        for component in $components; do
            report_document "$manifests/$component.yaml" old "$manifests/$component.yaml"
            report_document "$manifests/$component.yaml" new "$trial_dir/$component/manifest"
        done
    fi
    settings=$(settings_hash)
    [ -z "$maps_to_rewrite" ] || settings=$settings-$(config_maps_hash)
    # A rollback's trial is never skipped: objects may have been written since the last one.
    if ! is_rollback && has_report_if_needed && tried_before "$settings"; then
        [ -z "$maps_to_rewrite" ] || cat "$saved_report"
        record_pass
        exit
    fi
    echo "$settings" >"$trial_dir/settings"
    copy_and_isolate "$@"
}

has_report_if_needed() {
    [ -z "$maps_to_rewrite" ] || [ -e "$saved_report" ]
}

# Stage 3. The components can reach only each other.
run_components() {
    local trial_began revision reads_objects=yes new_proof='' seconds
    trial_began=$(seconds_since_boot)
    set_up_network

    # Start etcd. If a rollback changes its minor version, the current etcd (etcd-today) first converts the data.
    [ ! -e "$trial_dir/etcd-today" ] || downgrade_copy
    start_component etcd
    await_component etcd etcd_serves
    revision=$(json_number revision "$(trial_etcdctl endpoint status -w json)")
    # Reading all objects is slow, so only one node does it. It gives the others a proof of what it has read.
    if ! is_rollback; then
        if [ -n "$proof" ] && was_read_elsewhere "$proof"; then reads_objects=''; else new_proof=$(describe_copy "$revision"); fi
    fi
    require_etcd_write

    # Start the API server. It cannot reach webhooks from here, so their settings are validated first, and then removed.
    validate_omitted_settings
    remove_webhooks
    if [ -n "$reads_objects" ]; then
        read_all_objects "$revision"
    else
        start_apiserver_on_less_data
    fi

    # Start the other two components, and try kubeadm's changes to the ConfigMaps meanwhile.
    start_component kube-controller-manager
    start_component kube-scheduler
    if [ -n "$maps_to_rewrite" ] && [ -z "$reads_objects" ]; then
        : >"$saved_report.new" # the node that has read the objects has also reported the ConfigMaps
    elif [ -n "$maps_to_rewrite" ] && ! try_config_maps; then
        new_proof='' # without a proof, the next node tries them
    fi
    await_component kube-controller-manager component_is_ready kube-controller-manager
    await_component kube-scheduler component_is_ready kube-scheduler
    [ -z "$emulated" ] || fail_if_alpha

    # Report the success. `seconds` then becomes an estimate of the real restart, from which that restart's timeout is derived.
    seconds=$(($(seconds_since_boot) - trial_began))
    if [ -n "$reads_objects" ]; then
        report_success "$keys keys of etcd, $kinds kinds of objects, $seconds s" # read_objects has set both counts
        [ -z "$new_proof" ] || report_objects_read "$new_proof:$seconds"
    else
        report_success "its objects equal those that another node's trial has read, $seconds s"
        # The real API server loads all objects, so add the other trial's time, which is the last field of its proof.
        seconds=$((seconds + ${proof##*:}))
    fi
    # The real API server also fills its watch cache. Allow 30 s for each GiB of the database, whose size is given in MiB.
    seconds=$((seconds + UPGRADE_CP_DATABASE * 30 / 1024))

    # Save the result, for a later trial with the same settings and for the restart.
    if [ -n "$maps_to_rewrite" ]; then
        mv "$saved_report.new" "$saved_report" 2>/dev/null || rm -f "$saved_report"
    fi
    record_pass || exit 1
    {
        cat "$trial_dir/settings" "$trial_dir/hash" 2>/dev/null
        echo "seconds $seconds"
    } | save_state "tried-$version${emulated:+-as-$emulated}"
}

# Delete the bulkiest objects from the copy first, so that the components start quickly and need little memory.
start_apiserver_on_less_data() {
    remove_from_copy secrets replicasets controllerrevisions jobs endpointslices
    remove_application_pods
    start_component kube-apiserver --watch-cache=false
    await_component kube-apiserver apiserver_is_ready
}

# read_all_objects REVISION: start the API server, and check that it can read every object. A rollback also starts the current
# version (kube-apiserver-today), to find out what the earlier one would lose.
read_all_objects() {
    if is_rollback; then start_current_apiserver; fi
    start_apiserver_on_all_data kube-apiserver
    await_component kube-apiserver apiserver_is_ready
    if is_rollback; then await_component kube-apiserver-today current_apiserver_is_ready; fi
    read_objects
    if is_rollback; then check_losses "$1"; fi
    # The controller manager and the scheduler would each load all objects again. If there are many, restarting on fewer is faster.
    if has_much_data; then
        kill_component kube-apiserver
        start_apiserver_on_less_data
    fi
}

# Report kubeadm's ConfigMaps before and after it rewrites them in the copy, and check that no setting is lost unexpectedly.
# Returns 1 if either part had to be skipped.
try_config_maps() {
    local checked=yes
    read_config_maps old >"$trial_dir/documents"
    check_kept_settings || checked=''
    if ! { rewrite_config_maps "$maps_to_rewrite" >>"$trial_dir/documents" && cp "$trial_dir/documents" "$saved_report.new"; }; then
        rm -f "$saved_report.new"
    fi
    cat "$trial_dir/documents"
    [ -n "$checked" ] && [ -e "$saved_report.new" ]
}

# report_success DETAILS
report_success() {
    local parts="etcd, API server" data="data"
    if etcd_is_external; then
        parts="API server"
        data="a snapshot of the external etcd, which was not tried itself"
    fi
    report_tried "$parts, controller manager and scheduler of $version${emulated:+, behaving as v$emulated,} start with this node's settings and $data" \
        "($1, $(memory_mib) MiB)"
}

# trial-stages.sh sets the variable: `copy` for stage 2, and `start` for stage 3, which starts the components. It is unset in stage 1.
case ${UPGRADE_CP_STAGE-} in
    copy) prepare_copy "$@" ;;
    start) run_components ;;
    *) watch_stages "$@" ;;
esac
