# Run a trial, a forecast or a backup, and kill it if it hurts the live control plane. This needs no client.
# "The work" is that command. Three background processes watch it, and communicate through files in `_watch_dir`:
#   _probe_api    appends a line to `responses` whenever the live API server answers
#   _relay_stop   creates `stop` when the operator's stop file appears
#   watchdog      (watchdog.sh) reads both, checks the memory, kills the work if necessary, and writes why to `verdict`
# The functions share the local variables of run_watched. `usual`, the API server's normal response time, and `silence_limit`, how
# long it may go without responding, are in centiseconds. SLOWNESS is the factor by which time limits grow on a slow node.

include common kubeconfig local-apiserver static-pod watchdog

# The exit codes with which an action tells the client why it has ended its work (engine/remote).
exit_api_slow=79 exit_stopped=80
# Only one action runs at a time.
_watch_dir=/run/upgrade-cp-watch

# run_isolated COMMAND…: run it in new mount and PID namespaces. When it exits or is killed, the kernel kills its children and removes
# its mounts. Volumes that the kubelet unmounts meanwhile are unmounted in the namespace too.
run_isolated() {
    (_exec_isolated "$@")
}

# _exec_isolated COMMAND…: like run_isolated, but replace the current shell.
_exec_isolated() {
    export_systemd_answers
    exec unshare --mount --propagation slave --pid --fork --kill-child "$@"
}

# run_watched AVAILABLE_MIB KUBELET_MIB STOP_FILE COMMAND…: like run_isolated, but kill the command when
# - the live API server has become much slower: this returns `exit_api_slow`;
# - STOP_FILE appears: this returns `exit_stopped`;
# - less memory is left than one of the limits (see watchdog): this sets `memory_shortage` to the reason, and returns 1.
# The work of a repair is never killed.
run_watched() {
    local available_limit="$1" kubelet_limit="$2" stop_file="$3" live_server usual=0 silence_limit=0 work helpers='' guard work_code
    local lasting_slowness=1
    shift 3
    memory_shortage=''
    if in_repair; then
        run_isolated "$@"
        return
    fi
    rm -rf "$_watch_dir"
    (umask 077 && mkdir -p "$_watch_dir/memory" && : >"$_watch_dir/responses") || fail_to_write "$_watch_dir"
    if _measure_api; then
        lasting_slowness=$(_least_slowness)
        # Leaders give up their Leases after 10 s. This limit is fixed now, because the work's own load would raise it.
        silence_limit=$((100 + 400 * lasting_slowness + 4 * usual))
    elif [ -e "$manifests/kube-apiserver.yaml" ]; then
        warn "the API server on this node does not answer /readyz with ok, so this work is not stopped if it slows the control plane down"
    fi
    # All processes of the work inherit the lock, so it is free when the last one is gone.
    (flock 7 && _exec_isolated "$@") 7>"$_watch_dir/work" &
    work=$!
    _run_watchdog "$work" "$_watch_dir" "$silence_limit" "$available_limit" "$kubelet_limit" >"$_watch_dir/verdict" &
    guard=$!
    if [ "$silence_limit" != 0 ]; then
        _probe_api >>"$_watch_dir/responses" 2>/dev/null &
        helpers=$!
    fi
    if [ -n "$stop_file" ]; then
        _relay_stop >/dev/null 2>&1 &
        helpers="$helpers $!"
    fi
    wait "$work" 2>/dev/null
    work_code=$?
    # shellcheck disable=SC2086 # a list of PIDs
    kill $helpers 2>/dev/null
    wait "$guard" 2>/dev/null
    flock -w "$((60 * SLOWNESS))" "$_watch_dir/work" true
    _report_verdict "$work_code"
}

# End the action if the operator has asked for that. For waits before run_watched.
exit_if_stopped() {
    if [ -e "${UPGRADE_CP_STOP-}" ]; then
        _report_stop
        exit "$exit_stopped"
    fi
}

_report_stop() {
    report_ended "it was stopped on request"
}

# _api_responds SECONDS: /readyz includes a quorum read from etcd, and is exempt from API Priority and Fairness.
_api_responds() {
    [ "$(curl_as /etc/kubernetes/kubelet.conf --user-agent upgrade-cp --max-time "$1" "$live_server/readyz")" = ok ]
}

