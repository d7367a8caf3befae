# Enter the namespaces that isolate a trial or a forecast. An action that works on a copy of the cluster runs itself in three
# stages:
#   1. on the node
#   2. in new mount and PID namespaces (UPGRADE_CP_STAGE=copy)
#   3. also in a new network namespace (UPGRADE_CP_STAGE=start)
# The action sets the variables, and defines the function not_tried, that trial-data.sh describes.

include image-files private-disk pod-root trial-capacity trial-data trial-external-etcd trial-errors etcd-external
include trial-snapshot trial-sockets watch

trial_dir=$UPGRADE_CP_KEEP/trial

# run_in_namespaces ARGUMENT…: check that the node has everything that a trial needs, then run the other stages. Returns their
# exit code.
run_in_namespaces() {
    # in a rollback the manifests come from the backup
    case $backup:$version in :v1.[0-9].* | :v1.[12][0-9].* | :v1.3[01].*)
        not_tried "the trial needs a target of v1.32 or later"
        ;;
    esac
    find_image_mounter || not_tried "images cannot be mounted on this node: $unmountable"
    require_capacity
    run_with_private_mounts "$@"
}

# run_with_private_mounts ARGUMENT…: run stage 2, whose disk has `disk` MiB.
run_with_private_mounts() {
    local code memory_shortage
    run_watched "${reserved_mib-0}" "${eviction_mib-0}" "${UPGRADE_CP_STOP-}" \
        env UPGRADE_CP_STAGE=copy UPGRADE_CP_DISK="$disk" UPGRADE_CP_DATABASE="${database_mib-0}" /bin/sh "$0" "$@"
    code=$?
    rm -f "$shared_snapshot.part" "$UPGRADE_CP_KEEP/private-disk"
    release_images
    [ -z "$memory_shortage" ] || not_tried "it was stopped because $memory_shortage"
    return "$code"
}

# The start of stage 2: a disk that only the trial sees.
mount_trial_disk() {
    echo 1000 >/proc/self/oom_score_adj # the OOM killer takes the trial first
    mount_private_disk "$UPGRADE_CP_DISK" "$trial_dir" || not_tried "this node cannot mount a file as a disk"
    find_image_mounter
}

# The same, with the components' manifests.
prepare_manifests() {
    mount_trial_disk
    if [ -z "$backup" ]; then render_pods; else extract_pods; fi
}

# copy_and_isolate ARGUMENT…: the end of stage 2. Build each component's root file system, copy the data, and start stage 3.
copy_and_isolate() {
    local component
    mkdir "$trial_dir/data"
    for component in $components; do
        build_pod_root "$component" "$(cat "$trial_dir/$component/image-name")" ||
            not_tried "the image $(cat "$trial_dir/$component/image-name") cannot be mounted: $(tail -n 1 "$trial_dir/$component/log")"
        [ -z "$missing" ] ||
            fail "$(component_title "$component") would not start: $missing, which its manifest mounts, is not on this node" \
                "create it, or remove that volume from kubeadm-config (kubectl -n kube-system edit cm kubeadm-config)"
        close_sockets "$component"
    done
    if etcd_is_external; then copy_external_data; else copy_data; fi
    isolate_network "$@"
}

# isolate_network ARGUMENT…: start stage 3.
isolate_network() {
    ip -o address show | awk '{ sub(/\/.*/, "", $4); print $4 }' >"$trial_dir/addresses"
    exec env UPGRADE_CP_STAGE=start unshare --net /bin/sh "$0" "$@"
}
