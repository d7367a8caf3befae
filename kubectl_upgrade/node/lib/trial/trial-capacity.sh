# Check that this node has the disk space and memory for a second control plane.
# The action sets `backup` to the name of a rollback's backup or to nothing, and defines:
#   not_tried WHY  end the action without a trial

include await-etcd etcd-external etcd-member kubelet-eviction require-space watch watchdog

# For logs, and for what the trial's components write.
margin_mib=256

# End the action through not_tried unless the node has enough disk space and memory. Sets these variables, all in MiB:
# `database_mib`, the size of etcd's file; `in_use_mib`, the data in it; `disk`, the size of the trial's private disk
# (private-disk.sh); and `reserved_mib` and `eviction_mib`, the memory that must stay available as the kernel and the kubelet count
# it.
require_capacity() {
    local outside=0
    if etcd_is_external; then
        find_external_member "$manifests/kube-apiserver.yaml" || not_tried "the size of the external etcd is not known: $why"
    else
        await_member exit_if_stopped
        database_mib=$(json_number dbSize "$status")
        [ -n "$database_mib" ] || not_tried "etcd did not report its size"
        in_use_mib=$(json_number dbSizeInUse "$status")
        in_use_mib=$((${in_use_mib:-$database_mib} / 1048576 + 1))
        database_mib=$((database_mib / 1048576 + 1))
    fi
    disk=$((2 * database_mib + margin_mib))
    # A shared snapshot (trial-snapshot.sh) is not on the private disk.
    [ -z "${UPGRADE_CP_SNAPSHOT-}" ] || disk=$((database_mib * 5 / 4 + margin_mib))
    [ "${UPGRADE_CP_SNAPSHOT-}" != keep ] || outside=$database_mib
    _reserve_memory
    info "etcd's database has $database_mib MiB, with $in_use_mib MiB in use, so the copy may need $(_trial_mib) MiB of memory"
    require_disk_and_memory "$((disk + outside))" "$(_trial_mib)" "$reserved_mib"
}

# The same for components that start on an empty etcd. It also sets `disk` to the MiB of the private disk.
require_capacity_without_data() {
    in_use_mib=0 disk=$margin_mib
    _reserve_memory
    require_disk_and_memory "$disk" "$(_trial_mib)" "$reserved_mib"
}

# Print the memory that a trial is expected to need. bench/trial_memory.py compares this with measurements.
# etcd's file keeps its peak size until it is defragmented, but its free pages are never loaded.
_trial_mib() {
    if [ -z "$backup" ]; then
        echo "$((3 * in_use_mib + 512))"
    else
        # A rollback's trial also runs the current API server.
        echo "$((5 * in_use_mib + 512))"
    fi
}

# Set `reserved_mib` and `eviction_mib`. The kernel counts the page cache as available, but the live components thrash unless it holds
# their binaries and etcd's data. The margins include 100 MiB by which a trial can grow between two checks of the watchdog.
_reserve_memory() {
    local threshold
    threshold=$(($(eviction_threshold_kib memory.available "$(awk '/^MemTotal/ { print $2 }' /proc/meminfo)") / 1024))
    eviction_mib=0
    [ "$threshold" = 0 ] || eviction_mib=$((threshold + 100))
    reserved_mib=$((threshold + 400))
    # An external etcd may run on this node too.
    [ -z "$(etcd_processes)" ] || reserved_mib=$((reserved_mib + in_use_mib))
}

# require_disk_and_memory DISK_MIB MEMORY_MIB [RESERVED_MIB]
require_disk_and_memory() {
    # checks/nodes/disk_budget.py predicts this size
    local wanted=$(($1 + 256))
    has_free_space "$UPGRADE_CP_KEEP" $((wanted << 20)) "for a copy of etcd's data" || not_tried "$why"
    _require_memory "$2" "${3-}"
}

# _require_memory MEMORY_MIB RESERVED_MIB
_require_memory() {
    local available_mib kubelet_mib slice_mib
    read_memory
    [ "$available_mib" -ge "$(($1 + ${2:-0}))" ] ||
        not_tried "a second control plane needs $1 MiB of memory${2:+, and $2 MiB must remain for the live one}; $available_mib MiB are available"
    slice_mib=$(_slice_free_mib)
    [ "${slice_mib:-$1}" -ge "$1" ] ||
        not_tried "a second control plane needs $1 MiB of memory, but the limit of system.slice, in which it would run, leaves $slice_mib MiB"
}

# Print the memory that is left below the limit of system.slice, or nothing if it has none. The kubelet sets one if it enforces
# systemReserved there, and /proc/meminfo does not show it. The page cache can be reclaimed, so it counts as free.
_slice_free_mib() {
    local v1=/sys/fs/cgroup/memory/system.slice v2=/sys/fs/cgroup/system.slice
    # awk reads lines such as `…/memory.max:1073741824` and `…/memory.stat:active_file 4096`, and takes the lowest limit. With
    # cgroup v1, the counters that include child cgroups start with total_.
    grep -Hs . "$v1/memory.limit_in_bytes" "$v1/memory.usage_in_bytes" "$v1/memory.stat" \
        "$v2/memory.max" "$v2/memory.high" "$v2/memory.current" "$v2/memory.stat" | awk -F '[: ]' '
        $1 ~ /(limit_in_bytes|max|high)$/ && $2 != "max" && (limit == "" || $2 + 0 < limit) { limit = $2 + 0 }
        $1 ~ /(usage_in_bytes|current)$/ { used += $2 }
        $2 ~ ($1 ~ /cgroup.memory/ ? "^total_" : "^") "(in)?active_file$" { used -= $3 }
        END { if (limit != "") printf "%.0f\n", (limit - used) / 1048576 }'
}
