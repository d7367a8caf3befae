# Shorten the shutdown of an API server that is replaced. After SIGTERM it serves for its --shutdown-delay-duration, then closes
# its port and waits for requests to finish. Watches never do, so the kubelet kills it after the pod's grace period of 30 s. A
# second SIGTERM makes it exit at once (k8s.io/apiserver, pkg/server/signal.go), and clients open their watches again.

include exchange-undo static-pod

# The PID of an API server for which requests-in-flight.sh sends the second SIGTERM, so that stop_apiserver must not. Usually empty.
awaited_apiserver=

# process_flag PID NAME: print the value of --NAME on the command line of this process.
process_flag() {
    tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" | flag_value "$2"
}

# pids_listening COMPONENT PORT: print the processes of that name that listen there; fail if that is unknown.
pids_listening() {
    local sockets
    sockets=$(ss -Hltnp "sport = :$2" 2>/dev/null) || return 1
    # ss shortens the name to 15 characters: LISTEN 0 4096 *:6443 *:* users:(("kube-apiserver",pid=1234,fd=3))
    printf '%s\n' "$sockets" | sed -n "s/.*(\"$(printf '%.15s' "$1")\",pid=\([0-9]*\),.*/\1/p" | sort -u
}

# find_apiserver [PID]: succeed if the API server's shutdown may be shortened, and set `apiserver_port`, `apiserver_pid` and its
# start time `apiserver_start`. PID defaults to the process that listens on the port. Otherwise print the reason, and return 1.
find_apiserver() {
    local reason
    apiserver_port=$(manifest_flag kube-apiserver secure-port | grep -Ex '[0-9]{1,5}')
    if [ -z "$apiserver_port" ]; then
        reason="its manifest has no --secure-port"
    elif ! apiserver_pid=$(pids_listening kube-apiserver "$apiserver_port") || ! apiserver_pid=${1:-$apiserver_pid} ||
        [ "$(printf '%s' "$apiserver_pid" | grep -c .)" != 1 ]; then
        reason="cannot identify the process on port $apiserver_port"
    elif [ -n "$(process_flag "$apiserver_pid" shutdown-watch-termination-grace-period)" ]; then
        reason="it has --shutdown-watch-termination-grace-period"
    elif [ "$(apiserver_grace_period)" != 30 ]; then
        reason="its manifest sets terminationGracePeriodSeconds"
    else
        apiserver_start=$(process_start "$apiserver_pid")
        [ -z "$apiserver_start" ] || return 0
        reason="it has exited"
    fi
    info "the old API server gets its whole grace period: $reason"
    return 1
}

# Print the terminationGracePeriodSeconds of the API server's pod.
apiserver_grace_period() {
    manifest_value kube-apiserver grace | grep -Ex '[0-9]{1,6}' || echo 30
}

# shutdown_delay PID: print its --shutdown-delay-duration, such as 1m10s, in whole seconds.
shutdown_delay() {
    # Each round of the loop takes one number and its unit from the start of the text.
    process_flag "$1" shutdown-delay-duration | awk '
        BEGIN { factor["h"] = 3600; factor["m"] = 60; factor["s"] = 1; factor["ms"] = 0.001 }
        {
            for (total = 0; match($0, /[a-z]+/); $0 = substr($0, RSTART + RLENGTH))
                total += substr($0, 1, RSTART - 1) * factor[substr($0, RSTART, RLENGTH)]
        }
        END { print int(total) }'
}

# stop_apiserver PID SECONDS: stop the API server while no kubelet runs. If its shutdown may be shortened, it gets the second
# SIGTERM SECONDS after it has closed its port. It is killed when its shutdown delay and its grace period have passed.
stop_apiserver() {
    local started delay
    started=$(process_start "$1")
    delay=$(shutdown_delay "$1")
    [ "$delay" = 0 ] || info "waiting for the API server's --shutdown-delay-duration of $delay s"
    if [ "$1" != "$awaited_apiserver" ] && find_apiserver "$1"; then shorten_grace "$2" & fi
    kill -TERM "$1" 2>/dev/null || return 0
    await_exit "$1" "$started" $((delay + $(apiserver_grace_period))) || kill -KILL "$1" 2>/dev/null
}

# shorten_grace SECONDS: send the second SIGTERM when the API server's port has been closed for SECONDS.
# Call find_apiserver first, which sets the variables that identify the process.
shorten_grace() {
    local closed listeners
    closed=0
    while sleep 1; do
        [ "$(process_start "$apiserver_pid")" = "$apiserver_start" ] || return 0
        if ! listeners=$(pids_listening kube-apiserver "$apiserver_port") || printf '%s\n' "$listeners" | grep -qx "$apiserver_pid"; then
            closed=0
        else
            closed=$((closed + 1))
        fi
        if [ "$closed" -ge "$1" ]; then
            info "the old API server closed its port and has had $1 s to answer its requests: sending a second SIGTERM"
            kill -TERM "$apiserver_pid"
            return 0
        fi
    done
}
