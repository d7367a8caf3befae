# Is there room for what an action is about to write?

no_room="make room on the disk of this node, then apply again"

# need_room FOLDER BYTES WHAT_FOR
need_room() {
    local free
    free=$(($(df -Pk "$1" | awk 'NR == 2 { print $4 }') * 1024))
    [ "$free" -ge "$2" ] || fail "$1 has $((free >> 20)) MiB free, and $((($2 >> 20) + 1)) MiB are needed $3" "$no_room"
}
