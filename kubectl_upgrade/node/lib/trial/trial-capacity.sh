# Does this node have the disk space and memory for a second control plane?
# The action sets `backup` to the name of a rollback's backup or to nothing, and defines:
#   not_tried WHY  end the action without a trial

include await-etcd etcd-external etcd-member free-space

# For logs, and for what the trial's components write.
margin_mib=256

# resident_mib NAME: print the resident memory of that process.
resident_mib() {
    local pid
    pid=$(pgrep -xo "$1") && awk '/^VmRSS/ { print int($2 / 1024) + 1 }' "/proc/$pid/status"
}

# Set `disk` to the MiB needed for a snapshot, the data restored from it, and a margin. The trial's API server needs as much memory
# as the running one; the other components need little.
require_capacity() {
    local database_mib halves=3
    if etcd_is_external; then
        find_external_member "$manifests/kube-apiserver.yaml" || not_tried "the size of the external etcd is not known: $why"
    else
        await_member
        database_mib=$(json_number dbSize "$status")
        [ -n "$database_mib" ] || not_tried "etcd did not report its size"
        database_mib=$((database_mib / 1048576 + 1))
    fi
    disk=$((2 * database_mib + margin_mib))
    # A rollback's trial also runs today's API server.
    [ -z "$backup" ] || halves=4
    require_disk_and_memory "$disk" $(($(resident_mib kube-apiserver || echo 1024) * halves / 2 + database_mib + 512))
}

# require_disk_and_memory DISK_MIB MEMORY_MIB
require_disk_and_memory() {
    local free wanted=$(($1 + margin_mib))
    free=$(spare_mib "$UPGRADE_CP_KEEP")
    [ "$free" -ge "$wanted" ] || not_tried "a copy of etcd's data needs $wanted MiB in $UPGRADE_CP_KEEP, $free may be used"
    free=$(awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo)
    [ "$free" -ge "$2" ] || not_tried "a second control plane needs $2 MiB of memory, $free are free"
}