# Set `usual` to the centiseconds of the fastest of three responses: one slow response must not let the work outlast the leaders' Leases.
# Returns 1 if the API server is not ready even without the work.
_measure_api() {
    local centiseconds began took failures=0 fastest=''
    live_server=$(local_apiserver 2>/dev/null) || return 1
    for _ in 1 2 3; do
        read_centiseconds
        began=$centiseconds
        if _api_responds "$((5 * SLOWNESS))"; then
            read_centiseconds
            took=$((centiseconds - began))
            [ "$took" -gt "${fastest:-$took}" ] || fastest=$took
        else
            failures=$((failures + 1))
            [ "$failures" -lt 2 ] || return 1
        fi
    done
    usual=$fastest
}

# Print the lowest of several measurements. A brief CPU spike, such as the client's next login, can raise a single one. That does no
# harm to a timeout, but here it would let the live control plane suffer for longer.
_least_slowness() {
    local least="$SLOWNESS"
    for _ in 1 2 3; do
        [ "$least" -gt 1 ] || break
        /bin/sleep 0.2
        measure_slowness
        [ "$SLOWNESS" -ge "$least" ] || least=$SLOWNESS
    done
    echo "$least"
}

# Give the calling subshell and its later children the highest CPU priority. They share their unit's CPU time with the work's many
# threads, and on a busy node their own wait for a CPU would pass for a silent API server. $$ would be the action's shell.
_raise_priority() {
    # shellcheck disable=SC2016 # the inner shell expands it
    /bin/sh -c 'renice --priority -20 --pid "$PPID"' >/dev/null 2>&1
}

# Print a line for each response. On a thrashing node this loop may hang, which the watchdog treats like a silent API server.
_probe_api() {
    _raise_priority
    while kill -0 "$work"; do
        if _api_responds "$((silence_limit / 100))"; then
            echo
            /bin/sleep "$lasting_slowness"
        else
            /bin/sleep 0.2
        fi
    done
}

# Wait for `stop_file`, and then create `stop` in /run for the watchdog. The stop file is on the disk, which the watchdog must
# never wait for.
_relay_stop() {
    until [ -e "$stop_file" ]; do
        kill -0 "$work" || return
        /bin/sleep 1
    done
    : >"$_watch_dir/stop"
}

# _run_watchdog ARGUMENT…: run watchdog with these arguments, in a shell that was copied to memory. Where a security policy
# forbids the copies, it runs from the disk.
_run_watchdog() {
    _raise_priority
    # shellcheck disable=SC2016 # the inner shells expand these variables
    WATCHDOG='. "$0" && watchdog "$@"' unshare --mount --propagation slave \
        /bin/sh -c '. "$0" && keep_in_memory "$2/memory" && exec /bin/sh -c "$WATCHDOG" "$0" "$@"' "$lib/watchdog.sh" "$@" 2>/dev/null ||
        watchdog "$@"
}

# _report_verdict EXIT_CODE: given the work's exit code, report why it was killed, if it was (137 is SIGKILL). Returns the result
# of run_watched, and sets `memory_shortage` to the reason if memory ran short.
_report_verdict() {
    local verdict longest left before
    read -r verdict longest left <"$_watch_dir/verdict"
    rm -rf "$_watch_dir"
    before="before, it responded within $(_as_seconds "$usual")"
    # The work may have finished just before it was killed.
    [ "$1" = 137 ] || verdict=finished
    case $verdict in
        stop)
            _report_stop
            return "$exit_stopped"
            ;;
        silence)
            report_ended "the live API server did not respond for $(_as_seconds "$longest"); $before"
            return "$exit_api_slow"
            ;;
        memory) memory_shortage="the node's available memory fell to $left MiB, and its live components need $available_limit MiB" ;;
        eviction) memory_shortage="memory.available fell to $left MiB, which is close to the kubelet's eviction threshold" ;;
    esac
    if [ "$silence_limit" != 0 ] && [ "${longest:-0}" -ge "$((silence_limit * 2 / 3))" ]; then
        warn "the live API server took up to $(_as_seconds $((longest - 100 * lasting_slowness))) to respond; $before"
    fi
    [ -z "$memory_shortage" ] || return 1
    return "$1"
}

# _as_seconds CENTISECONDS: print them rounded up to a tenth of a second, such as `1.3 s` for 123.
_as_seconds() {
    echo "$((($1 + 9) / 100)).$((($1 + 9) / 10 % 10)) s"
}
