#!/bin/sh
# Shrink the database of this node's etcd member, which serves no requests meanwhile. Fails if it still fills its quota.

. "${0%/*}/../lib/action.sh"
include etcd-member repair require-space

# Each member compacts its own database in the background, and its size in use falls until that is done.
compaction_is_done() {
    local previous="$in_use"
    await_quorum
    in_use=$(json_number dbSizeInUse "$status")
    [ -n "$previous" ] && [ "$in_use" -ge "$previous" ]
}

require_etcd_manifest
in_use=
until compaction_is_done; do sleep "$SLOWNESS"; done
before=$(json_number dbSize "$status")
require_free_space "$data_dir" "$in_use" "for the defragmented database"
require_etcd "$(database_seconds 1800 "$before")" defrag
await_quorum
size=$(json_number dbSize "$status")
quota=$(etcd_option "$member" quota-backend-bytes | grep -x '[1-9][0-9]*') || quota=2147483648
info "the database has shrunk from $((before >> 20)) MiB to $((size >> 20)) MiB, with a quota of $((quota >> 20)) MiB"
[ "$size" -lt $((quota * 95 / 100)) ] || fail "the current objects alone take $((size >> 20)) MiB of etcd's quota of $((quota >> 20)) MiB" \
    "raise --quota-backend-bytes in $etcd_manifest on one control plane at a time, then apply again; afterwards, set it in kubeadm-config too"
