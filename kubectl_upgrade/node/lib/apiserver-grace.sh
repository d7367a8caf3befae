# Let an API server that is replaced exit sooner. After SIGTERM it serves for its --shutdown-delay-duration, then closes its
# port and gives requests time to finish. Watches never do, so the kubelet kills it after the Pod's 30 s. A second SIGTERM
# makes it
# exit at once (k8s.io/apiserver, pkg/server/signal.go); clients then open their watches again, as after a kill.

include put-back

# Print the pids of the API servers that listen on a port, once each; fail when that cannot be told.
listening() {
    local sockets
    sockets=$(ss -Hltnp "sport = :$1" 2>/dev/null) || return 1
    printf '%s\n' "$sockets" | sed -n 's/.*("kube-apiserver",pid=\([0-9]*\),.*/\1/p' | sort -u
}

# find_apiserver [PID]: set `port`, `old` (the pid) and `begin` of this node's API server, by default the one that listens. Return 1,
# after saying why, when it has to get its whole grace period.
find_apiserver() {
    local apiserver_manifest
    apiserver_manifest=/etc/kubernetes/manifests/kube-apiserver.yaml
    port=$(sed -n 's/^ *- --secure-port=\([0-9]\{1,5\}\)$/\1/p' "$apiserver_manifest" 2>/dev/null)
    if [ -z "$port" ]; then
        why="its manifest names no port"
    elif ! old=$(listening "$port") || ! old=${1:-$old} || [ -z "$old" ] || [ "$(printf '%s\n' "$old" | wc -l)" -ne 1 ]; then
        why="which process listens on its port $port cannot be told"
    elif runs_with "$old" --shutdown-watch-termination-grace-period; then
        why="its flags give watches time to end"
    elif [ "$(grace_period)" != 30 ]; then
        why="its manifest gives it time of its own"
    else
        begin=$(begin_of "$old")
        [ -z "$begin" ] || return 0
        why="it has ended"
    fi
    say "the old API server gets all of its grace: $why"
    return 1
}

# runs_with PID FLAG
runs_with() {
    tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" | grep -q -e "^$2"
}

# Print the Pod's terminationGracePeriodSeconds.
grace_period() {
    sed -n 's/^ *terminationGracePeriodSeconds: *\([0-9]\{1,6\}\).*/\1/p' "$apiserver_manifest" 2>/dev/null | grep -m 1 . || echo 30
}

# Print the --shutdown-delay-duration of a process in whole seconds, from a duration such as 1m10s.
shutdown_delay() {
    tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" |
        sed -n '/^--shutdown-delay-duration$/{n;p;}; s/^--shutdown-delay-duration=//p' | awk '
            BEGIN { factor["h"] = 3600; factor["m"] = 60; factor["s"] = 1; factor["ms"] = 0.001 }
            {
                for (total = 0; match($0, /[a-z]+/); $0 = substr($0, RSTART + RLENGTH))
                    total += substr($0, 1, RSTART - 1) * factor[substr($0, RSTART, RLENGTH)]
            }
            END { print int(total) }'
}

# stop_apiserver PID SECONDS: stop it while no kubelet runs. It gets its shutdown delay, and then SECONDS or its whole grace period.
stop_apiserver() {
    local begun delay
    begun=$(begin_of "$1")
    delay=$(shutdown_delay "$1")
    [ "$delay" = 0 ] || say "waiting for the API server's --shutdown-delay-duration of $delay s"
    if find_apiserver "$1"; then shorten_grace "$2" & fi
    kill -TERM "$1" 2>/dev/null || return 0
    gone "$1" "$begun" $((delay + $(grace_period))) || kill -KILL "$1" 2>/dev/null
}

# shorten_grace SECONDS: send the second SIGTERM so long after the API server has closed its port.
shorten_grace() {
    local closed now
    closed=0
    while sleep 1; do
        [ "$(begin_of "$old")" = "$begin" ] || return 0
        if ! now=$(listening "$port") || printf '%s\n' "$now" | grep -qx "$old"; then
            closed=0
        else
            closed=$((closed + 1))
        fi
        if [ "$closed" -ge "$1" ]; then
            say "the old API server closed its port and has had $1 s to answer what it was asked: it is told to end"
            kill -TERM "$old"
            return 0
        fi
    done
}
