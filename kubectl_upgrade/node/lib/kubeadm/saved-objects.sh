# Call this node's API server as an administrator, and save the API objects that kubeadm changes in an upgrade.

include kubeconfig local-apiserver

apps=/apis/apps/v1/namespaces/kube-system
# Where save_objects writes, relative to its directory. In a backup's archive it is among the kubelet's files, which a recovery omits.
objects_file=var/lib/kubelet/upgrade-cp-objects
# shellcheck disable=SC2034 # not every script uses it
fix_apiserver="check that the API server on this node is healthy, then apply again"

# request_as_admin CURL_ARGUMENT…: send a request with admin.conf. Sets `code` to the HTTP status and `answer` to the body, and returns 1
# unless the request has succeeded.
request_as_admin() {
    call_api admin.conf --max-time "$((20 * SLOWNESS))" "$@"
}

# Wait until this node's API server is ready, and set `server` to its URL. After a reboot, an action may start before it.
await_apiserver() {
    local attempts=0 answer code
    server=$(local_apiserver) || fail "this node has no API server" "check its manifest, then apply again"
    until local_apiserver_is_ready; do
        attempts=$((attempts + 1))
        [ "$attempts" -le "$((100 * SLOWNESS))" ] ||
            fail "the API server on this node is not ready: $(printf '%s' "$answer $code" | one_line 300)" \
                "read its log in /var/log/pods/kube-system_kube-apiserver-*/, then apply again"
        [ "$attempts" -gt 1 ] || info "waiting for the API server on this node"
        sleep 3
    done
}

# save_objects DIRECTORY [ATTEMPTS]: write a line `API_PATH JSON` for each of these objects that exists to DIRECTORY/$objects_file. After
# ATTEMPTS failed requests in total, 10 by default, or if the API server cannot be called at all, set `why` to the reason and return 1.
save_objects() {
    local saved="$1/$objects_file" server failures=0 path answer code
    mkdir -p "${saved%/*}" && true >"$saved" || return 1
    why=$(local_apiserver 2>&1) || return 1
    server=$why why="no /etc/kubernetes/admin.conf on this node"
    [ -e /etc/kubernetes/admin.conf ] || return 1
    for path in "$config_maps/kubeadm-config" "$config_maps/kubelet-config" "$config_maps/kube-proxy" "$config_maps/coredns" \
        "$apps/daemonsets/kube-proxy" "$apps/deployments/coredns"; do
        # A busy API server refuses requests for a while, and one that is starting does not authorize its administrator yet.
        until request_as_admin "$server$path"; do
            case $code:$answer in 404:*'"reason":"NotFound"'*) continue 2 ;; esac
            failures=$((failures + 1))
            why="$path: $(printf '%s' "$answer $code" | tr '\n' ' ' | sed 's/.*"message":"\(.*\)","reason".*/\1/; s/\\//g' | cut -c 1-300)"
            if [ "$failures" -ge "${2:-10}" ]; then
                rm "$saved"
                return 1
            fi
            sleep 3
        done
        printf '%s %s\n' "$path" "$(printf '%s\n' "$answer" | head -n 1)" >>"$saved"
    done
}
