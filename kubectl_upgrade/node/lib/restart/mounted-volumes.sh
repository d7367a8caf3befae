# Keep a new kubelet from unmounting the volumes of running pods while this node's API server starts. That server refuses a kubelet's
# reads until its Node authorizer has loaded the pods. A starting kubelet takes a volume whose claim it cannot read for unused
# (https://github.com/kubernetes/kubernetes/issues/120150), so it is paused until then. A drained node has no such volumes.
#
# The state is in the exchange's directory, so that another process can finish the pause:
#   volumes        PersistentVolumes that are mounted here, and that the kubelet could read before the restart
#   paused-until   when the pause of the running kubelet ends at the latest, in seconds since the boot

include common exchange kubeconfig local-apiserver component-processes time-limits

# _may_read_volume NAME SECONDS: succeed if this node's API server lets the kubelet read this PersistentVolume within SECONDS.
_may_read_volume() {
    local server code answer
    server=$(local_apiserver 2>/dev/null) && call_api kubelet.conf --max-time "$2" "$server/api/v1/persistentvolumes/$1"
}

# Write $exchange/volumes. Call it while the API server runs. Ten volumes are enough, because the authorizer loads all pods at once.
# The kubelet names a volume's directory after its PersistentVolume, if it has one: pods/UID/volumes/kubernetes.io~csi/NAME.
note_mounted_volumes() {
    local volume
    for volume in $(grep -Eo '/pods/[0-9a-f-]{36}/volume(s|Devices)/kubernetes\.io~[a-z-]+/[a-z0-9.-]+' /proc/self/mountinfo |
        grep -Ev '~(projected|secret|configmap|downward-api|empty-dir)/' | sed 's,.*/,,' | sort -u | head -n 10); do
        if _may_read_volume "$volume" "$((2 * SLOWNESS))"; then echo "$volume"; fi
    done >"$exchange/volumes"
}

_apiserver_has_started() {
    [ -n "$(pids_of kube-apiserver)" ] && { [ ! -e "$manifests/etcd.yaml" ] || [ -n "$(pids_of etcd)" ]; }
}

# _kubelet_may_continue END: succeed if the kubelet may read all recorded volumes. Also succeed if the API server or etcd has
# exited, because only the kubelet can start it again. No request lasts beyond END, which is in seconds since the boot.
_kubelet_may_continue() {
    local volume left
    while read -r volume; do
        left=$(($1 - $(seconds_since_boot)))
        [ "$left" -gt 0 ] || return 1
        _may_read_volume "$volume" "$((left < 2 * SLOWNESS ? left : 2 * SLOWNESS))" && continue
        _apiserver_has_started && return 1
        break
    done <"$exchange/volumes"
    return 0
}

# Print for how many seconds the kubelet may be paused. With WatchdogSec, systemd aborts a kubelet that has not reported for that long.
# It reports twice in that time, so up to half of it has passed already.
_longest_pause() {
    # systemd prints 0 or infinity without a watchdog, and otherwise a time such as `1min 30s`. Fractions of a second are ignored.
    kubelet_property WatchdogUSec | awk -v longest="$((30 * SLOWNESS))" '
        /^[1-9]/ {
            for (i = 1; i <= NF; i++) timeout += $i * ($i ~ /[mu]s$/ ? 0 : $i ~ /s$/ ? 1 : $i ~ /min$/ ? 60 : 3600)
            if (timeout / 2 - 3 < longest) longest = int(timeout / 2 - 3)
        }
        END { print longest }'
}

# _signal_kubelet SIGNAL: signal every process of the unit, whose main process may be a wrapper script.
_signal_kubelet() {
    systemctl kill --signal="$1" kubelet </dev/null 2>/dev/null
}

# _continue_kubelet END: send SIGCONT as soon as the kubelet may continue, or with a warning at END.
_continue_kubelet() {
    local authorized=yes
    retry_for_exactly "$(($1 - $(seconds_since_boot)))" 0.2 _kubelet_may_continue "$1" || authorized=
    _signal_kubelet CONT
    [ -n "$authorized" ] ||
        warn "the API server did not let the new kubelet read the volumes of running pods in time, so it may unmount them"
}

# Pause the kubelet from when the API server's process appears until it may read the volumes. Call it right after the kubelet has
# started. The pause comes in time, because an API server needs more than a second from its own start to its first response.
pause_kubelet_for_volumes() {
    local seconds end
    [ -s "$exchange/volumes" ] || return 0
    rm -f "$exchange/paused-until"
    seconds=$(_longest_pause)
    if [ "$seconds" -le 0 ]; then
        warn "the kubelet's WatchdogSec is too short to pause it until the API server is ready, so it may unmount the volumes of running pods"
    elif retry_for 30 0.1 _apiserver_has_started; then
        end=$(($(seconds_since_boot) + seconds))
        echo "$end" >"$exchange/paused-until"
        _signal_kubelet STOP
        info "the kubelet is paused until the API server lets it read the volumes of running pods"
        _continue_kubelet "$end"
    fi
}

# Finish the pause of an action that was interrupted after it had started the kubelet. That takes at most 30 s more.
finish_kubelet_pause() {
    local end now
    now=$(seconds_since_boot)
    if read -r end 2>/dev/null <"$exchange/paused-until" && [ "$end" -gt "$now" ]; then
        _continue_kubelet "$((end < now + 30 ? end : now + 30))"
    else
        _signal_kubelet CONT
        # A new kubelet's pause is yet to come, unless a reboot has unmounted the volumes.
        if [ -e "$exchange/started" ] && [ ! -e "$exchange/paused-until" ] && grep -qsFf "$exchange/volumes" /proc/self/mountinfo; then
            pause_kubelet_for_volumes
        fi
    fi
}
