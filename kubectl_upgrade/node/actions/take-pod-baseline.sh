#!/bin/sh
# Before anything changes, record what a test pod can do on this worker: try-pod requires only that. A part that does not work
# is reported in a line `Not tried: …`, and is not a failure.
#
# Arguments: `pod UID NAMESPACE TAINT_ID…` if kube-scheduler has placed the pod here, or `skipped REASON…`.

. "${0%/*}/../lib/action.sh"
include test-pod test-pod-network

# outcome COMMAND…: print `ok` if it succeeds, or why it does not.
outcome() {
    if "$@"; then echo ok; else echo "$why"; fi
}

# keeps_working COMMAND…: some CNI plugins enforce NetworkPolicies only a moment after a pod has started, so one success is not enough.
keeps_working() {
    retry_for 4 0.2 "$@" && sleep 0.5 && "$@" && sleep 0.5 && "$@"
}

# no_pod WHY: record that no pod could be tested, report that as not tried, and end the action.
no_pod() {
    printf 'pod %s\nkube-proxy %s\n' "$1" "$ip_families" | save_state pod-baseline || exit 1
    passed_baseline pod
    exit 0
}

check_argument OUTCOME "${1-}" 'pod|skipped'
ip_families=$(kube_proxy_is_healthy 0 && ip_families_with last)
if [ "$1" != pod ]; then
    shift && no_pod "$*"
fi
check_argument UID "${2-}" "$uid_pattern"
check_argument NAMESPACE "${3-}" '[a-z0-9-]{1,63}'
pod_uid=$2 namespace=$3
shift 3
for taint; do check_argument TAINT_ID "$taint" '[0-9a-f]{12}'; done

await_pod "$pod_uid" "$((30 * SLOWNESS))" || no_pod "$why"
service_address=$(find_service_address)
service=$(outcome keeps_working reaches_service "$service_address")
dns=ok
keeps_working resolves_name || dns=$why
save_state pod-baseline <<END
pod ok
service $service
service-address $service_address
dns $dns
kube-proxy $ip_families
namespace $namespace
taints $*
END
report_test_pod "$service" "$dns"
passed_baseline service
passed_baseline dns
exit 0
