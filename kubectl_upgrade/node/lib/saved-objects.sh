# What kubeadm keeps in the API and changes in an upgrade, saved beside its files.

include kubeconfig own-apiserver

core=/api/v1/namespaces/kube-system/configmaps
apps=/apis/apps/v1/namespaces/kube-system
kubeadms_objects="$core/kubeadm-config $core/kubelet-config $core/kube-proxy $core/coredns $apps/daemonsets/kube-proxy $apps/deployments/coredns"
# in the archive it lies with the files of the kubelet, which a recovery leaves out
objects_file=var/lib/kubelet/upgrade-cp-objects
# An API server that is busy refuses for a while, and one that starts does not know its administrator yet: how many refusals are
# too many, and the pause after each
most_asked=10
pause_seconds=3

# as_administrator URL ARGUMENT…: print the answer, compact as every client but curl gets it, then its HTTP code.
as_administrator() {
    curl_as /etc/kubernetes/admin.conf --user-agent upgrade-cp --connect-timeout 3 --max-time 20 --write-out '\n%{http_code}' "$@"
}

# Set `server` to this node's API server as soon as it is ready. After a reboot it starts later than an action.
await_apiserver() {
    local looks
    server=$(own_apiserver) || fail "this node has no API server to ask" "see its manifest, then apply again"
    looks=0
    until answer=$(ask_apiserver kubelet.conf "$server/readyz" 4 | tr '\n' ' ') && [ "$answer" = 'ok 200' ]; do
        looks=$((looks + 1))
        [ "$looks" -le 100 ] || fail "the API server on this node is not ready: $(printf '%s' "$answer" | cut -c 1-300)" \
            "see why in its log (crictl ps --all, crictl logs), then apply again"
        [ "$looks" -gt 1 ] || say "waiting for the API server on this node"
        sleep 3
    done
}

# save_objects FOLDER: write a line `PATH JSON` for each object into a file of the folder; return 1 and set `why` when one
# cannot be read. One that is not there was never kubeadm's.
save_objects() {
    local saved server asked path answer
    saved=$1/$objects_file
    mkdir -p "${saved%/*}" && : >"$saved" || return 1
    why=$(own_apiserver 2>&1) || return 1
    server=$why why="no /etc/kubernetes/admin.conf on this node"
    [ -e /etc/kubernetes/admin.conf ] || return 1
    asked=0
    for path in $kubeadms_objects; do
        while :; do
            answer=$(as_administrator "$server$path")
            case $(printf '%s\n' "$answer" | tail -n 1):$answer in
                200:*) printf '%s %s\n' "$path" "$(printf '%s\n' "$answer" | head -n 1)" >>"$saved" && break ;;
                404:*'"reason":"NotFound"'*) break ;;
            esac
            asked=$((asked + 1))
            if [ "$asked" -ge "$most_asked" ]; then
                why="$path: $(printf '%s' "$answer" | tr '\n' ' ' | sed 's/.*"message":"\(.*\)","reason".*/\1/; s/\\//g' | cut -c 1-300)"
                rm "$saved"
                return 1
            fi
            sleep "$pause_seconds"
        done
    done
}
