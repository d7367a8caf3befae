# Why a static pod is down, in the lines of the fact `health`. The caller sets `cri_socket`, and `scratch` to a directory in which
# the file `journal` has the kubelet's log.

include timed-logs cri local-apiserver blocked-process common component-processes etcd-health etcd-member static-pod time-limits kubeconfig

# print_log KEY LINK: print the possible errors among the log lines on stdin, as `KEY LINK TIME TEXT`. KEY is `log` or
# `kubelet-log`. LINK names the part of the node that they concern, such as kubelet, runtime or a component.
print_log() {
    possible_errors | sed "s/^/$1 $2 /"
}

# print_blocked LINK PID…: print `blocked LINK TEXT` if these processes hang, for example on a disk or a mount.
print_blocked() {
    blocked_on "$@" | grep . | sed "s/^/blocked $1 /"
}

# responds COMPONENT: succeed if its health endpoint reports no failure. Otherwise `answer` has the response or the error.
responds() {
    local server
    case $1 in
        etcd)
            find_member
            answer=$(etcd_health "$etcd_url")
            case $answer in *'"health":"true"'*) ;; *) return 1 ;; esac
            ;;
        kube-apiserver)
            if ! server=$(local_apiserver 2>&1); then
                answer=$server
                return 1
            fi
            call_api admin.conf --max-time "$((4 * SLOWNESS))" "$server/readyz" ||
                call_api kubelet.conf --max-time "$((4 * SLOWNESS))" "$server/readyz"
            ;;
        *)
            server=$(healthz_url "$1" "$(pids_of "$1" | head -n 1)")
            [ -n "$server" ] || return 0
            answer=$(curl -q --silent --show-error --insecure --noproxy '*' --max-time "$((4 * SLOWNESS))" "$server" 2>&1 </dev/null) ||
                return
            # The component may require credentials, so only a failed check counts: a line that starts with `[-]`.
            case $answer in *'[-]'*) return 1 ;; esac
            ;;
    esac
}

# was_oom_killed LOG: succeed if the runtime reports that the container with this log file was OOMKilled. The container's ID is in
# the name of the kubelet's link to the log: /var/log/containers/POD_NAMESPACE_CONTAINER-ID.log.
was_oom_killed() {
    local id
    id=$(find /var/log/containers -lname "$1" 2>/dev/null | sed -n 's/.*-\([0-9a-f]*\)\.log$/\1/p' | head -n 1)
    [ -n "$id" ] && call_cri RuntimeService/ContainerStatus "$(text_field 1 "$id")" && grep -aq OOMKilled "$scratch/response"
}

# test_component COMPONENT: print nothing and return 1 if it is up. Otherwise print `down COMPONENT REASON`, `edited COMPONENT TIME`
# with its manifest's modification time, and the errors from its log and the kubelet's. Components are tested in parallel, so each
# gets its own `scratch` directory. `line` is the number of a line in the manifest that cannot be parsed.
test_component() {
    local journal="$scratch/journal" scratch="$scratch/$1" answer='' line log
    line=$(static_pod "$manifests/$1.yaml" "$1" | sed -n 's/^unreadable line //p')
    if [ -z "$line" ]; then
        if [ -n "$(pids_of "$1")" ] && responds "$1"; then
            return 1
        fi
        # It listens on its port, although its process cannot be identified.
        [ -z "$(unidentified_component "$1")" ] || return
    fi
    mkdir "$scratch"
    log=$(container_logs "$1" | tail -n 1)
    if [ -n "$line" ]; then
        echo "down $1 unparsable near line $line"
    elif [ -n "$(pids_of "$1")" ]; then
        echo "down $1 unhealthy $(printf '%s\n' "$answer" | grep -v '^\[+\]' | one_line 300)"
        # shellcheck disable=SC2046 # a list of numbers
        print_blocked "$1" $(pids_of "$1")
    elif was_oom_killed "$log"; then
        echo "down $1 out-of-memory"
    else
        echo "down $1 exited"
    fi
    echo "edited $1 $(stat -L -c %Y "$manifests/$1.yaml")"
    container_log "$log" | print_log log "$1"
    grep -aE "\"Error syncing pod.*pod=\"kube-system/$1-|$manifests/$1\.yaml|MountVolume.* pod \"$1-" "$journal" |
        grep -av CrashLoopBackOff | tail -n 1 | print_log kubelet-log "$1"
}
