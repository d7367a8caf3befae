#!/bin/sh
# Install the client certificate that the client sends in base64, restart the kubelet of NODE, and wait until it renews its Lease.

. "${0%/*}/../lib/action.sh"
include kubeconfig repair repair-kubelet repair-messages

# Set `renewed` to the time in the node's Lease, which is empty if it has none.
read_lease() {
    call_api kubelet.conf "$server/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/$1" || [ "$code" = 404 ] || return 1
    renewed=$(printf '%s' "$answer" | sed -n 's/.*"renewTime":"\([^"]*\)".*/\1/p')
}

lease_is_renewed() {
    read_lease "$1" && [ "$renewed" != "$before" ]
}

check_argument NODE "${1-}" "$node_name_pattern"
make_scratch certificates
receive_message "$scratch/message"
send_reply </dev/null
settle_interrupted_upgrade
base64 -d "$scratch/message" >"$scratch/pem"
install_kubelet_certificate "$scratch/pem"
server=$(kubeconfig_value /etc/kubernetes/kubelet.conf server)
systemctl restart kubelet || fail "cannot restart the kubelet" "see journalctl -u kubelet on this node, then apply again"
retry_for 120 1 read_lease "$1" ||
    fail "the kubelet has a new certificate, but cannot use $server: $(printf '%s' "$answer" | one_line 300)" \
        "check the load balancer, then apply again"
before=$renewed
retry_for 120 0.5 lease_is_renewed "$1" ||
    fail "the kubelet has a new certificate, but has not renewed its Lease for 120 s" \
        "see journalctl -u kubelet on this node, then apply again"
