# Wait for etcd, in actions that may start while the node is still booting.

include etcd-member

etcd_logs='/var/log/pods/kube-system_etcd-*/'

# await_member [COMMAND…]: wait for this node's etcd member, and set `status` to its endpoint status. After a reboot it may start a minute
# after the action. `why` is the start of an error message about that status. The command runs before each pause.
# shellcheck disable=SC2120 # the command is optional
await_member() {
    local attempts=0
    until status='' && find_member && why="etcdctl endpoint status:" &&
        status=$(etcdctl 8 endpoint status -w json); do
        attempts=$((attempts + 1))
        [ "$attempts" -le "$((100 * SLOWNESS))" ] || fail "$why $status" "check etcd's log on this node ($etcd_logs), then apply again"
        [ "$attempts" -gt 1 ] || info "waiting for etcd: $why $status"
        "$@"
        sleep 3
    done
}
