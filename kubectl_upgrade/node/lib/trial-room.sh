# Is there room on this node for a second control plane?

include etcd-member

# for logs, and for what the new programs write
margin_mib=256

# Print the size of etcd's database; nothing when it does not say.
database_mib() {
    find_member && size=$(number dbSize "$(etcdctl 10 --command-timeout 8s endpoint status -w json)")
    [ -z "$size" ] || echo $((size / 1048576 + 1))
}

# Print the resident memory of a process in MiB, by its name.
resident_mib() {
    local pid
    pid=$(pgrep -xo "$1") && awk '/^VmRSS/ { print int($2 / 1024) + 1 }' "/proc/$pid/status"
}

# Set `disk`, the MiB that a snapshot, the data restored from it and a margin take. The new API server loads what the running
# one has; the rest is small beside it.
enough_room() {
    local database free wanted memory halves
    if etcd_is_external; then find_external_member; else database=$(database_mib); fi
    [ -n "$database" ] || not_tried "etcd does not say how large its data are"
    # the kubelet removes images where less than 15 % are free, and evicts pods below 10 %
    free=$(df -Pm "$UPGRADE_CP_KEEP" | awk 'NR == 2 { print int($4 - $2 * 0.15) }')
    disk=$((2 * database + margin_mib))
    wanted=$((disk + margin_mib))
    [ "$free" -ge "$wanted" ] || not_tried "a copy of etcd's data needs $wanted MiB in $UPGRADE_CP_KEEP, $free may be used"
    memory=$(awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo)
    halves=3
    # in a rollback today's API server runs in there, too
    [ -z "$backup" ] || halves=4
    wanted=$(($(resident_mib kube-apiserver || echo 1024) * halves / 2 + database + 512))
    [ "$memory" -ge "$wanted" ] || not_tried "a second control plane needs $wanted MiB of memory, $memory are free"
}
