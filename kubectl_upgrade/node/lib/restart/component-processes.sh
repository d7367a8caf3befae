# Find the processes of this node's control plane components, and stop them gracefully while no kubelet runs.
#
# COMPONENT is etcd, kube-apiserver, kube-controller-manager or kube-scheduler. Each runs in a static pod named COMPONENT-NODE. The
# kubelet writes a container's log to NAMESPACE_POD_UID/CONTAINER/RESTART_COUNT.log in its directory of pod logs, for example:
#   /var/log/pods/kube-system_kube-scheduler-cp1_5f0c9a7e3b1d4c68a2e7f90b6d3c1a84/kube-scheduler/0.log
# The UID of a static pod is 32 hexadecimal digits. That of any other pod contains dashes.

include static-pod etcd-member exchange-undo apiserver-grace kubelet-health common kubelet-config

# Print the components that have a manifest on this node, each after those that it depends on.
local_components() {
    local component
    for component in $all_components; do
        [ ! -e "$manifests/$component.yaml" ] || echo "$component"
    done
}

# Print the kubelet's directory of pod logs.
find_pod_logs() {
    kubelet_setting podLogsDir | grep . || echo /var/log/pods
}

# pod_log_directories COMPONENT: print the log directory of each static pod in kube-system that is named COMPONENT-*. A caller that
# polls can set `pod_logs` to the output of find_pod_logs, so that the kubelet's configuration is read only once.
pod_log_directories() {
    # The second pattern excludes UIDs that contain a dash.
    find -H "${pod_logs:-$(find_pod_logs)}" -mindepth 1 -maxdepth 1 -name "kube-system_$1-*" ! -name '*_*_*-*' 2>/dev/null
}

# container_logs COMPONENT [FIND_TEST…]: print the paths of the component's log files, the newest last. FIND_TEST is passed to find
# to select among them, for example `-newer FILE`.
container_logs() {
    local component="$1" directory
    shift
    pod_log_directories "$component" | while IFS= read -r directory; do
        find "$directory/$component" -name '*.log' "$@" -printf '%T@ %p\n' 2>/dev/null
    done | sort -n | cut -d ' ' -f 2-
}

# pids_of COMPONENT: print the PID of the component, or nothing if it is not running in its static pod on this node.
# It reads /proc instead of asking the container runtime: a node may lack crictl, and containers keep running while the runtime is
# down.
pids_of() {
    # find_member (etcd-member.sh) sets the globals `member` to /proc/PID of kubeadm's etcd, and `etcd_url` and `etcd_bin`. It also
    # sets `why` to an error message, which is not needed here.
    # shellcheck disable=SC2034 # keeps find_member from changing the why of the caller
    local pid uid why
    if [ "$1" = etcd ]; then
        if find_member; then
            echo "${member#/proc/}"
        fi
        return
    fi
    for pid in $(pids_named "$1"); do
        # Take the pod's UID from the mount of the termination log. The fourth field of a line in mountinfo is the mount's source:
        #   912 880 8:1 /var/lib/kubelet/pods/UID/containers/kube-scheduler/4be1f2a0 /dev/termination-log rw - ext4 /dev/sda1 rw
        uid=$(sed -n "s,^\([^ ]* \)\{3\}[^ ]*/\([0-9a-f]\{32\}\)/containers/$1/.*,\2,p" "/proc/$pid/mountinfo" 2>/dev/null | head -n 1)
        # Skip a process outside a static pod, and one in another network namespace, which belongs to a nested cluster such as kind.
        [ -n "$uid" ] && [ "$(readlink "/proc/$pid/ns/net")" = "$(readlink /proc/self/ns/net)" ] || continue
        _is_another_pod "$1" "$uid" || echo "$pid"
    done
}

# _is_another_pod COMPONENT UID: succeed if this UID belongs to a pod with a similar name, such as kube-scheduler-custom-cp1, and
# not to kubeadm's kube-scheduler-cp1. Both may have the same container name, but kubeadm's pod has the shortest name. Returns 1 for
# kubeadm's pod, and also for a UID that has no log directory.
_is_another_pod() {
    # The paths differ in length only by the pod's name. `own` is the length of the one that ends with the UID. awk exits with 0,
    # which means "another pod", only if that is longer than the shortest.
    pod_log_directories "$1" | awk -v uid="_$2$" '
        !shortest || length($0) < shortest { shortest = length($0) }
        $0 ~ uid { own = length($0) }
        END { exit (own <= shortest) }
    '
}

# is_pod_of COMPONENT UID: succeed if this is the UID of kubeadm's static pod for the component.
is_pod_of() {
    pod_log_directories "$1" | grep -q "_$2\$" && ! _is_another_pod "$1" "$2"
}

# secure_port COMPONENT: print the --secure-port in its manifest, or else the component's default port.
secure_port() {
    manifest_flag "$1" secure-port | grep . ||
        case $1 in kube-apiserver) echo 6443 ;; kube-scheduler) echo 10259 ;; *) echo 10257 ;; esac
}

# healthz_url COMPONENT PID: print the URL of its /healthz, or nothing if it runs with --secure-port=0. The flags are read from the
# process, because a manifest may contain $(VARIABLES), which the kubelet expands.
healthz_url() {
    local port
    port=$(process_flag "$2" secure-port | grep . || secure_port "$1")
    [ "$port" = 0 ] || echo "https://$(local_host "$(process_flag "$2" bind-address)"):$port/healthz"
}

# unidentified_component COMPONENT…: print the first component that listens on its port although pids_of does not find it. A restart
# could not stop that process, and would then mistake its answers for those of the new version.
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

# stop_component COMPONENT SECONDS: send SIGTERM. If the process still runs after SECONDS, send a second SIGTERM, and SIGKILL 3 s
# later.
stop_component() {
    local pid started
    for pid in $(pids_of "$1"); do
        # The start time tells this process from a later one that reuses its PID.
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

# stop_all_except_etcd COMPONENT…: stop these components in parallel, and wait for them. etcd is skipped, because the API server
# needs it for its last requests; the caller stops it afterwards.
stop_all_except_etcd() {
    local jobs component pid
    jobs=
    for component; do
        # Each 2 is the number of seconds before a second SIGTERM. For the API server, they count from when it closes its port.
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
