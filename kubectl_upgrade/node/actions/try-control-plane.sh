#!/bin/sh
# Start the etcd, API server, controller manager and scheduler of VERSION (v1.37.3) on a copy of this node's data, with the
# command lines that the kubeadm of VERSION writes. Nothing on the node changes, and the node ends a trial that hurts it (watch.sh).
# It reports the manifests and kubeadm's ConfigMaps as they are, and as the upgrade will write them.
# If the trial cannot run here, a line `Not tried: …` says why. That is a failure only in a rollback.
#
# Further arguments:
#   1a2b3c4d-v1.37.3              a rollback: use the manifests in this backup, and check what the earlier API server would lose
#   may-lose=widgets.example.org  a kind that a rollback may lose
#   emulated=1.36                 the components emulate this minor
#   kube-apiserver=sha256:…       a reconfiguration: a manifest that changes, with the hash that was reviewed
#   add-ons=stay                  kubeadm does not rewrite the add-ons
#   read-elsewhere=PROOF          from another node's trial: objects and ConfigMaps are skipped if they are the same here
#   keep-snapshot                 the snapshot of etcd stays for forecast-drains
#
# A shell cannot enter new namespaces, so the script runs itself again for each stage. The `case` at its end chooses the stage.

. "${0%/*}/../lib/action.sh"
include etcd-member await-etcd node-copy trial-stages trial-components trial-errors trial-objects trial-losses backup-files
include trial-settings etcd-external trial-data trial-config-maps trial-equal-data trial-snapshot trial-webhooks trial-control

check_argument VERSION "${1-}" "v$version_pattern"
version=$1
backup=
emulated=
may_lose=
add_ons_stay=
proof=
keep_snapshot=
for argument; do
    case $argument in
        "$version") ;;
        keep-snapshot) keep_snapshot=yes ;;
        add-ons=stay) add_ons_stay=yes ;;
        *=sha256:*)
            check_argument MANIFEST "$argument" "$reviewed_pattern"
            reviewed="$reviewed $argument"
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

# `rewritten` names the ConfigMaps that kubeadm will rewrite: all, add-ons, or nothing.
if is_rollback || [ -n "$emulated" ] || [ -n "$add_ons_stay" ]; then
    rewritten=
elif [ -n "$reviewed" ]; then
    rewritten=add-ons
else
    rewritten=all
fi
# what a trial that has passed reported about them, for the next one with the same settings
documents=$UPGRADE_CP_KEEP/config-maps-$version

if is_rollback; then new_snapshot=yes; else new_snapshot=; fi
if in_prepare; then retry_with='run prepare again'; fi
without_trial="use $version untested: ${abort_first}plan again with --no-trial"

# A rollback relies on the trial: nothing else tells what the earlier version could not read.
not_tried() {
    if is_rollback; then
        fail "$version cannot be tried on today's data: $1" "correct that, then apply again; or $without_trial"
    fi
    report_not_tried "$1"
    exit 0
}

# Stage 1, on the node: check its capacity, and watch the other stages.
start_stages() {
    [ -z "$keep_snapshot" ] || share_snapshot
    find_proven_components
    run_in_namespaces "$@"
}

# Stage 2, in new mount and PID namespaces: skip the trial if it has passed before, else copy the data.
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
    settings=$(settings_hash)${rewritten:+-$(config_maps_hash)}
    # A rollback's trial is never skipped: objects may have been written since the last one.
    if ! is_rollback && { [ -z "$rewritten" ] || [ -e "$documents" ]; } && tried_before "$settings"; then
        [ -z "$rewritten" ] || cat "$documents"
        exit 0
    fi
    echo "$settings" >"$trial_dir/settings"
    copy_and_isolate "$@"
}

# Stage 3, in a new network namespace: the components reach only each other.
run_components() {
    local begun revision read_here=yes new_proof='' seconds
    begun=$(seconds_since_boot)
    set_up_network
    [ ! -e "$trial_dir/etcd-today" ] || downgrade_copy
    start_component etcd
    await_component etcd etcd_serves
    revision=$(json_number revision "$(trial_etcdctl endpoint status -w json)")
    if ! is_rollback; then
        if [ -n "$proof" ] && was_read_elsewhere "$proof"; then read_here=''; else new_proof=$(describe_copy "$revision"); fi
    fi
    require_etcd_write
    validate_omitted_settings
    remove_webhooks
    if [ -n "$read_here" ]; then
        read_all_objects "$revision"
    else
        start_apiserver_on_less_data
    fi
    start_component kube-controller-manager
    start_component kube-scheduler
    if [ -n "$rewritten" ] && [ -z "$read_here" ]; then
        : >"$documents.new"
    elif [ -n "$rewritten" ] && ! try_config_maps; then
        new_proof=''
    fi
    await_component kube-controller-manager component_is_ready kube-controller-manager
    await_component kube-scheduler component_is_ready kube-scheduler
    [ -z "$emulated" ] || fail_if_alpha
    seconds=$(($(seconds_since_boot) - begun))
    if [ -n "$read_here" ]; then
        report_success "$keys keys of etcd, $kinds kinds of objects, $seconds s"
        [ -z "$new_proof" ] || report_objects_read "$new_proof:$seconds"
    else
        report_success "its objects equal those that another node's trial has read, $seconds s"
        # The restart's time limit follows from this figure, and the real API server loads all objects.
        seconds=$((seconds + ${proof##*:}))
    fi
    # Unlike the trial's API server, the real one also fills its watch cache, for which this allows 30 s per GiB.
    seconds=$((seconds + UPGRADE_CP_DATABASE * 30 / 1024))
    if [ -n "$rewritten" ]; then
        mv "$documents.new" "$documents" 2>/dev/null || rm -f "$documents"
    fi
    {
        cat "$trial_dir/settings" "$trial_dir/hash" 2>/dev/null
        echo "seconds $seconds"
    } | save_state "tried-$version${emulated:+-as-$emulated}"
}

start_apiserver_on_less_data() {
    remove_from_copy secrets replicasets controllerrevisions jobs endpointslices
    remove_application_pods
    start_component kube-apiserver --watch-cache=false
    await_component kube-apiserver apiserver_is_ready
}

# read_all_objects REVISION: afterwards, the API server is ready for the other components.
read_all_objects() {
    if is_rollback; then start_current_apiserver; fi
    start_apiserver_on_all_data kube-apiserver
    await_component kube-apiserver apiserver_is_ready
    if is_rollback; then await_component kube-apiserver-today current_apiserver_is_ready; fi
    read_objects
    if is_rollback; then check_losses "$1"; fi
    # The controller manager and the scheduler would each load the objects again. With little data, that costs less than a restart.
    if has_much_data; then
        kill_component kube-apiserver
        start_apiserver_on_less_data
    fi
}

# Returns 1 if a part was skipped, which the next node then has to try.
try_config_maps() {
    local checked=yes
    read_config_maps old >"$trial_dir/documents"
    check_kept_settings || checked=''
    { rewrite_config_maps "$rewritten" >>"$trial_dir/documents" && cp "$trial_dir/documents" "$documents.new"; } || rm -f "$documents.new"
    cat "$trial_dir/documents"
    [ -n "$checked" ] && [ -e "$documents.new" ]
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

case ${UPGRADE_CP_STAGE-} in
    copy) prepare_copy "$@" ;;
    start) run_components ;;
    *) start_stages "$@" ;;
esac
