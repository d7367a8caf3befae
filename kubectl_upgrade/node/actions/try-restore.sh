#!/bin/sh
# Restore the snapshot of copy-etcd-data on a private disk, and start this node's etcd and API server on it in a network namespace of
# their own. The data must belong to this cluster, and every Secret must be readable. Nothing on the node changes.
# DATA is `current` if the snapshot was made from this member, and else `older`.
#
# Like try-control-plane, the script runs itself again for each set of namespaces; the `case` at its end chooses the stage.
# repair-data.sh provides `snapshot`, the file to restore, and `tools`, the directory with etcd's binaries.

. "${0%/*}/../lib/action.sh"
include repair-data trial-stages trial-components pem container-runtime error-logs image-files kubeconfig pod-root private-disk
include repair repair-database repair-member trial-capacity trial-data trial-sockets trial-webhooks

# shellcheck disable=SC2034 # the trial's libraries expect them
backup='' emulated='' new_snapshot='' version='' without_trial=''
components="etcd kube-apiserver"
snapshot_bytes=$(stat -c %s "$snapshot")
max_seconds=$(database_seconds 180 "$snapshot_bytes")
as_table='Accept: application/json;as=Table;v=v1;g=meta.k8s.io'

not_tried() {
    fail "the restore cannot be tried on this node: $1" \
        "correct that, then apply again; or plan again with --no-trial, which restores the data untested. Nothing was stopped"
}

fail_to_decrypt() {
    fail "the API server cannot decrypt or decode the restored objects: $(printf '%s\n' "$1" | omit_records)" \
        "add the keys from the time of the snapshot to the API server's --encryption-provider-config on every control plane"
}

# is_up COMPONENT CONDITION…: succeed if the condition, a command, does. Fails the action if the component has exited, or has logged
# that it cannot decrypt or decode an object.
is_up() {
    local component="$1" error
    shift
    component_runs "$component" || fail "$component does not start on the restored data: $(error_summary <"$trial_dir/$component/log")" \
        "correct $manifests/$component.yaml or choose other data, then $fix_plan_again. Nothing was stopped"
    error=$(grep -aE -m 1 'unable to transform key|corrupt object|failed to list \*core\.Secret' "$trial_dir/$component/log" |
        strip_klog_header | cut -c 1-400)
    [ -z "$error" ] || fail_to_decrypt "$error"
    "$@" >/dev/null 2>&1
}

# start_and_wait COMPONENT COMMAND…: start it, and wait until the command succeeds.
start_and_wait() {
    start_component "$1"
    retry_for "$max_seconds" 0.3 is_up "$@" || not_tried "$1 was not ready within $max_seconds s: $(error_summary <"$trial_dir/$1/log")"
}

# Print the keys on stdin without those of objects that come and go by themselves.
lasting_keys() {
    grep '^/' | grep -Ev "^$(registry_prefix)/(events|leases|masterleases|peerserverleases)/" | sort
}

# prepare_copy DATA: the second stage. Restore the snapshot, build the components' root file systems, and start the third stage. For
# `older` data it also lists the live member's keys, to report what the restore would change.
prepare_copy() {
    local component
    echo 1000 >/proc/self/oom_score_adj
    mount_private_disk "$UPGRADE_CP_DISK" "$trial_dir" ||
        not_tried "it cannot mount a file of $UPGRADE_CP_DISK MiB in $UPGRADE_CP_KEEP as a disk"
    restore_snapshot "$trial_dir/data" $(($(database_revision "$snapshot") + 1))
    for component in $components; do
        add_pod "$component" "$manifests/$component.yaml"
        build_pod_root "$component" "$(manifest_image "$component")" ||
            not_tried "the image of $component cannot be mounted: $(tail -n 1 "$trial_dir/$component/log")"
        [ -z "$missing" ] || not_tried "$missing, which the manifest of $component mounts, does not exist"
        close_sockets "$component"
    done
    { mkdir "$trial_dir/etcd/root/restored" && mount --bind "$trial_dir/data" "$trial_dir/etcd/root/restored"; } ||
        not_tried "cannot mount the restored data"
    # A full database can be restored, and then compacted.
    printf 'word %s\n' --data-dir=/restored --quota-backend-bytes=-1 >>"$trial_dir/etcd/pod"
    if [ "$1" = older ] && member_answers &&
        etcd_request "$max_seconds" get --consistency s --prefix --keys-only "$(registry_prefix)/"; then
        printf '%s\n' "$output" | lasting_keys >"$trial_dir/current-keys"
    fi
    isolate_network "$@"
}

