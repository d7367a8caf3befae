# Keep a new kubelet from unmounting the volumes of running pods while this node's API server starts. That server refuses a kubelet's
# reads until its Node authorizer has loaded the pods. A starting kubelet takes a volume whose claim it cannot read for unused
# (https://github.com/kubernetes/kubernetes/issues/120150), so it is paused until then. A drained node has no such volumes.

include common kubeconfig local-apiserver component-processes time-limits

# PersistentVolumes that are mounted here, and that the kubelet could read before the restart
_volumes=

_may_read_volume() {
    local server code answer
    server=$(local_apiserver 2>/dev/null) && call_api kubelet.conf --max-time "$((2 * SLOWNESS))" "$server/api/v1/persistentvolumes/$1"
}

# Call while the API server runs. A few volumes are enough, because the authorizer loads all pods at once. The kubelet names a volume's
# directory after its PersistentVolume, if it has one.
note_mounted_volumes() {
    local volume
    for volume in $(grep -Eo '/pods/[0-9a-f-]{36}/volume(s|Devices)/kubernetes\.io~[a-z-]+/[a-z0-9.-]+' /proc/self/mountinfo |
        grep -Ev '~(projected|secret|configmap|downward-api|empty-dir)/' | sed 's,.*/,,' | sort -u | head -n 10); do
        if _may_read_volume "$volume"; then _volumes="$_volumes $volume"; fi
    done
}

_apiserver_has_started() {
    [ -n "$(pids_of kube-apiserver)" ] && { [ ! -e "$manifests/etcd.yaml" ] || [ -n "$(pids_of etcd)" ]; }
}

# Only the kubelet can start a component again that has exited.
_kubelet_may_continue() {
    local volume
    for volume in $_volumes; do
        _may_read_volume "$volume" && continue
        _apiserver_has_started && return 1
        break
    done
    return 0
}

# Call right after the kubelet has started. An API server needs more than a second from its own start to its first response.
pause_kubelet_for_volumes() (
    [ -n "$_volumes" ] && retry_for 30 0.1 _apiserver_has_started || exit 0
    pid=$(kubelet_property MainPID)
    [ "${pid:-0}" -gt 1 ] || exit 0
    on_exit "kill -CONT $pid"
    kill -STOP "$pid"
    info "the kubelet is paused until the API server lets it read the volumes of running pods"
    retry_for 30 0.2 _kubelet_may_continue ||
        warn "the API server did not let the new kubelet read the volumes of running pods in time, so it may unmount them"
)
