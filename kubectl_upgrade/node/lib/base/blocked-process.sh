# Say what a process that hangs without an error is blocked on.

include common

# _blocked_threads PID…: print the ID of each thread that sleeps uninterruptibly or waits for a file server, and the kernel function that
# it waits in (its wchan), or 0 if that is unknown.
_blocked_threads() {
    local pid thread channel
    for pid in "$@"; do
        for thread in "/proc/$pid/task/"*; do
            channel=$(cat "$thread/wchan" 2>/dev/null)
            case $channel in
                rpc_* | nfs* | fuse_* | request_wait_answer | ceph_*) ;;
                *) grep -qs '^State:.D' "$thread/status" || continue ;;
            esac
            echo "${thread##*/} ${channel:-0}"
        done
    done
}

# _hung_mounts: print `PATH (TYPE)` for each network or FUSE mount that does not answer. It starts a `stat` for each in the background,
# and reports those that still run two seconds later; a process that has exited has no command line. Such a request may be impossible to
# kill, so this never waits for one.
_hung_mounts() {
    local requests pid mount type
    requests=$(awk '$3 ~ /^(nfs4?|cifs|smb3|ceph|lustre|9p|fuse|fuse\..*)$/ { print $2, $3 }' /proc/self/mounts | sort -u | head -n 200 |
        while read -r mount type; do
            # The kernel writes special characters as three octal digits.
            stat -f "$(printf '%b' "$(printf '%s' "$mount" | sed 's/\\/\\0/g')")" </dev/null >/dev/null 2>&1 &
            printf '%s\n' "$! $mount ($type)"
        done)
    [ -n "$requests" ] || return 0
    sleep "$((2 * SLOWNESS))"
    printf '%s\n' "$requests" | while read -r pid mount; do
        grep -aqs '^stat' "/proc/$pid/cmdline" || continue
        kill -KILL "$pid" 2>/dev/null
        printf '%s\n' "$mount"
    done
}

# blocked_on NAME PID…: print one line that says what the processes of the component NAME are blocked on, or nothing if they do not seem
# to be blocked. A kubelet reads every mount of the node when it starts, so a mount that hangs is always named for it.
blocked_on() {
    local name="$1" before channels mounts='' count
    shift
    before=$(_blocked_threads "$@")
    channels=
    if [ -n "$before" ]; then
        # Ordinary disk access ends within this time.
        sleep 1
        channels=$(_blocked_threads "$@" | grep -Fx "$before" | sed 's/.* //; s/^0$/an unknown function/' | sort -u | paste -s -d ,)
    fi
    if [ "$name" = kubelet ] || [ -n "$channels" ]; then
        mounts=$(_hung_mounts)
    fi
    {
        [ -z "$channels" ] || echo "it is blocked in the kernel, in $channels"
        count=$(printf '%s' "$mounts" | grep -c .)
        [ "$count" != 1 ] || printf '%s\n' "the mount $mounts does not respond"
        [ "$count" -le 1 ] || printf '%s\n' "the mount $(printf '%s\n' "$mounts" | head -n 1) does not respond, nor do $((count - 1)) more"
    } | sed '$!s/$/;/' | one_line
}
