#!/bin/sh
# Copy etcd, etcdctl and etcdutl from the image in this node's manifest, and check that etcd accepts the manifest's flags.
# With `restore`, fail if nothing can restore a snapshot.

. "${0%/*}/../lib/action.sh"
include repair-data image-files etcd-snapshot

check_argument PURPOSE "${1-}" 'join|restore'
[ -n "${UPGRADE_CP_STAGE-}" ] || exec env UPGRADE_CP_STAGE=unshared unshare --mount --propagation slave /bin/sh "$0" "$@"
image=$(manifest_image etcd)
root=$UPGRADE_CP_KEEP/etcd-image
find_image_mounter || fail "cannot read the image $image, which needs containerd with ctr, or CRI-O" "install ctr, then apply again"
# After a reboot, the container runtime may start later than this action.
[ "$client" = none ] || retry_for 20 1 has_image "$image" || pull_image "$image" ||
    fail "cannot pull $image: $(last_line "$(cat "$pull_log")")" "make the image available on this node, then apply again"
# shellcheck disable=SC2016 # expanded on exit
on_exit 'umount "$root" 2>/dev/null; release_images'
output=$(mkdir -p "$root" && mount_image "$image" "$root" 2>&1) || fail "cannot mount $image: $(last_line "$output")" "$fix_error_above"
binaries=$root$(binary_directory "$root" etcd)
make_empty_directory "$tools"
cp "$binaries/etcd" "$binaries/etcdctl" "$tools/" || fail "cannot copy etcd and etcdctl from $image" "$fix_error_above"
if [ "$1" = restore ]; then
    etcdutl=$(find_etcdutl "$binaries") ||
        fail "$image has no binary that restores a snapshot" "install etcdutl in /usr/local/bin on this node, then apply again"
    cp "$etcdutl" "$tools/etcdutl" || fail_to_write "$tools"
fi
flush "$tools"/* "$tools" || fail_to_write "$tools"
output=$(exec_etcd --version 2>&1) ||
    fail "etcd does not accept the flags in $etcd_manifest, so new data would not help: $(printf '%s\n' "$output" | head -n 1)" \
        "correct the manifest; if the cluster does not recover, $fix_plan_again"
