# Copy an external etcd for a trial. With external etcd, the trial's API server runs on a snapshot of it, which a private etcd serves.
# That tries the API server on the real data, but says nothing about the external etcd itself.
# The action sets `backup` to the name of a rollback's backup or to nothing, and defines:
#   not_tried WHY  end the action without a trial

include error-logs etcd-external etcd-member etcd-snapshot etcd-tools pod-root trial-snapshot

# Where the private etcd listens, in the trial's network.
# shellcheck disable=SC2034 # read_pods uses it
private_etcd_url=http://127.0.0.1:2379

# prepare_private_etcd MANIFEST: find the external etcd of the API server with this manifest, and build $trial_dir/etcd with
# matching binaries, laid out as build_pod_root does for a stacked member.
prepare_private_etcd() {
    { find_external_member "$1" && find_etcd_tools "$trial_dir/etcd/image"; } || not_tried "the external etcd cannot be copied: $why"
    { mkdir -p "$trial_dir/etcd" && _mount_private_etcd; } || not_tried "etcd's binaries cannot be mounted for the copy"
}

_mount_private_etcd() {
    local root="$trial_dir/etcd/root" libraries
    echo "etcd:$etcd_version" >"$trial_dir/etcd/image-name"
    printf 'word %s\n' /usr/local/bin/etcd --data-dir=/data --quota-backend-bytes=-1 >"$trial_dir/etcd/pod"
    mkdir -p "$root/data" "$root/dev" "$root/etc" "$root/proc" "$root/tmp" && mount_read_only "$etcd_bin" "$root/usr/local/bin" &&
        mount --bind "$trial_dir/data" "$root/data" && mount --rbind /dev "$root/dev" && mount -t proc proc "$root/proc" || return 1
    echo '127.0.0.1 localhost' >"$root/etc/hosts"
    # A distribution's etcd is linked dynamically.
    for libraries in /lib /lib64; do
        [ ! -d "$libraries" ] || mount_read_only "$libraries" "$root$libraries" || return 1
    done
}

# Take a snapshot and restore it as a cluster of one member. A rollback connects as the API server in the backup would, which proves
# that its endpoints and credentials still work.
copy_external_data() {
    local snapshot output client="$manifests/kube-apiserver.yaml"
    [ -z "$backup" ] || client=$trial_dir/kube-apiserver/manifest
    prepare_private_etcd "$client"
    output=$(etcdctl 5 auth status)
    case $output in
        *"Status: false"*) ;;
        *"Status: true"*) not_tried "the external etcd has authentication enabled, and so would its copy" ;;
        *) not_tried "the API server's user may not take a snapshot of the external etcd: $(last_line "$output")" ;;
    esac
    take_snapshot || not_tried "$etcd_url gave no snapshot: $(last_line "$output")"
    output=$(with_timeout 3000 "$(find_etcdutl "$etcd_bin")" snapshot restore "$snapshot" \
        --data-dir "$trial_dir/data" 2>&1 </dev/null) ||
        not_tried "the snapshot of the external etcd cannot be restored: $(last_line "$output" | omit_records)"
    discard_snapshot
}
