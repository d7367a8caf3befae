# What does not work on this node, and the evidence for it. A link is one part of the chain that a working node needs, such as the
# container runtime, the kubelet or etcd. model/host/health.py lists the links and states.
#   down LINK STATE [DETAIL]
#   blocked LINK TEXT            what its process is blocked on
#   log LINK TIME TEXT           from the link's own log
#   kubelet-log LINK TIME TEXT   what the kubelet has logged about it
#   rejected TIME TEXT           the API server's last rejection of a request of the kubelet, which alone breaks no link
# The other lines describe the machine, and are printed only if something is down. A fact has 30 s, so links are tested in parallel.

include timed-logs container-runtime cri local-apiserver kubelet-api repair-member common component-processes containerd-settings
include endpoint etcd-external etcd-member kubeconfig kubelet-config kubelet-health static-pod static-pod-health time-limits

# unit_down LINK UNIT: report the unit and return 0, unless it is active.
unit_down() {
    case $(unit_property "$2" ActiveState)/$(unit_property "$2" SubState)/$(unit_property "$2" Result) in
        active/*) return 1 ;;
        inactive/* | deactivating/*)
            if [ "$(unit_property "$2" LoadState)" = masked ]; then echo "down $1 masked"; else echo "down $1 stopped"; fi
            return
            ;;
        */oom-kill) echo "down $1 out-of-memory" ;;
        activating/start*) echo "down $1 unhealthy its unit is still starting" ;;
        *) echo "down $1 crashed" ;;
    esac
    unit_log "$2" | print_log log "$1"
}

# Report the container runtime if nothing listens on its socket, or if it does not answer a CRI request.
test_runtime() {
    local cri_error
    # curl exits with 7 if it cannot connect.
    curl -q --silent --max-time 1 --output /dev/null --unix-socket "$cri_socket" http://localhost/ </dev/null
    if [ "$?" = 7 ]; then
        if [ -z "$runtime" ] || ! unit_down runtime "$runtime"; then
            echo "down runtime unhealthy nothing listens on $cri_socket"
        fi
    elif curl -q --version | grep -qw HTTP2 && ! retry_for 2 0.5 cri_is_ready; then
        echo "down runtime unhealthy $cri_error"
        [ -z "$runtime" ] || unit_log "$runtime" | grep -a 'failed to load plugin.*cri' | print_log log runtime
        if containerd_settings | grep -Eq "^disabled_plugins.*[\"'.]cri[\"']"; then
            echo "cri-disabled yes"
        fi
    fi
}

# Fail while the kubelet has been active for less than 30 s and has not finished initializing. A kubelet that crash-loops is
# active for a moment after each start.
kubelet_has_settled() {
    if [ "$(unit_property kubelet ActiveState)" = active ] && ! [ "$(unit_started kubelet)" -lt $((now - 30)) ]; then
        kubelet_is_initialized
    fi
}

test_kubelet() {
    local answer
    retry_for 6 0.5 kubelet_has_settled
    if unit_down kubelet kubelet; then
        return 1
    fi
    if ! kubelet_has_settled && [ "$(kubelet_restarts)" != 0 ]; then
        echo "down kubelet crashed"
        unit_log kubelet | print_log log kubelet
        return
    fi
    answer=$(kubelet_healthz)
    case $answer in ok | off) return ;; esac
    if unit_down kubelet kubelet; then
        return 1
    fi
    echo "down kubelet unhealthy $answer"
    # shellcheck disable=SC2046 # a list of numbers
    print_blocked kubelet $(pids_named kubelet)
    print_log log kubelet <"$scratch/journal"
}

# Report an external etcd whose unit on this node is down, or none of whose endpoints can be reached. A unit named etcd counts
# only if the API server uses a member on this node, because it may be a leftover that must not start.
test_external_etcd() {
    local manifest="$manifests/kube-apiserver.yaml" urls url error
    etcd_is_external && [ -e "$manifest" ] || return
    urls=$(etcd_endpoints "$manifest" | grep -Ex 'https?://[][A-Za-z0-9.:_-]+') || return
    use_credentials_of "$manifest"
    # kubeadm's own member, whose manifest is missing
    case "$urls $etcd_ca" in 'https://127.0.0.1:2379 '*/pki/etcd/ca.crt | 'https://[::1]:2379 '*/pki/etcd/ca.crt) return ;; esac
    if [ -z "$(etcd_processes)" ] && unit_property etcd LoadState | grep -Eqx 'loaded|masked'; then
        for url in $urls; do
            if is_local_address "$(host_of "${url#*://}")" && unit_down etcd-service etcd; then
                return
            fi
        done
    fi
    if responds kube-apiserver; then
        return
    fi
    for url in $urls; do
        error=$(etcd_curl "$url/version" --max-time "$((3 * SLOWNESS))")
        # curl exits with 7 if it cannot connect, and with 28 after a timeout.
        case $? in 7 | 28) ;; *) return ;; esac
    done
    echo "down etcd-service unreachable $url: $(printf '%s' "$error" | one_line 300)"
}

# Report the cluster's endpoint if it does not answer from this node. On a control plane, it is taken from admin.conf, because the
# kubelet there may bypass it.
test_endpoint() {
    local kubeconfig=kubelet.conf server
    if [ -n "$components" ] && [ -e /etc/kubernetes/admin.conf ]; then
        kubeconfig=admin.conf
    fi
    if lacks_client_certificate "/etc/kubernetes/$kubeconfig"; then
        return 1
    fi
    server=$(kubeconfig_value "/etc/kubernetes/$kubeconfig" server)
    call_api "$kubeconfig" --max-time "$((4 * SLOWNESS))" "$server/version"
    case $code in 200 | 401 | 403) ;; *) echo "down endpoint unhealthy $server: $(printf '%s' "$answer" | one_line 300)" ;; esac
}

