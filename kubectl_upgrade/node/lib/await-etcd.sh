# For actions that may begin while a node boots: its etcd starts later.

include etcd-member

# Wait for etcd, and set `status` to its answer. After a reboot etcd may start a minute later than this action.
await_member() {
    local looks
    looks=0
    until find_member && why="etcdctl endpoint status:" &&
        status=$(etcdctl 10 --command-timeout 8s endpoint status -w json); do
        looks=$((looks + 1))
        [ "$looks" -le 100 ] || fail "$why $status" \
            "see whether etcd runs and is healthy on this node (crictl ps --all, crictl logs), then apply again"
        [ "$looks" -gt 1 ] || say "waiting for etcd: $why $status"
        sleep 3
    done
}
