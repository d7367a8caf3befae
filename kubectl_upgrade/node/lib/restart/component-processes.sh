# Find the processes of this node's control plane components, and stop them gracefully while no kubelet runs.

include static-pod etcd-member exchange-undo apiserver-grace kubelet-health common kubelet-config

# Print the components that have a manifest on this node, each after those that it depends on.
local_components() {
    local component
    for component in $all_components; do
        [ ! -e "$manifests/$component.yaml" ] || echo "$component"
    done
}

find_pod_logs() {
    kubelet_setting podLogsDir | grep . || echo /var/log/pods
}

# pod_log_directories COMPONENT: print the log directories of the static pods whose names start like the component's. A caller
# that polls sets `pod_logs` once.
pod_log_directories() {
    find -H "${pod_logs:-$(find_pod_logs)}" -mindepth 1 -maxdepth 1 -name "kube-system_$1-*" ! -name '*_*_*-*' 2>/dev/null
}

# container_logs COMPONENT [FIND_TEST…]: print the paths of its containers' logs that pass these tests of find, the newest last.
container_logs() {
    local component="$1" directory
    shift
    pod_log_directories "$component" | while IFS= read -r directory; do
        find "$directory/$component" -name '*.log' "$@" -printf '%T@ %p\n' 2>/dev/null
    done | sort -n | cut -d ' ' -f 2-
}

# pids_of COMPONENT: print its process, whatever its manifest says now. The container runtime mounts
# pods/UID/containers/NAME into each container, and only static pods have a UID without dashes. The runtime itself is not queried:
# nodes may lack crictl, and containers keep running while the runtime is down, when they must still be found.
# The control plane of a nested cluster, such as kind, has another network namespace.
pids_of() {
    # shellcheck disable=SC2034 # keeps find_member from changing the why of the caller
    local pid uid why
    if [ "$1" = etcd ]; then
        if find_member; then
            echo "${member#/proc/}"
        fi
        return
    fi
    for pid in $(pids_named "$1"); do
        uid=$(sed -n "s,^\([^ ]* \)\{3\}[^ ]*/\([0-9a-f]\{32\}\)/containers/$1/.*,\2,p" "/proc/$pid/mountinfo" 2>/dev/null | head -n 1)
        [ -n "$uid" ] && [ "$(readlink "/proc/$pid/ns/net")" = "$(readlink /proc/self/ns/net)" ] || continue
        _is_another_pod "$1" "$uid" || echo "$pid"
    done
}

# _is_another_pod COMPONENT UID: a second scheduler may have the same container name. kubeadm's pod is COMPONENT-NODE,
# which is the shortest name that starts like the component.
_is_another_pod() {
    pod_log_directories "$1" | awk -v uid="_$2$" '
        !shortest || length($0) < shortest { shortest = length($0) }
        $0 ~ uid { own = length($0) }
        END { exit (own <= shortest) }
    '
}

# is_pod_of COMPONENT UID
is_pod_of() {
    pod_log_directories "$1" | grep -q "_$2\$" && ! _is_another_pod "$1" "$2"
}

# secure_port COMPONENT
secure_port() {
    manifest_flag "$1" secure-port | grep . ||
        case $1 in kube-apiserver) echo 6443 ;; kube-scheduler) echo 10259 ;; *) echo 10257 ;; esac
}

# healthz_url COMPONENT PID: print nothing if it has no port. The flags are read from the process, where the kubelet has expanded
# $(VARIABLES).
healthz_url() {
    local port
    port=$(process_flag "$2" secure-port | grep . || secure_port "$1")
    [ "$port" = 0 ] || echo "https://$(local_host "$(process_flag "$2" bind-address)"):$port/healthz"
}

# unidentified_component COMPONENT…: print the first one that listens on its port although pids_of finds nothing. It could not be
# stopped, and would pass for its successor.
unidentified_component() {
    local component
    for component; do
        if [ "$component" != etcd ] && [ -n "$(pids_listening "$component" "$(secure_port "$component")")" ] &&
            [ -z "$(pids_of "$component")" ]; then
            echo "$component"
            return
        fi
    done
}

# stop_component COMPONENT SECONDS: send SIGTERM, a second one after SECONDS, and then SIGKILL.
stop_component() {
    local pid started
    for pid in $(pids_of "$1"); do
        started=$(process_start "$pid")
        kill -TERM "$pid" 2>/dev/null || continue
        if ! await_exit "$pid" "$started" "$2"; then
            if ! kill -TERM "$pid" 2>/dev/null || ! await_exit "$pid" "$started" 3; then
                kill -KILL "$pid" 2>/dev/null
            fi
        fi
    done
}

# terminate_process PID START SECONDS: send SIGTERM, and SIGKILL after SECONDS. START is the output of process_start.
terminate_process() {
    kill -TERM "$1" 2>/dev/null || return 0
    await_exit "$1" "$2" "$3" || kill -KILL "$1" 2>/dev/null
}

# stop_all_except_etcd COMPONENT…: in parallel. etcd is stopped later, because the API server needs it for its last requests.
stop_all_except_etcd() {
    local jobs component pid
    jobs=
    for component; do
        case $component in
            etcd) continue ;;
            kube-apiserver) for pid in $(pids_of "$component"); do stop_apiserver "$pid" 2; done & ;;
            *) stop_component "$component" 2 & ;;
        esac
        jobs="$jobs $!"
    done
    # shellcheck disable=SC2086 # a list of numbers
    [ -z "$jobs" ] || wait $jobs
}
