# Check that an action has the disk space for what it will write. Free space ends at the kubelet's eviction threshold: below it, the
# kubelet taints the node and deletes unused images. If that is not enough, it evicts pods, regardless of their PodDisruptionBudgets.

include free-space unused-images uploads write-sizes

# the consequence that has_free_space warned of last, so that it does not repeat the warning
_warned_of_pressure=''

# record_direction [back]: record whether this hop is a rollback, for in_recovery in this action and in those that follow.
record_direction() {
    if [ "${1-}" = back ]; then
        save_state rollback </dev/null
    else
        rm -f "$UPGRADE_CP_KEEP/rollback"
    fi
}

# require_free_space DIRECTORY BYTES PURPOSE: fail the action unless has_free_space succeeds.
require_free_space() {
    local why
    has_free_space "$@" || fail "$why" "$fix_disk_space"
}

# has_free_space DIRECTORY BYTES PURPOSE: can this many bytes be written there? If not, set `why` to the reason and return 1.
# PURPOSE completes the message, as in "to install updates". A write that fits, but crosses the kubelet's eviction threshold, is
# refused too, except with a warning in two cases: the kubelet can delete enough unused images instead, or this is a rollback or a
# repair. With uploads, images cannot be pulled again, so none counts as unused, and the threshold for image garbage collection
# applies too.
has_free_space() {
    local free threshold collection kib=$((($2 + 1023) >> 10)) unused=0 limit='eviction threshold' outcome='the kubelet may evict pods'
    [ "$kib" -gt 0 ] || return 0
    # shellcheck disable=SC2046 # a list of words
    set -- "$1" "$2" "$3" $(measure_disks "$1")
    if [ "$#" -lt 6 ]; then
        why="df does not report the free space of $1, of the kubelet's directory or of the images"
        return 1
    fi
    free=$4 threshold=$5 collection=$6
    if uses_uploads && [ "$collection" != none ] && [ "$collection" -gt "$threshold" ]; then
        threshold=$collection limit='threshold for image garbage collection'
        outcome='the kubelet may delete images that cannot be pulled again'
    fi
    [ $((free - kib)) -lt "$threshold" ] || return 0
    why="$1 has $((free >> 10)) MiB free, and $((($2 >> 20) + 1)) MiB are needed $3"
    [ "$free" -ge "$kib" ] || return 1
    why="$why, which leaves less than the kubelet's $limit of $((threshold >> 10)) MiB"
    if [ "$collection" != none ] && ! uses_uploads && ! unused=$(unused_images_kib 20); then
        unused=0 why="$why, and the container runtime does not list its unused images"
    fi
    if [ $((free + unused - kib)) -ge "$threshold" ]; then
        outcome="the node may report DiskPressure, and the kubelet may delete its $((unused >> 10)) MiB of unused images"
    elif ! in_recovery; then
        why="$why: $outcome; with a reserve, $(((threshold + kib + $(advised_reserve_kib) - free + 1023) >> 10)) MiB more are needed"
        return 1
    fi
    if [ "$_warned_of_pressure" != "$outcome" ]; then
        warn "$why: $outcome"
        _warned_of_pressure=$outcome
    fi
}
