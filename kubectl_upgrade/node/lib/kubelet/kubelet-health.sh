# The health of this node's kubelet.

include common kubelet-config time-limits

# Print the answer of the kubelet's healthz endpoint: ok, an error, or off if its configuration disables it.
kubelet_healthz() {
    local kubelet_flags="${kubelet_flags-}" address port
    [ -n "$kubelet_flags" ] || load_kubelet_flags
    address=$(kubelet_setting healthzBindAddress healthz-bind-address)
    port=$(kubelet_setting healthzPort healthz-port)
    case ${address:=127.0.0.1} in *:*) address="[$address]" ;; esac
    if [ "${port:=10248}" = 0 ]; then
        echo off
    else
        curl -q --silent --show-error --noproxy '*' --max-time "$((5 * SLOWNESS))" "http://$address:$port/healthz" 2>&1 </dev/null |
            one_line 300
    fi
}

# Print how often systemd has restarted the kubelet automatically.
kubelet_restarts() {
    kubelet_property NRestarts
}

# kubelet_log [LINES]: the last lines of its journal, 20 by default.
kubelet_log() {
    with_timeout 10 journalctl --unit=kubelet --lines="${1:-20}" --output=cat --no-pager </dev/null 2>&1 | cut -c 1-500
}

# Judge one check of kubelet_is_stable, which sets `state`, `healthz` and `restarts`. The kubelet is healthy if its unit is active,
# healthz is ok or disabled, and the restart count equals `last`, that of the previous check, if there was one.
kubelet_is_healthy() {
    case $healthz in ok | off) ;; *) return 1 ;; esac
    [ "$state" = active ] && [ "$restarts" = "${last:-$restarts}" ]
}

# Has the running kubelet started its container manager? It serves healthz before that, and exits there if it rejects settings
# such as cpuManagerPolicy or kubeReserved. The next thing that it starts is the plugin manager, which watches plugins_registry
# with inotify (pkg/kubelet/kubelet.go, initializeRuntimeDependentModules). /proc shows that without an API server or credentials.
kubelet_is_initialized() (
    for pid in $(pids_named kubelet); do
        root=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/cmdline" | sed -n '/^--root-dir$/{n;p;}; s/^--root-dir=//p' | tail -n 1)
        registry=${root:-/var/lib/kubelet}/plugins_registry
        inode=$(stat -L -c %i "$registry" 2>/dev/null) || continue
        device=$(findmnt --noheadings --raw --output MAJ:MIN --target "$registry" | tail -n 1)
        [ -n "$device" ] || continue
        # fdinfo lists each watch as `inotify wd:1 ino:INODE sdev:DEVICE …`, in hexadecimal. DEVICE is MAJOR << 20 | MINOR.
        watch=$(printf 'ino:%x sdev:%x' "$inode" "$((${device%:*} << 20 | ${device#*:}))")
        if grep -qs "^inotify .* $watch " "/proc/$pid/fdinfo/"*; then
            exit 0
        fi
    done
    exit 1
)

# kubelet_is_stable COUNT: is the same kubelet process healthy in COUNT checks, half a second apart, and initialized? Returns 1 at the
# first bad check. A kubelet whose initialization cannot be observed has to stay healthy for 30 s. Leaves the last check in
# `state` (the unit's ActiveState), `restarts` (its restart count) and `healthz` (the response).
kubelet_is_stable() {
    local good=0 last kubelet_flags
    load_kubelet_flags
    restarts=
    while :; do
        last=$restarts
        state=$(kubelet_property ActiveState)
        restarts=$(kubelet_restarts)
        healthz=$(kubelet_healthz)
        kubelet_is_healthy || return 1
        good=$((good + 1))
        if [ "$good" -ge "$1" ] && kubelet_is_initialized; then return 0; fi
        if [ "$good" -gt 60 ]; then
            echo "the kubelet has been healthy for 30 s, but the start of its container manager could not be confirmed"
            return 0
        fi
        sleep 0.5
    done
}

# await_stable_kubelet COUNT: wait until the kubelet passes COUNT health checks in a row. A node full of pods may take minutes, but a
# kubelet that systemd has restarted four times will not recover. kubelet_is_stable sets `state`, `restarts` and `healthz`.
await_stable_kubelet() {
    local initial_restarts='' deadline
    set_deadline 180
    while sleep 0.2 && ! kubelet_is_stable "$1"; do
        initial_restarts=${initial_restarts:-$restarts}
        [ "$((restarts - initial_restarts))" -lt 4 ] && before_deadline || return 1
    done
}
