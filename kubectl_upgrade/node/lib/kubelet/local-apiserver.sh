# Query the API server on this node at its own address, bypassing any load balancer.

include common kubeconfig probe-cache static-pod

# Print its URL according to its manifest. Returns 1 after printing an error.
local_apiserver() {
    cached local-apiserver _local_apiserver
}

_local_apiserver() (
    manifest=$manifests/kube-apiserver.yaml
    [ -e "$manifest" ] || die "no $manifest on this node"
    arguments=$(manifest_value kube-apiserver word)
    address=$(printf '%s\n' "$arguments" | flag_value advertise-address)
    port=$(printf '%s\n' "$arguments" | flag_value secure-port)
    [ -n "$address" ] || die "no --advertise-address in $manifest"
    echo "https://$(local_host "$address"):${port:-6443}"
)

# Print a value for curl's --connect-to, such as ::127.0.0.1:, that reaches the API server at the address it listens on. Such a request is
# not blocked while connection-hold.sh holds back other clients, even if the advertised address is behind NAT.
over_loopback() {
    echo "::$(local_host "$(manifest_flag kube-apiserver bind-address)"):"
}

# Does this node's API server answer /readyz with ok? Sets `server` to its URL, `code` to the HTTP status and `answer` to the body.
local_apiserver_is_ready() {
    server=$(local_apiserver 2>/dev/null) && call_api kubelet.conf --max-time "$((4 * SLOWNESS))" "$server/readyz" && [ "$answer" = ok ]
}

# query_apiserver USER URL SECONDS: print the answer's body, then its HTTP code on a line of its own. USER is kubelet.conf
# or admin.conf. The kubelet's user may read kubeadm-config, /readyz and /version; only an administrator /metrics.
# apiserver-kubelet-client.crt has lacked those permissions since kubeadm 1.33.12, 1.34.8, 1.35.5 and 1.36.1.
query_apiserver() {
    curl_as "/etc/kubernetes/$1" --connect-timeout "$((3 * SLOWNESS))" --max-time "$(($3 * SLOWNESS))" --write-out '\n%{http_code}' "$2"
}
