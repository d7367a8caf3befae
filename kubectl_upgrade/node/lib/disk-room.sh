# Checking free space before an action writes.

no_room="free up disk space on this node, then apply again"

# need_room DIRECTORY BYTES PURPOSE
need_room() {
    local free
    free=$(($(df -Pk "$1" | awk 'NR == 2 { kib = $4 } END { printf "%.0f", kib }') * 1024))
    [ "$free" -ge "$2" ] || fail "$1 has $((free >> 20)) MiB free, and $((($2 >> 20) + 1)) MiB are needed $3" "$no_room"
}