# Report the Node object if it is missing, unreadable or not Ready, or the CNI if the Node's conditions blame the network. grep
# extracts each condition, `{"type":"Ready","status":"False",…}`, and sed prints its message or reason.
test_node() {
    local node why conditions
    if lacks_client_certificate /etc/kubernetes/kubelet.conf; then
        return 1
    fi
    if find_node_name && kubelet_api "/api/v1/nodes/$node"; then
        conditions=$(printf '%s\n' "$answer" | grep -oE '[{]"type":"[A-Za-z]+","status":"[A-Za-z]+"(,"[A-Za-z]+":"([^"\\]|\\.)*")*}')
        printf '%s\n' "$conditions" | sed -En '
            s/.*"Ready","status":"False".*"message":"(container runtime network not ready.*)"}/down cni unhealthy \1/p
            s/.*"NetworkUnavailable","status":"True".*"(message|reason)":"(.*)"}/down cni unhealthy \2/p
            s/.*"Ready","status":"(False|Unknown)".*"(message|reason)":"(.*)"}/down node unhealthy \3/p' | grep . || return
    else
        case $answer in
            *'"reason":"NotFound"'*) echo "down node unregistered" ;;
            *) echo "down node unreadable $why" ;;
        esac
    fi
    grep -aE ' (kubelet_node_status|controller)\.go:|Skipping pod synchronization' "$scratch/journal" | print_log log node
}

# Report the CNI if the kubelet has failed to create a pod sandbox in the last 20 s; it retries each pod within 15 s. The Node
# stays Ready meanwhile, although none of its pods can start. Each line of $scratch/journal starts with its time in seconds.
test_sandboxes() {
    local failures
    failures=$(awk -v since=$((now - 20)) '$1 + 0 >= since && /"Failed to create sandbox for pod"/' "$scratch/journal")
    [ -n "$failures" ] || return
    echo "down cni no-sandbox"
    printf '%s\n' "$failures" | print_log kubelet-log cni
}

# Print `rejected TIME TEXT` for the last request that the API server has rejected, according to the last 135 s of the kubelet's
# log: the kubelet repeats a request for a pod's token after 122 s at the latest. Only the response is printed, because the
# request can be a whole object. Authorization errors are left out: they are routine while an API server starts, and for pods that
# were deleted.
print_rejection() {
    awk -v since=$((now - 135)) '
        $1 + 0 < since || /cannot [a-z]+ resource|no relationship found|is being terminated/ { next }
        match($0, /failed calling webhook |admission webhook |[a-z.0-9]+ [^ ]+ is forbidden: |Pod [^ ]+ is invalid: |etcdserver: mvcc: /) {
            response = substr($0, RSTART)
            if (index($0, " err=\"") && match(response, /[^\\]"/)) response = substr(response, 1, RSTART)
            last = $1 " " substr(response, 1, 1200)
        }
        END { if (last) print "rejected", last }' "$scratch/journal"
}

# Print `cgroup-drivers KUBELET CONTAINERD` for containerd 1.x. containerd 2 tells the kubelet its driver, so they cannot differ.
print_cgroup_drivers() {
    local driver=cgroupfs
    [ "$runtime" = containerd ] && containerd --version </dev/null 2>/dev/null | grep -Eq ' v?1\.[0-9]+\.' || return
    if containerd_settings | grep -Eq '^ *SystemdCgroup *= *true'; then
        driver=systemd
    fi
    echo "cgroup-drivers $(kubelet_setting cgroupDriver cgroup-driver | grep . || echo cgroupfs) $driver"
}

describe_machine() {
    echo "runtime $runtime"
    echo "node-name $(kubelet_flag hostname-override || uname -n)"
    printf '%s\n' "$kubelet_flags" | awk -F '\t' '{ print "kubelet-flag", $1, $3 }'
    ip -o address show 2>/dev/null | awk '{ sub(/\/.*/, "", $4); print "address", $4, $2 }'
    manifest_flag etcd listen-peer-urls | tr ',' '\n' | sed 's,.*//,,; s/:[0-9]*$//; s/[][]//g; s/^/needs-address etcd /'
    manifest_flag kube-apiserver advertise-address | sed 's/^/needs-address kube-apiserver /'
    awk '$1 == "MemAvailable:" { print "available-kib", $2 }' /proc/meminfo
    print_cgroup_drivers
    if read_etcd_manifest && ! ls "$member_dir/snap/db" "$member_dir"/wal/*.wal >/dev/null 2>&1; then
        echo "no-etcd-data yes"
    fi
}

make_scratch health
now=$(date +%s)
load_kubelet_flags
components=$(local_components)
pod_logs=$(find_pod_logs)
cri_socket=$(runtime_endpoint | sed 's,^unix://,,')
cri_seconds=8
case $cri_socket in
    *containerd*) runtime=containerd ;;
    *crio* | *cri-o*) runtime=crio ;;
    *cri-dockerd*) runtime=cri-docker ;;
    *) runtime='' ;;
esac
unit_log kubelet >"$scratch/journal"

test_runtime >"$scratch/runtime.out" &
test_kubelet >"$scratch/kubelet.out" &
for component in $components; do test_component "$component" >"$scratch/$component.out" & done
test_external_etcd >"$scratch/etcd-service.out" &
test_endpoint >"$scratch/endpoint.out" &
test_node >"$scratch/node.out" &
test_sandboxes >"$scratch/sandboxes.out"
wait
if grep -ah . "$scratch"/*.out; then
    describe_machine
fi
print_rejection
echo "now $(date +%s)"
