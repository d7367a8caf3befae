# Wait for etcd, in actions that may start while the node is still booting.

include etcd-member

etcd_logs='/var/log/pods/kube-system_etcd-*/'

# await_member [COMMAND…]: wait for this node's etcd member, and set `status` to the JSON of `etcdctl endpoint status`. After a
# reboot, etcd may start a minute after the action. Fails the action after 100 attempts, or more on a slow node; COMMAND runs
# between them. `why` names what was tried last, and `status` then has etcdctl's error, if it ran.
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
