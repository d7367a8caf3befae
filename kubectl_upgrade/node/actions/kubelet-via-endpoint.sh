#!/bin/sh
# Point this node's kubelet at the cluster's endpoint, HOST PORT, while kubeadm replaces the local etcd and API server. kubeadm is
# slower when the kubelet has no API server. Nothing changes if this node cannot use the endpoint.

. "${0%/*}/../lib/action.sh"
include kubelet-server before-stop endpoint etcd-quorum kubelet-health kubeconfig component-processes confirm-configuration

check_argument HOST "$1" '[A-Za-z0-9][A-Za-z0-9.:-]{0,252}'
check_argument PORT "$2" '[1-9][0-9]{0,4}'

skip() {
    info "$1: kubelet.conf is left unchanged, and kubeadm takes a minute or two longer"
    exit 0
}

case $1 in *:*) endpoint="https://[$1]:$2" ;; *) endpoint=https://$1:$2 ;; esac

server=$(server_of "$conf") || skip "$conf has no server of the form https://HOST:PORT"
with_server "$conf" "$endpoint" >/dev/null || skip "the server in $conf cannot be changed without changing another value"
if ! kubelet_keeps_static_pods; then
    # shellcheck disable=SC2046 # a list of words
    confirm_configuration $(local_components)
    quorum_holds || fail_for_quorum "restart the kubelet, which recreates the static pods"
fi
if [ ! -e "$server_record" ]; then
    [ "$server" != "$endpoint" ] || skip "the kubelet already uses $endpoint"
    is_local_address "$1"
    case $? in
        0) skip "$1 is an address of this node" ;;
        1) ;;
        *) skip "it is unknown whether $1 is an address of this node" ;;
    esac
    message=$(readyz_of "$endpoint")
    [ "$message" = ok ] || skip "$endpoint is not ready when queried from this node ($message)"
    printf '%s\n%s\n' "$server" "$endpoint" | save_state kubelet-server || exit 1
fi
[ "$server" = "$endpoint" ] || write_server "$endpoint"
info "restarting the kubelet with $endpoint instead of $(sed -n 1p "$server_record")"
if ! restart_kubelet; then
    kubelet_log
    message="$state, $restarts restarts, healthz: $healthz"
    restore_server
    restart_kubelet && remove_server_record
    fail "the kubelet did not become healthy with $endpoint: $message" \
        "fix the cause shown in its log above, then apply again; or plan with --no-kubelet-via-endpoint"
fi
info "the kubelet uses $endpoint until kubeadm has finished on this node"
