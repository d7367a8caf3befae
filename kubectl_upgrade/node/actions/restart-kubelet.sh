#!/bin/sh
# Restart the kubelet so that VERSION (v1.35.4) runs, and wait until it is healthy. Containers keep running, except that a kubelet
# of another minor recreates the static pods, because their uids change. If the new kubelet fails, the previous one is reinstalled
# where FAMILY (apt) has kept it, and the action still fails.

. "${0%/*}/../lib/action.sh"
include kubelet-health before-stop kubelet-revert blocked-process etcd-leader etcd-quorum virtual-ip-move other-containers sandbox-image
include suspension component-processes confirm-configuration

check_argument VERSION "$1" "v$version_pattern"
check_argument FAMILY "$2" '[a-z]+'

can_revert=yes
include_package_family "$2" || can_revert=no

# restart [back]: restart the kubelet. If that recreates the static pods, first check that they can start again and that etcd keeps
# its quorum. `back` is the return to the previous kubelet, which is recovery, so it skips these checks.
restart() {
    systemctl daemon-reload || fail "systemctl daemon-reload failed" "$fix_error_above"
    if kubelet_keeps_static_pods; then
        :
    elif [ "${1-}" = back ]; then
        transfer_leadership
    else
        require_sandbox_image
        # shellcheck disable=SC2046 # a list of words
        confirm_configuration $(local_components)
        before_etcd_stops || fail_for_quorum "restart the kubelet, which recreates the static pods"
    fi
    info "restarting the kubelet"
    if running_kubelet >/dev/null && ! kubelet_keeps_static_pods && [ -n "$(other_containers all)" ] &&
        begin_suspension kubelet start_stopped_kubelet; then
        restart_without_overlap
    else
        systemctl restart kubelet || fail "systemctl restart kubelet failed" "$fix_error_above"
    fi
}

# Stop the other containers of static pods while no kubelet runs, so that they do not run beside their new copies
# (other-containers.sh).
restart_without_overlap() {
    systemctl stop kubelet
    other_containers all | stop_containers
    start_stopped_kubelet
    end_suspension kubelet
}

binary=$(kubelet_binary)
if is_kubelet_wrapper "$binary"; then
    fail "cannot find the kubelet's binary: the kubelet is not running, and its unit starts the wrapper script $binary" \
        "change the unit to start the kubelet binary directly, then apply again"
fi
message=$("$binary" --version 2>&1)
[ "$message" = "Kubernetes $1" ] || fail "the kubelet on disk is $message, not $1" \
    "install kubelet ${1#v} on this node as $binary, then apply again"
command -v curl >/dev/null ||
    fail "curl is not installed on this node, and is needed for the kubelet's health check" "install curl, then apply again"

restart
if await_stable_kubelet 3; then
    await_apiserver_stop 20
    resume_virtual_ip
    info "kubelet $1 is active (healthz: $healthz)"
    exit 0
fi
kubelet_log
# shellcheck disable=SC2046 # a list of numbers
blocked=$(blocked_on kubelet $(pids_named kubelet))
why="kubelet $1 does not stay up: $state, $restarts restarts, healthz: $healthz${blocked:+; $blocked}"
old=
{ [ "$can_revert" = yes ] && revert_kubelet "$2"; } || fail "$why" "fix the cause shown in its log above, then apply again"

restart back
if await_stable_kubelet 3; then
    fail "$why. The previous kubelet $old was reinstalled and is healthy" \
        "fix the cause shown in the new kubelet's log above, then apply again to reinstall $1"
fi
kubelet_log
fail "$why; nor does the previous kubelet $old, which was reinstalled: $state, $restarts restarts, healthz: $healthz" \
    "fix the cause shown in their logs above, then apply again"
