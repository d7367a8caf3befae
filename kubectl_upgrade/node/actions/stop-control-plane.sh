#!/bin/sh
# Stop the kubelet, etcd and the other components, and keep them stopped through a reboot. Other containers keep running.
# With `if-broken`, refuse if the etcd member is healthy. Reports its database's revision, and then that of the last restore.

. "${0%/*}/../lib/action.sh"
include component-processes repair repair-data repair-database repair-member

# Succeed if the member has quorum, has the cluster's data, and has no CORRUPT alarm, which is number 2 in etcdctl's JSON.
has_recovered() {
    member_is_healthy && ! member_is_empty && ! printf '%s' "$alarms" | grep -q '"alarm":2'
}

stop_components() {
    local component
    for component in $kubernetes_components; do
        pids_of "$component" | xargs -r kill -KILL 2>/dev/null
    done
    stop_component etcd 2
    # The container runtime may still be starting a container for the kubelet.
    sleep 0.5
    etcd_is_stopped && [ -z "$(pids_of kube-apiserver)" ]
}

check_argument WHEN "${1-}" 'if-broken|always'
if [ "$1" = if-broken ] && [ ! -e "$kubelet_hold" ] && has_recovered; then
    fail "this node's etcd member has recovered, so it was not stopped" "$fix_plan_again"
fi
settle_interrupted_upgrade
(
    umask 022
    mkdir -p "${kubelet_hold%/*}" || exit
    cat >"$kubelet_hold.new" <<HOLD || exit
# kubectl upgrade-cp is replacing this node's etcd data, and removes this file afterwards. Do not remove it yourself: etcd could then
# form a second cluster. Apply the repair plan again, or create a new one with: kubectl upgrade-cp plan --repair
[Unit]
ConditionPathExists=!$kubelet_hold
HOLD
    commit_file "$kubelet_hold.new" "$kubelet_hold" && flush /etc/systemd/system
) || fail_to_write "$kubelet_hold"
{ systemctl daemon-reload && systemctl stop kubelet; } || fail "cannot stop the kubelet" "$fix_error_above"
pod_logs=$(find_pod_logs)
retry_for 60 0.5 stop_components || fail "etcd or the API server is still running after 60 s" "reboot this node, then apply again"
report_revision "$(database_revision "$member_dir/snap/db" || echo 0)"
report_revision "$(cat "$repair_records/revision" 2>/dev/null || echo 0)"
