# What the test pod can do on the network. `pause` has no tools, so the node's own run in the pod's network namespace.
# Functions that return 1 leave the reason in `why`.

include kubelet-api test-pod

# One line for each part of the test: `pod`, `service` or `dns`, then `ok` or why it failed. If the pod has started, also
# `service-address HOST:PORT`, its `namespace`, and the IDs of the node's `taints`. The fact pod-test reads this file too.
# If kube-proxy was healthy, the line `kube-proxy` has the number of IP families that it had synced.
baseline=$UPGRADE_CP_KEEP/pod-baseline

# in_pod_network PROGRAM…: run it in the network namespace of `pod_pid`, which find_pod_process has set.
in_pod_network() {
    timeout "$((10 * SLOWNESS))" nsenter "--net=/proc/$pod_pid/ns/net" "$@" </dev/null
}

# pod_is_running UID: succeed if the pod has a process and an IP address, and set `pod_address` to that address.
pod_is_running() {
    find_pod_process "$1" || return 1
    pod_address=$(in_pod_network ip -o address show scope global 2>/dev/null | awk '{ sub("/.*", "", $4); print $4; exit }')
    [ -n "$pod_address" ]
}

# await_pod UID SECONDS: wait until the pod runs and has an IP address. On failure, `why` has the reason.
await_pod() {
    retry_for_exactly "$2" 0.2 pod_is_running "$1" && return 0
    if find_pod_process "$1"; then
        why="it runs without an IP address"
    else
        why=$(kubelet_error "$1" $(($2 + 30))) || why="the kubelet did not start it within $2 s and logged no error"
    fi
    return 1
}

# pod_variable NAME: print an environment variable of the pod's process.
pod_variable() {
    tr '\0' '\n' <"/proc/$pod_pid/environ" | sed -n "s/^$1=//p"
}

# Print HOST:PORT of the Service `kubernetes`, as the kubelet passes it to every container.
find_service_address() {
    local host
    host=$(pod_variable KUBERNETES_SERVICE_HOST)
    case $host in *:*) host="[$host]" ;; esac
    echo "$host:$(pod_variable KUBERNETES_SERVICE_PORT)" | grep -Ex '([0-9.]+|\[[0-9a-f:]+\]):[0-9]+'
}

# reaches_service HOST:PORT: succeed if the pod gets a response from there. Any HTTP status counts, and no credentials are sent. On
# failure, `why` has the reason.
reaches_service() {
    if [ -z "$1" ]; then
        why="the kubelet did not pass the Service's address to the pod"
        return 1
    fi
    why=$(in_pod_network curl -q --silent --show-error --globoff --insecure --noproxy '*' \
        --connect-timeout "$((2 * SLOWNESS))" --max-time "$((5 * SLOWNESS))" \
        --output /dev/null "https://$1/livez" 2>&1) && return 0
    why=$(printf '%s' "$why" | one_line)
    return 1
}

# Look up the Service `kubernetes` at the name servers of the pod. Sets `name` to its full name. On failure, `why` has the reason.
resolves_name() {
    local resolver domain servers
    resolver=$(timeout "$((5 * SLOWNESS))" cat "/proc/$pod_pid/root/etc/resolv.conf" 2>/dev/null)
    # Take the cluster's domain from a line such as `search default.svc.cluster.local svc.cluster.local cluster.local`.
    domain=$(printf '%s\n' "$resolver" | sed -n 's/^search [a-z0-9-]*\.svc\.\([A-Za-z0-9.-]*\).*/\1/p')
    servers=$(printf '%s\n' "$resolver" | grep -Ex 'nameserver [0-9A-Fa-f.:]+')
    if [ -z "$domain" ] || [ -z "$servers" ]; then
        why="the pod's resolv.conf does not point to the cluster's DNS"
        return 1
    fi
    name=kubernetes.default.svc.${domain%.}
    printf '%s\noptions timeout:%s attempts:1\n' "$servers" "$SLOWNESS" >"$UPGRADE_CP_KEEP/pod-resolv.conf"
    # shellcheck disable=SC2016 # the inner shell expands these
    in_pod_network unshare --mount /bin/sh -c 'mount --bind "$1" /etc/resolv.conf && exec getent -s dns hosts "$2."' \
        sh "$UPGRADE_CP_KEEP/pod-resolv.conf" "$name" >/dev/null 2>&1 && return 0
    why="no address for $name from $(printf '%s\n' "$servers" | one_line)"
    return 1
}

# Is the cluster's DNS Service known to have no Ready pod? kubespray calls it coredns.
dns_has_no_ready_pod() {
    local dns_service
    for dns_service in kube-dns coredns; do
        if kubelet_api "/api/v1/namespaces/kube-system/endpoints/$dns_service"; then
            case $answer in *'"addresses":['*) return 1 ;; *) return 0 ;; esac
        fi
    done
    return 1
}

ask_kube_proxy() {
    curl -q --silent --show-error --fail --globoff --noproxy '*' --max-time "$((2 * SLOWNESS))" "http://$1" </dev/null
}

# In an IPv6 cluster, kube-proxy serves its metrics only on ::1.
kube_proxy_metrics() {
    ask_kube_proxy 127.0.0.1:10249/metrics || ask_kube_proxy '[::1]:10249/metrics'
}

# ip_families_with last|last_queued: print for how many IP families kube-proxy has completed or queued a sync. 0 without metrics.
ip_families_with() {
    kube_proxy_metrics 2>/dev/null | grep -c "^kubeproxy_sync_proxy_rules_$1_timestamp_seconds\S* [1-9]"
}

# kube_proxy_is_healthy FAMILIES: a new kube-proxy passes /livez even if it cannot write any rules, so it must also have synced
# this many IP families, or all that it has. /healthz would fail while the Node is being deleted. On failure, `why` has the reason.
kube_proxy_is_healthy() {
    why=$(ask_kube_proxy 127.0.0.1:10256/livez 2>&1 >/dev/null) || return 1
    why="its metrics show an IP family whose rules it has never written"
    [ "$(ip_families_with last)" -ge "$1" ] || [ "$(ip_families_with last)" -ge "$(ip_families_with last_queued)" ]
}

# in_baseline KEY: print the rest of the line in $baseline that starts with KEY.
in_baseline() {
    sed -n "s/^$1 //p" "$baseline" 2>/dev/null
}

# part_title PART
part_title() {
    case $1 in
        pod) echo "starting a pod" ;;
        service) echo "reaching a Service" ;;
        dns) echo "resolving a name" ;;
    esac
}

# passed_baseline PART: succeed if this part of the test passed in the baseline. Otherwise report that it is skipped, and why.
passed_baseline() {
    local result
    result=$(in_baseline "$1")
    [ "$result" != ok ] || return 0
    report_not_tried "$(part_title "$1"), which did not work in the baseline: $result"
    return 1
}

# report_test_pod SERVICE DNS: each is `ok` if that part passed.
report_test_pod() {
    local parts
    parts="got the IP address $pod_address"
    [ "$1" != ok ] || parts="$parts, reached the Service kubernetes"
    [ "$2" != ok ] || parts="$parts, resolved $name"
    report_tried "a test pod $parts"
}
