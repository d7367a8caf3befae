#!/bin/sh
# Point this node's kubelet at the API server that it used before kubelet-via-endpoint.

lib=${0%/*}/../lib
. "$lib/action.sh"
include endpoint kubelet-health kubelet-server

if [ ! -e "$kept" ]; then
    say "nothing to restore: this run did not change which server the kubelet talks to"
    exit 0
fi
restore_server
server=$(server_of "$conf")
said=$(ready_at "$server")
[ "$said" = ok ] || say "$server is not ready yet ($said); the kubelet waits for it"
# also when kubeadm has restored the file: the running kubelet read it before that
say "restarting the kubelet"
if ! restart_kubelet; then
    kubelet_log
    fail "the kubelet did not get healthy: $state, $restarts restarts, healthz: $healthz" \
        "fix the cause shown in its log above, then apply again"
fi
forget_original_server
say "the kubelet talks to $server"
