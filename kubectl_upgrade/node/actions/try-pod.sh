#!/bin/sh
# Test a pod on this worker, and require what worked in take-pod-baseline. The CNI plugin and kube-proxy may still be
# starting, so the whole test may take SECONDS. A part that is skipped is reported in a line `Not tried: …`, and is not a failure.
#
# Arguments: SECONDS, then `pod UID` if kube-scheduler has placed the pod here, `unschedulable`, or `skipped REASON…`.

# The client creates and deletes the pod. This script tests four parts in order: kube-proxy is healthy, the pod starts, it reaches a
# Service, and it resolves a name. The file `baseline` says which of them worked before the run, and passed_baseline reports one that
# did not as skipped. The tests are in test-pod-network.sh, and each one that fails leaves its reason in `why`.

. "${0%/*}/../lib/action.sh"
include test-pod test-pod-network

# seconds_until DEADLINE: at least 10, so that each part still gets a few attempts after a late start.
seconds_until() {
    local left
    left=$(($1 - $(seconds_since_boot)))
    echo $((left > 10 ? left : 10))
}

# skip_part PART REASON
skip_part() {
    report_not_tried "$(part_title "$1"): $2"
}

# fail_as_regression WHAT REASON WHERE_TO_LOOK
fail_as_regression() {
    fail "$1, which worked on this node before the run: $2" \
        "check $3, then apply again. To continue without the test on this node, run there: sudo rm $baseline"
}

# require_kube_proxy SECONDS: the baseline has a number of IP families only if kube-proxy was healthy.
require_kube_proxy() {
    local ip_families
    ip_families=$(in_baseline kube-proxy)
    if [ -n "$ip_families" ] && ! retry_for_exactly "$1" 1 kube_proxy_is_healthy "$ip_families"; then
        fail_as_regression "kube-proxy fails its health check" "$why" "the log of the kube-proxy pod on this node"
    fi
}

# require_pod UID SECONDS
require_pod() {
    await_pod "$1" "$2" ||
        fail_as_regression "a test pod does not start" "$why" "the node's CNI plugin and container runtime (journalctl -u kubelet)"
}

# require_service SECONDS
require_service() {
    retry_for_exactly "$1" 0.2 reaches_service "$(in_baseline service-address)" ||
        fail_as_regression "a test pod cannot reach the Service kubernetes" "$why" \
            "the pods of kube-proxy and of the CNI plugin on this node"
}

# require_dns SECONDS: returns 1 if the part is skipped.
require_dns() {
    retry_for_exactly "$1" 0.2 resolves_or_dns_is_down ||
        fail_as_regression "a test pod cannot resolve a name" "$why" \
            "CoreDNS, the kubelet's clusterDNS, and traffic from this node to pods on others"
    [ -n "$why" ] || return 0
    skip_part dns "the cluster's DNS has no Ready pod at the moment"
    return 1
}

# A DNS without Ready pods is no regression, because those that the drain evicted may be waiting for this very node.
# Afterwards, `why` is empty if the name was resolved. The subshell keeps the second test from overwriting it.
resolves_or_dns_is_down() {
    why=''
    resolves_name || (dns_has_no_ready_pod)
}

check_argument SECONDS "$1" '[1-9][0-9]{0,5}'
check_argument OUTCOME "${2-}" 'pod|unschedulable|skipped'
[ "$2" != pod ] || check_argument UID "${3-}" "$uid_pattern"
seconds=$1 scheduling=$2
shift 2
deadline=$(($(seconds_since_boot) + seconds))

if [ ! -e "$baseline" ]; then
    skip_part pod "this node has no baseline"
    exit 0
fi
require_kube_proxy "$seconds"
passed_baseline pod || exit 0
case $scheduling in
    skipped)
        skip_part pod "$*"
        exit 0
        ;;
    unschedulable)
        fail_as_regression "a test pod is not scheduled" "kube-scheduler does not place it here" \
            "the node's taints, conditions and allocatable pods (kubectl describe node)"
        ;;
    pod) require_pod "$1" "$(seconds_until "$deadline")" ;;
esac
service='' dns=''
if passed_baseline service && require_service "$(seconds_until "$deadline")"; then service=ok; fi
if passed_baseline dns && require_dns "$(seconds_until "$deadline")"; then dns=ok; fi
report_test_pod "$service" "$dns"
