# The health of kube-controller-manager and kube-scheduler, requested as the kubelet's probes do, and the static pods that this
# kubelet runs. The kubelet itself is queried, because a mirror pod in the API may be out of date.

include common kubelet-pods static-pod

# health COMPONENT DEFAULT_PORT: print the component's answer to /readyz, or to /healthz if it does not serve that, or the error.
health() {
    local port url message
    if [ ! -e "$manifests/$1.yaml" ]; then
        echo "no $manifests/$1.yaml on this node"
        return
    fi
    port=$(manifest_flag "$1" secure-port)
    url=https://$(local_host "$(manifest_flag "$1" bind-address)"):${port:-$2}
    # a scheduler may be healthy and schedule nothing; the controller manager and older schedulers have no /readyz
    message=$(probe "$url/readyz")
    case $message in *"not found"* | *orbidden*) probe "$url/healthz" ;; *) echo "$message" ;; esac
}

probe() {
    curl -q --silent --show-error --insecure --noproxy '*' \
        --connect-timeout "$((3 * SLOWNESS))" --max-time "$((5 * SLOWNESS))" "$1" 2>&1 </dev/null | one_line 300
}

echo "health kube-controller-manager $(health kube-controller-manager 10257)"
echo "health kube-scheduler $(health kube-scheduler 10259)"
answer=$(kubelet_pods)
code=$(printf '%s\n' "$answer" | tail -n 1)
pods=$(printf '%s\n' "$answer" | static_pods_of)
if [ "$code" = 200 ] && [ -n "$pods" ]; then
    printf '%s\n' "$pods" | sed 's/^/static-pod /'
    echo "kubelet answers"
elif [ "$code" = 200 ]; then
    echo "kubelet 200 with no static pod of the control plane"
else
    echo "kubelet $code $(printf '%s\n' "$answer" | sed '$d' | one_line 300)"
fi
