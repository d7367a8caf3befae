#!/bin/sh
# Copy etcd, etcdctl and etcdutl from the image in this node's manifest, and test that etcd and the API server could start with new data.
# With `restore`, fail if nothing can restore a snapshot.

. "${0%/*}/../lib/action.sh"
include repair-preflight image-files etcd-snapshot container-runtime repair repair-data

# mount_image_of COMPONENT: set `image`, and mount it at `root`.
mount_image_of() {
    image=$(manifest_image "$1") root=$UPGRADE_CP_KEEP/$1-image
    # After a reboot, the container runtime may start later than this action.
    retry_for 20 1 can_mount_image "$image" || pull_image "$image" ||
        fail "cannot pull $image: $(last_line "$(cat "$pull_log")")" "make the image available on this node, then apply again"
    output=$(mkdir -p "$root" && mount_image "$image" "$root" 2>&1) || fail "cannot mount $image: $(last_line "$output")" "$fix_error_above"
}

# copy_tools PURPOSE
copy_tools() {
    local binaries etcdutl
    binaries=$root$(binary_directory "$root" etcd)
    make_empty_directory "$tools"
    cp "$binaries/etcd" "$binaries/etcdctl" "$tools/" || fail "cannot copy etcd and etcdctl from $image" "$fix_error_above"
    if [ "$1" = restore ]; then
        etcdutl=$(find_etcdutl "$binaries") ||
            fail "$image has no binary that restores a snapshot" "install etcdutl in /usr/local/bin on this node, then apply again"
        "$etcdutl" snapshot restore --help 2>&1 </dev/null | grep -q -e --bump-revision ||
            fail "$image cannot restore a snapshot at a higher revision" "use an image of etcd 3.5.10 or later, then $fix_plan_again"
        cp "$etcdutl" "$tools/etcdutl" || fail_to_write "$tools"
    fi
    flush "$tools"/* "$tools" || fail_to_write "$tools"
}

check_argument PURPOSE "${1-}" 'join|restore'
# The script runs itself again: in a mount namespace for the images (`unshared`), and from there without a network (`isolated`).
case ${UPGRADE_CP_STAGE-} in
    '') exec env UPGRADE_CP_STAGE=unshared unshare --mount --propagation slave /bin/sh "$0" "$@" ;;
    isolated)
        try_empty_etcd
        exit
        ;;
esac
require_replaceable_data
find_image_mounter || fail "cannot read etcd's image: $unmountable" \
    "a repair needs containerd with ctr, or CRI-O with the storage driver overlay; provide that, then apply again"
# shellcheck disable=SC2016 # expanded on exit
on_exit 'umount "$UPGRADE_CP_KEEP"/*-image 2>/dev/null; release_images'
mount_image_of etcd
copy_tools "$1"
require_files etcd "$root"
ip -o address show | UPGRADE_CP_STAGE=isolated unshare --net /bin/sh "$0" "$@" || exit 1
require_free_ports
mount_image_of kube-apiserver
require_files kube-apiserver "$root"
require_apiserver_flags "$root" "$(binary_directory "$root" kube-apiserver)/kube-apiserver"
