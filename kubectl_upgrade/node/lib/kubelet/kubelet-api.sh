# Call the API server that this node's kubelet uses, with the kubelet's credentials.

include common kubeconfig

# kubelet_api PATH [CURL_ARGUMENT…]: request an API path such as /readyz, and set `answer` to the body of the response. If the request
# fails, set `why` to an error message and return 1.
kubelet_api() {
    local url code
    url=$(kubeconfig_value /etc/kubernetes/kubelet.conf server)$1
    shift
    call_api kubelet.conf "$@" "$url" && return
    why="the kubelet's request for $url failed: $(printf '%s' "$code $answer" | one_line)"
    return 1
}

# Set `node` to this node's name; or set `why` and return 1.
find_node_name() {
    kubelet_api /apis/authentication.k8s.io/v1/selfsubjectreviews --header 'Content-Type: application/json' \
        --data '{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}' || return 1
    node=$(printf '%s\n' "$answer" | sed -n 's/.*"username":"system:node:\([a-z0-9][a-z0-9.-]*\)".*/\1/p')
    if [ -z "$node" ]; then
        why="kubelet.conf does not authenticate as a node"
        return 1
    fi
}
