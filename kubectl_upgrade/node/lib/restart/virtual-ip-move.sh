# Move the endpoint's virtual IP to another control plane while this node's API server is down. kube-vip and keepalived release
# the address when they are stopped, so they are suspended: a static pod by hiding its manifest from the kubelet, the service
# through systemd.

include endpoint local-apiserver suspension virtual-ip virtual-ip-resume kubeconfig

# If this node holds the virtual IP, move it to another control plane. A failure is only a warning. Call it while the kubelet and
# the API server still run: the kubelet stops the static pod, and kube-vip releases its Lease through the API server. The functions
# that it calls read `virtual_ip`, and `endpoint`, which is the server's URL in admin.conf.
move_virtual_ip() {
    local virtual_ip endpoint managers servers message
    take_over_suspension virtual-ip
    virtual_ip=$(held_virtual_ip) || return 0
    endpoint=$(server_of /etc/kubernetes/admin.conf)
    managers=$(virtual_ip_managers)
    if ! servers=$(count_other_apiservers); then
        _warn_not_moved "the EndpointSlice default/kubernetes does not show whether another API server is ready"
    elif [ "$servers" = 0 ]; then
        info "the virtual IP $virtual_ip stays on this node: no other API server is ready"
    elif [ -z "$managers" ]; then
        _warn_not_moved "neither a static pod of kube-vip or keepalived nor keepalived.service manages it"
    elif ! message=$(_suspend_managers 2>&1); then
        _resume
        _warn_not_moved "cannot stop $managers: $(printf '%s' "$message" | tail -n 1)"
    elif retry_for 10 0.2 _has_moved; then
        info "the virtual IP $virtual_ip has moved to another control plane; suspended until this API server is ready: $managers"
    else
        _resume
        _warn_not_moved "10 s after stopping $managers, $message"
    fi
}

_warn_not_moved() {
    warn "the virtual IP $virtual_ip was not moved, so requests to it may fail until this node's API server is back: $1"
}

# Print how many other API servers are ready, or return 1 if that is unknown. Each lists its address in the EndpointSlice of the
# Service `kubernetes`, as `"addresses":["192.0.2.11"]`, also with external etcd.
count_other_apiservers() {
    local own server answer code
    own=$(local_apiserver 2>/dev/null) || return 1
    for server in "$own" "$endpoint"; do
        call_api admin.conf \
            --max-time "$((4 * SLOWNESS))" "$server/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes" ||
            continue
        printf '%s' "$answer" | tr -d ' \n' | grep -o '"addresses":\["[^"]*"' | grep -Fvc "\"$(host_of "$own")\""
        return 0
    done
    return 1
}

# Stop kube-vip and keepalived on this node, after installing a systemd unit that starts them again if this action dies.
# virtual-ip-resume.sh defines the paths that are used here.
_suspend_managers() {
    local file
    begin_suspension virtual-ip resume_managers_when_ready || return
    if is_listening "${endpoint##*:}"; then
        echo "${endpoint##*:}" >"$suspension/port"
    fi
    if keepalived_runs; then
        mkdir -p "${keepalived_drop_in%/*}" &&
            printf '[Unit]\nConditionPathExists=!%s\n' "$suspended" >"$keepalived_drop_in" &&
            flush "$keepalived_drop_in" "${keepalived_drop_in%/*}" && systemctl daemon-reload </dev/null || return
    fi
    true >"$suspended" && flush "$suspension" || return
    virtual_ip_manifests | while IFS= read -r file; do mv -T "$file" "$hidden${file##*/}" || exit; done || return
    flush "${hidden%/*}" || return
    [ ! -e "$keepalived_drop_in" ] || systemctl stop keepalived </dev/null
}

# Does another node serve the endpoint? If not, sets `message` to the reason.
_has_moved() {
    message="this node still has the address"
    if is_assigned "$virtual_ip"; then
        return 1
    fi
    message=$(readyz_of "$endpoint")
    if [ "$message" != ok ]; then
        message="no other node serves it: $message"
        return 1
    fi
}

# Start the suspended kube-vip or keepalived again. If that fails, warn, return 1, and leave further attempts to systemd.
_resume() {
    local output
    [ -e "$suspension" ] || return 0
    if output=$(resume_managers 2>&1); then
        end_suspension virtual-ip
        return
    fi
    warn "cannot start kube-vip or keepalived again: $output. The node keeps trying: journalctl -u resume-upgrade-cp-virtual-ip"
    return 1
}

# await_apiserver_stop SECONDS: if the virtual IP was moved, wait until the old API server, which the kubelet is about to replace,
# is no longer ready. Otherwise resume_virtual_ip would mistake it for the new one.
await_apiserver_stop() (
    set_deadline "$1"
    while [ -e "$suspended" ] && can_serve_endpoint && before_deadline; do sleep 0.3; done
)

# Let this node compete for the virtual IP again, as soon as its API server is ready. After two minutes systemd takes over.
resume_virtual_ip() (
    take_over_suspension virtual-ip || exit 0
    if ! retry_for 120 0.3 can_serve_endpoint; then
        warn "this node does not serve the endpoint yet. kube-vip or keepalived starts again when it does, or in 5 minutes"
    elif _resume; then
        info "the API server is ready, so this node may hold the virtual IP again"
    fi
)
