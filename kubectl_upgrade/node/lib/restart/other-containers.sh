# Stop the containers of static pods that the next kubelet will recreate, other than the components themselves.
#
# A kubelet starts a static pod with a new UID at once, and stops the old copy only when it has heard from an API server. The two
# would compete for ports and addresses, and the old copy of a KMS plugin deletes the socket of the new one when it exits.
# The next kubelet needs no API server to start the new copies, including a local load balancer.

include component-processes exchange-undo time-limits

# Print `PID UID CONTAINER` for the main process of each container of a static pod. The kubelet mounts the termination log from
# pods/UID/containers/NAME, and only static pods have a UID without dashes. The node's own processes are skipped: their mounts take
# seconds to read on a large node. A log that has propagated to the node, from a Bidirectional mount of /dev, identifies no process.
static_pod_processes() {
    local pid uid container parent
    # Search the mountinfo of each process that is not in the node's mount namespace. grep prints lines such as this, for sed:
    #   /proc/1234/ns/../mountinfo:912 880 8:1 /var/lib/kubelet/pods/UID/containers/kube-vip/
    # A container's main process is the one whose parent is in another mount namespace.
    find /proc/[0-9]*/ns/mnt ! -lname "mnt:?$(readlink /proc/self/ns/mnt | tr -cd 0-9)?" -printf '%h/../mountinfo\0' 2>/dev/null |
        xargs -r -0 grep -EHos '^([^ ]+ ){3}[^ ]*/[0-9a-f]{32}/containers/[^/ ]+/' |
        sed -E 's,^/proc/([0-9]+)/.*/([0-9a-f]{32})/containers/([^/]+)/$,\1 \2 \3,' | sort -u | while read -r pid uid container; do
            parent=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$pid/status" 2>/dev/null)
            [ "$(readlink "/proc/$pid/ns/mnt")" = "$(readlink "/proc/$parent/ns/mnt")" ] ||
                grep -Fq "/$uid/containers/$container/" /proc/self/mountinfo || echo "$pid $uid $container"
        done
}

# other_containers all|COMPONENT…: print `PID CONTAINER` for each container of all static pods, or of these components' pods, except
# for the components themselves. For the functions that it calls, `pod_logs` is the directory of pod logs.
other_containers() {
    local pod_logs pid uid container
    pod_logs=$(find_pod_logs)
    static_pod_processes | while read -r pid uid container; do
        if _is_recreated "$uid" "$@" && ! _is_component "$uid" "$container"; then
            echo "$pid $container"
        fi
    done
}

# Stop the containers that other_containers has printed to stdin. Call it while no kubelet runs, and as late as possible,
# because the API server may need them. They get the 2 s that the kubelet would give them.
stop_containers() (
    while read -r pid container; do
        info "stopping the static pod's container $container, so that it does not overlap with its new copy"
        terminate_process "$pid" "$(process_start "$pid")" "$((2 * SLOWNESS))" &
    done
    wait
)

# Start the kubelet again after stop_containers. The caller checks whether it stays up.
start_stopped_kubelet() {
    systemctl start kubelet || info "the kubelet does not start"
}

# _is_recreated UID all|COMPONENT…: succeed if this pod is one of this node's static pods (`all`), or that of one of these
# components. The pods of a nested cluster, such as kind, do not count, because they have no logs in this node's directory.
_is_recreated() {
    local uid="$1" component
    shift
    for component; do
        case $component in
            all) find -H "$pod_logs" -maxdepth 1 -name "*_$uid" 2>/dev/null | grep -q . ;;
            *) is_pod_of "$component" "$uid" ;;
        esac && return
    done
    return 1
}

# _is_component UID CONTAINER: succeed if this container is a control plane component in kubeadm's static pod.
_is_component() {
    local_components | grep -Fxq "$2" && is_pod_of "$2" "$1"
}
