#!/bin/sh
# Delete backups on this control plane. Each argument names one: 1a2b3c4d-v1.37.3, with `.partial` at the end if it is incomplete.
# An argument that starts with `repair-` names copies that a repair has left, as the fact repair-copies does.

. "${0%/*}/../lib/action.sh"
include repair-copies

# delete_repair_copies NAME
delete_repair_copies() {
    local paths path
    paths=$(repair_copies | sed -n "s/^$1 //p")
    if [ -z "$paths" ]; then
        info "already deleted: $1"
        return
    fi
    case $1 in
        repair-etcd-*)
            if needs_old_etcd_data; then
                fail "$1 was not deleted, because a repair of this node's etcd member is unfinished" \
                    "finish it with 'kubectl upgrade-cp plan --repair', then run the command again"
            fi
            ;;
    esac
    printf '%s\n' "$paths" | while read -r path; do
        rm -rf --one-file-system "$path" || fail "cannot delete $path" "check whether its disk is read-only, then run the command again"
        info "deleted: $path"
    done || exit 1
}

for name; do
    check_argument BACKUP "$name" "[0-9a-f]{8}-v$version_pattern(\\.partial)?|repair-(etcd|certificates|kubelet)-[0-9a-fT-]{8,19}"
done
for name; do
    case $name in
        repair-*)
            delete_repair_copies "$name"
            continue
            ;;
    esac
    if [ -L "$backups/$name" ] || [ ! -d "$backups/$name" ]; then
        info "already deleted: $backups/$name"
        continue
    fi
    # Delete the checksums first, so that a half-deleted directory is not mistaken for a backup after a reboot.
    { rm -f "$backups/$name/SHA256SUMS" && flush "$backups/$name" && rm -rf "${backups:?}/$name"; } ||
        fail "cannot delete $backups/$name" "check whether its disk is read-only, then run the command again"
    info "deleted: $backups/$name"
done
if [ -d "$backups" ]; then
    flush "$backups" && rmdir --ignore-fail-on-non-empty "$backups"
fi
