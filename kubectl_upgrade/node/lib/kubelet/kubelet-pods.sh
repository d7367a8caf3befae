# The static pods that this node's kubelet runs, according to the kubelet itself.

include static-pod kubelet-health common kubelet-config

# Print the kubelet's list of pods, then the HTTP status on a line of its own. The request uses the API server's client
# certificate. The serving certificate is not verified: it is usually self-signed, and the request stays on this node.
kubelet_pods() {
    local pki port kubelet_flags
    load_kubelet_flags
    pki=$(certificates_directory)
    port=$(kubelet_setting port port)
    curl -q --silent --show-error --insecure --noproxy '*' \
        --connect-timeout "$((3 * SLOWNESS))" --max-time "$((8 * SLOWNESS))" --write-out '\n%{http_code}' \
        --cert "$pki/apiserver-kubelet-client.crt" --key "$pki/apiserver-kubelet-client.key" \
        "https://$(local_host "$(kubelet_setting address address)"):${port:-10250}/pods" 2>&1 </dev/null
}

# Read the output of kubelet_pods, and print one line for each static pod, which starts like this:
#   {"metadata":{"name":"etcd-cp1","namespace":"kube-system","uid":"<32 hexadecimal digits>",
# Only static pods have a uid without dashes. Labels and annotations cannot imitate one, because quotes inside a string are escaped.
all_static_pods_of() {
    sed 's/{"metadata":{"name":/\n&/g' | grep -E '^[{]"metadata":[{]"name":"[a-z0-9.-]+","namespace":"[a-z0-9-]+","uid":"[0-9a-f]{32}",'
}

# The same for those of the control plane.
static_pods_of() {
    all_static_pods_of | grep '^[^,]*,"namespace":"kube-system",.*"tier":"control-plane"'
}
