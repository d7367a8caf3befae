#!/bin/sh
# Test a pod on this worker, and require what worked in take-pod-baseline. The CNI plugin and kube-proxy may still be
# starting, so the whole test may take SECONDS. A part that is skipped is reported in a line `Not tried: …`, and is not a failure.
#
# Arguments: SECONDS, then `pod UID` if kube-scheduler has placed the pod here, `unschedulable`, or `skipped REASON…`.

. "${0%/*}/../lib/action.sh"
include test-pod test-pod-network

check_argument SECONDS "$1" '[1-9][0-9]{0,5}'
check_argument OUTCOME "${2-}" 'pod|unschedulable|skipped'
[ "$2" != pod ] || check_argument UID "${3-}" "$uid_pattern"
end=$(($(seconds_since_boot) + $1))

# After a late start, each part still gets a few attempts.
seconds_left() {
    local left
    left=$((end - $(seconds_since_boot)))
    echo $((left > 10 ? left : 10))
}

# not_tried PART WHY
not_tried() {
    report_not_tried "$(part_title "$1"): $2"
}

# regression WHAT WHERE_TO_LOOK
regression() {
    fail "$1, which worked on this node before the run: $why" \
        "check $2, then apply again. To continue without the test on this node, run there: sudo rm $baseline"
}

# The DNS pods that the drain evicted may be waiting for this very node.
dns_is_decided() {
    resolves_name && dns=ok && return 0
    unresolved=$why
    dns_has_no_ready_pod
}

if [ ! -e "$baseline" ]; then
    not_tried pod "this node has no baseline"
    exit 0
fi
ip_families=$(in_baseline kube-proxy)
if [ -n "$ip_families" ] && ! retry_for_exactly "$1" 1 kube_proxy_is_healthy "$ip_families"; then
    regression "kube-proxy fails its health check" "the log of the kube-proxy pod on this node"
fi
passed_baseline pod || exit 0
case $2 in
    skipped)
        shift 2
        not_tried pod "$*"
        exit 0
        ;;
    unschedulable)
        why="kube-scheduler does not place it here"
        regression "a test pod is not scheduled" "the node's taints, conditions and allocatable pods (kubectl describe node)"
        ;;
esac
pod_uid=$3
await_pod "$(seconds_left)" || regression "a test pod does not start" "the node's CNI plugin and container runtime (journalctl -u kubelet)"
service='' dns=''
if passed_baseline service; then
    retry_for_exactly "$(seconds_left)" 0.2 reaches_service "$(in_baseline service-address)" ||
        regression "a test pod cannot reach the Service kubernetes" "the pods of kube-proxy and of the CNI plugin on this node"
    service=ok
fi
if passed_baseline dns; then
    if ! retry_for_exactly "$(seconds_left)" 0.2 dns_is_decided; then
        why=$unresolved
        regression "a test pod cannot resolve a name" "CoreDNS, the kubelet's clusterDNS, and traffic from this node to pods on others"
    fi
    [ "$dns" = ok ] || not_tried dns "the cluster's DNS has no Ready pod at the moment"
fi
report_test_pod "$service" "$dns"