# list_names RESOURCE: write the names to a file. The API server decodes each object for a table, but sends no Secret.
list_names() {
    local next='' code
    : >"$trial_dir/$1"
    while :; do
        code=$(trial_curl --retry 6 --header "$as_table" --output "$trial_dir/page" \
            --write-out '%{http_code}' "$url/api/v1/$1?limit=500&includeObject=None&continue=$next")
        [ "$code" != 500 ] || fail_to_decrypt "$(one_line 400 <"$trial_dir/page")"
        [ "$code" = 200 ] || not_tried "listing $1 failed with HTTP status $code"
        grep -o '"cells":\["[^"]*' "$trial_dir/page" | cut -d '"' -f 4 >>"$trial_dir/$1"
        next=$(head -c 4000 "$trial_dir/page" | sed -n 's/.*"metadata":{[^}]*"continue":"\([^"]*\)".*/\1/p')
        [ -n "$next" ] || return 0
    done
}

require_this_cluster() {
    pem_certificates <"$(certificates_directory)/ca.crt" >"$trial_dir/ca"
    if ! trial_etcdctl get --prefix --keys-only "$(registry_prefix)/clusterrolebindings/kubeadm:" | grep -q . ||
        ! trial_curl --retry 6 "$url$config_maps/kube-root-ca.crt" | sed 's/\\[rn]//g' | grep -Fqf "$trial_dir/ca"; then
        fail "the data is not from this cluster: it has another CA, or none of the objects that kubeadm creates" \
            "choose another snapshot with plan --repair --restore. Nothing was stopped"
    fi
}

# The third stage, in its own network namespace: start etcd and the API server, and check the data.
run_components() {
    etcd_bin=$tools etcd_url=$(manifest_flag etcd advertise-client-urls | cut -d , -f 1)
    set_up_network
    start_and_wait etcd trial_etcdctl --command-timeout "$((2 * SLOWNESS))s" alarm disarm
    if [ -s "$trial_dir/current-keys" ] && etcd_request "$max_seconds" get --prefix --keys-only "$(registry_prefix)/"; then
        printf '%s\n' "$output" | lasting_keys >"$trial_dir/keys"
        report_tried "objects that the restore removes: $(comm -23 "$trial_dir/current-keys" "$trial_dir/keys" | wc -l);" \
            "deleted objects that it brings back: $(comm -13 "$trial_dir/current-keys" "$trial_dir/keys" | wc -l)"
    fi
    remove_webhooks
    start_and_wait kube-apiserver trial_curl --fail "$url/readyz"
    require_this_cluster
    list_names secrets
    list_names nodes
    report_tried "the API server starts on the restored data and reads all Secrets ($(wc -l <"$trial_dir/secrets"));" \
        "Nodes ($(wc -l <"$trial_dir/nodes")): $(one_line 200 <"$trial_dir/nodes")"
}

check_argument DATA "${1-}" 'current|older'
[ "${UPGRADE_CP_STAGE-}" = start ] || find_image_mounter || not_tried "images cannot be mounted on this node: $unmountable"
case ${UPGRADE_CP_STAGE-} in
    copy) prepare_copy "$@" ;;
    start) run_components ;;
    *)
        # repair/diagnosis/blockers.py predicts this size.
        disk=$((snapshot_bytes * 11 / 10485760 + margin_mib))
        # The real API server may be down, so its memory is no guide. etcd and the API server's cache each hold the objects once.
        require_disk_and_memory "$disk" $((2 * (snapshot_bytes >> 20) + 512))
        # After a reboot, the container runtime may start later than this action.
        retry_for 20 1 can_mount_image "$(manifest_image kube-apiserver)"
        run_with_private_mounts "$@"
        ;;
esac
