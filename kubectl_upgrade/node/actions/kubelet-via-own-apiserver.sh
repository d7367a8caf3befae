#!/bin/sh
# Point this node's kubelet at the API server that it used before kubelet-via-endpoint.

. "${0%/*}/../lib/action.sh"
include endpoint kubelet-health kubelet-server

if [ ! -e "$server_record" ]; then
    info "nothing to restore: this run did not change the kubelet's API server"
    exit 0
fi
restore_server
server=$(server_of "$conf")
message=$(readyz_of "$server")
[ "$message" = ok ] || info "$server is not ready yet ($message); the kubelet waits for it"
# also when kubeadm has restored the file: the running kubelet read it before that
info "restarting the kubelet"
if ! restart_kubelet; then
    kubelet_log
    fail "the kubelet did not become healthy: $state, $restarts restarts, healthz: $healthz" \
        "fix the cause shown in its log above, then apply again"
fi
remove_server_record
info "the kubelet uses $server"
