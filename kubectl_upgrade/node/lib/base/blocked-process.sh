# Say what a process that hangs without an error is blocked on.

include common

# _blocked_threads PID…: print `THREAD FUNCTION` for each thread that sleeps uninterruptibly, or waits for a file server.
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

# _hung_mounts: print the network and FUSE mounts that do not answer. A request to one may be impossible to kill, so this never
# waits for one. A process that has exited has no command line.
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

# blocked_on NAME PID…: print one line, or nothing if the process does not seem to be blocked. A kubelet reads every mount of the
# node when it starts, so a mount that hangs is always named for it.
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
