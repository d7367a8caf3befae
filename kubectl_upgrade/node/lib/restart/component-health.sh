# Wait until the kubelet and the control plane components are ready after a restart, and say why one is not.

include static-pod etcd-member local-apiserver kubelet-health exchange component-processes error-logs blocked-process

# is_ready kubelet|COMPONENT: succeed if it is ready now. etcd and the API server must also report the version in their manifest, so
# that an old process is not mistaken for the new one.
is_ready() {
    local version server why
    case $1 in
        kubelet)
            # The number is how many health checks in a row must pass. One is enough on a control plane, where the wait for the
            # static pods follows.
            if [ -n "$(local_components)" ]; then kubelet_is_stable 1; else kubelet_is_stable 3; fi
            ;;
        etcd)
            find_member || return
            # find_member has set `etcd_bin` to the directory of the running etcd's binaries. The tag 3.6.4-0 gives the version
            # 3.6.4.
            version=$(manifest_tag etcd | sed -n 's/^v\{0,1\}\([0-9]*\.[0-9]*\.[0-9]*\)-.*/\1/p')
            { [ -z "$version" ] || "$etcd_bin/etcd" --version </dev/null | grep -Fxq "etcd Version: $version"; } &&
                etcdctl 5 endpoint health >/dev/null
            ;;
        kube-apiserver)
            # An image that is named by its digest has no version.
            version=$(manifest_tag kube-apiserver | grep '^v[0-9]')
            server=$(local_apiserver 2>/dev/null) &&
                [ "$(query_apiserver kubelet.conf "$server/readyz" 4 | tr '\n' ' ')" = 'ok 200' ] &&
                query_apiserver kubelet.conf "$server/version" 4 | grep -Fq "\"gitVersion\": \"$version"
            ;;
        *) _serves_healthz "$1" ;;
    esac
}

# _serves_healthz COMPONENT: succeed if it runs and responds at /healthz. Any HTTP status counts, because it may require
# credentials.
_serves_healthz() {
    local pid url
    pid=$(pids_of "$1" | head -n 1)
    [ -n "$pid" ] || return 1
    url=$(healthz_url "$1" "$pid")
    [ -z "$url" ] || curl -q --silent --insecure --noproxy '*' --max-time "$((4 * SLOWNESS))" --output /dev/null "$url" </dev/null
}

# _restart_count kubelet|COMPONENT: print how often it has been restarted, or nothing if the component has not started yet. The
# kubelet names a container's log after this count: 0.log, 1.log, and so on.
_restart_count() {
    if [ "$1" = kubelet ]; then kubelet_restarts; else _newest_log "$1" | sed 's,.*/,,; s/\.log$//'; fi
}

# _has_exited kubelet|COMPONENT RESTART_COUNT: succeed if the process with this restart count has started and exited again. The next
# restart would show that too, but only after a back-off of 10 s or more.
_has_exited() {
    local log
    if [ "$1" = kubelet ]; then
        [ "$(systemctl show kubelet --property=SubState --value </dev/null)" = auto-restart ]
    else
        log=$(_newest_log "$1")
        [ "${log##*/}" = "$2.log" ] && [ -s "$log" ] && [ -z "$(pids_named "$1")" ]
    fi
}

# _newest_log COMPONENT: print the path of its newest log, if one was written since start_kubelet touched $exchange/started.
_newest_log() {
    container_logs "$1" -newer "$exchange/started" | tail -n 1
}

# _exit_reason kubelet|COMPONENT: print the error from its log. For a component without a log, print what the kubelet last said
# about it.
_exit_reason() {
    local log
    if [ "$1" = kubelet ]; then
        # If systemd has restarted it, a hundred lines follow the reason.
        kubelet_log 300
    else
        log=$(_newest_log "$1")
        if [ -z "$log" ]; then
            kubelet_log | grep -F "$1" | tail -n 1
            return
        fi
        # The newest log may still be empty, so read all. A line is `TIME STREAM F|P TEXT`.
        cat "${log%/*}"/*.log | cut -d ' ' -f 4-
    fi | logged_error
}

# _hang_reason kubelet|COMPONENT: print what its process is blocked on, if anything, and then the error from its log.
_hang_reason() {
    local pids blocked
    if [ "$1" = kubelet ]; then pids=$(pids_named kubelet); else pids=$(pids_of "$1"); fi
    # shellcheck disable=SC2086 # a list of numbers
    blocked=$(blocked_on "$1" $pids)
    printf '%s\n' "${blocked:+$blocked; }$(_exit_reason "$1")"
}

# await_components SECONDS: wait for the kubelet, then for each component in turn. Sets `why` and returns 1 after SECONDS, or as
# soon as one has exited twice although those that it depends on were ready. For the functions that it calls, `pod_logs` is the
# directory of pod logs.
#
# Other waits multiply their whole limit by SLOWNESS, the factor by which this node is slower than usual. This one multiplies at most
# 60 s of it, and ends when both that time and SECONDS have passed. The API may be unavailable during the wait, and SECONDS is
# already generous, or comes from a trial on this node.
await_components() {
    local end deadline component first count restarts_seen pod_logs
    pod_logs=$(find_pod_logs)
    end=$(($(seconds_since_boot) + $1))
    set_deadline "$(($1 < 60 ? $1 : 60))"
    for component in kubelet $(local_components); do
        first=
        until is_ready "$component"; do
            count=$(_restart_count "$component")
            first=${first:-$count}
            restarts_seen=$((${count:-0} - ${first:-0}))
            if [ "$restarts_seen" -ge 2 ] || { [ "$restarts_seen" = 1 ] && _has_exited "$component" "$count"; }; then
                why="$component does not stay up: $(_exit_reason "$component")"
                return 1
            elif ! before_deadline && [ "$(seconds_since_boot)" -ge "$end" ]; then
                why="$component is not ready in time: $(_hang_reason "$component")"
                return 1
            fi
            sleep 0.3
        done
    done
}
