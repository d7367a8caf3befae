# Make clients wait instead of fail while the cluster's only API server restarts.
#
# Firewall rules (hold-rules.sh) drop the first packet of each new connection, which the client's kernel repeats. They expire within
# seconds unless this action renews them. The API server's lease is deleted from etcd, because it then leaves the endpoints of the
# Service `kubernetes` alone when it stops (RemoveEndpoints in pkg/controlplane/reconcilers/lease.go). Its successor writes a new lease.
#
# These files in the exchange's directory belong to the hold:
#   held       a rule may exist, so remove_exchange looks for it
#   renewing   the background job runs until this file is removed

include hold-obstacle hold-rules exchange component-processes local-apiserver requests-in-flight apiserver-grace etcd-member
include exchange-undo kubeconfig endpoint

# `hold` is not empty if connections are to be held: actions set it if they have the argument hold-connections. `_hold_job` is the
# PID of the background job that renews the rules.
hold='' _hold_job=''
_longest_hold_seconds=120

# hold_connections COMPONENT…: start to hold connections; call it immediately before the API server is stopped. It first stops the
# other given components except etcd, and deletes the API server's lease, because clients wait from the moment that the rules take
# effect. A failure is only a warning. `key` is the lease's key in etcd, for the functions that this one calls.
hold_connections() {
    local pid started='' key='' firewall port own_servers delay=0 obstacle why
    [ -n "$hold" ] || return 0
    pid=$(pids_of kube-apiserver | head -n 1)
    # A revert continues the hold, although the new components may be unable to answer.
    if [ ! -e "$exchange/held" ] && obstacle=$(hold_obstacle "$pid" | grep .); then
        _cannot_hold "$obstacle"
        return 0
    fi
    _prepare_rules || return 0
    # shellcheck disable=SC2046 # a list of words
    stop_all_except_etcd $(printf '%s\n' "$@" | grep -vx kube-apiserver)
    _stop_renewing
    if [ -n "$pid" ]; then
        started=$(process_start "$pid")
        # It still accepts connections during its shutdown delay.
        delay=$(($(shutdown_delay "$pid") - 1))
        if find_member && key=$(lease_key "$pid"); then
            retry_for 6 0.5 _lease_is_fresh
        fi
        stop_when_answered "$pid"
    fi
    if [ -n "$key" ] && ! obstacle=$(etcdctl 2 del "$key"); then
        warn "pods may be refused while the API server restarts, because its lease was not deleted: $(last_line "$obstacle")"
    fi
    # With an endpoint but no rules, pods would get 403 from the starting server. So let the old one write its lease again.
    if ! _start_hold "$delay" "$pid" "$started" && [ -n "$key" ]; then
        retry_for 12 0.5 _lease_id >/dev/null
    fi
    return 0
}

# Continue the hold of an action that died before its API server could serve clients.
resume_hold() {
    local firewall port own_servers server='' loopback
    if [ -n "$hold" ] && [ -e "$exchange/held" ] && ! _can_serve_clients && _prepare_rules; then
        _start_hold 0 '' ''
    fi
    return 0
}

# End the hold, unless that has happened already.
release_connections() {
    _stop_renewing
    [ ! -e "$exchange/held" ] || remove_hold_rules
}

# _cannot_hold REASON: warn, and do not try to hold connections again in this action.
_cannot_hold() {
    hold=
    warn "requests fail while the API server restarts, because connections cannot be held: $1"
}

_stop_renewing() {
    rm -f "$exchange/renewing"
    [ -z "$_hold_job" ] || wait "$_hold_job"
    _hold_job=
}

# Print the ID of the etcd lease of `key`.
_lease_id() {
    json_number lease "$(etcdctl 2 get "$key" -w json)" | grep .
}

# Succeed if the API server has just written its lease, or if the lease cannot be read. It does so every 10 s, with a time to live
# of 15 s, and the next write must not fall between the deletion and SIGTERM.
_lease_is_fresh() {
    local lease left
    lease=$(_lease_id) || return 0
    left=$(json_number ttl "$(etcdctl 2 lease timetolive "$(printf '%x' "$lease")" -w json)")
    [ "${left:-15}" -ge 8 ]
}

# Set `firewall`, `port` and `own_servers`, the arguments of set_hold_rules.
_prepare_rules() {
    if ! firewall=$(hold_firewall); then
        _cannot_hold "$firewall"
        return 1
    fi
    port=$(secure_port kube-apiserver)
    own_servers=$(_own_servers)
}

# Print `ADDRESS PORT` for each address at which the kubelet reaches the API server: the advertised one, which it probes, and the
# server in its old and new kubeconfig.
_own_servers() {
    local kubeconfig file url server_port
    kubeconfig=$(readlink -m /etc/kubernetes/kubelet.conf)
    {
        local_apiserver
        for file in "$kubeconfig" "$(staged_path "$kubeconfig")" "$(saved_path "$kubeconfig")"; do
            [ ! -e "$file" ] || server_of "$file"
        done
    } 2>/dev/null | sort -u | while read -r url; do
        server_port=$(printf '%s\n' "${url##*:}" | grep -Ex '[0-9]+') || server_port=443
        addresses_of "$(host_of "$url")" | sed "s/\$/ $server_port/"
    done | sort -u
}

# _start_hold DELAY OLD_PID OLD_START: add the rules, which take effect after DELAY seconds, and start the background job. OLD_PID and
# OLD_START identify the API server that is stopping, and are empty if there is none.
_start_hold() {
    local hold_begins action_start error
    action_start=$(process_start $$)
    hold_begins=$(($(seconds_since_boot) + $1))
    if ! error=$(touch "$exchange/held" "$exchange/renewing" 2>&1 && _renew_rules); then
        remove_hold_rules
        _cannot_hold "$(printf '%s' "$error" | one_line 300)"
        return 1
    fi
    info "holding new connections to port $port with $firewall"
    _hold_until_served "$2" "$3" &
    _hold_job=$!
}

# Add the rules, or extend their expiry. Reads the variables of _prepare_rules, and `hold_begins`, in seconds since the boot.
_renew_rules() {
    local delay
    delay=$((hold_begins - $(seconds_since_boot)))
    set_hold_rules "$firewall" "$port" "$((delay > 0 ? delay : 0))" "$((10 + 5 * SLOWNESS))" "$own_servers"
}

# _hold_until_served OLD_PID OLD_START: the background job. It renews the rules every 5 s, and removes them when the new API server
# can serve clients, when the hold has lasted too long, or when the action has died. `action_start` is the action's start time.
_hold_until_served() {
    local renewed now server='' loopback
    renewed=$(seconds_since_boot)
    while sleep 0.2; do
        [ -e "$exchange/renewing" ] || return 0
        now=$(seconds_since_boot)
        if [ "$((now - hold_begins))" -ge "$_longest_hold_seconds" ]; then
            break
        elif _process_is_gone "$1" "$2" && _can_serve_clients; then
            break
        elif [ "$((now - renewed))" -ge 5 ]; then
            measure_slowness
            [ "$(process_start $$)" = "$action_start" ] || break # the action has died
            _renew_rules || break
            renewed=$now
        fi
    done
    remove_hold_rules
    info "new connections are accepted again"
}

# _process_is_gone PID START: whether the process with this start time is gone. Also true if START is empty.
_process_is_gone() {
    [ -z "$2" ] || [ "$(process_start "$1")" != "$2" ]
}

# Succeed if this node's API server can serve clients, which is earlier than /readyz reports. Sets `server` to its URL and
# `loopback` to a value for curl's --connect-to, unless `server` is set.
#
# A starting API server answers 403 until it has read the RBAC objects, and 404 or 503 until it knows all APIs. /readyz covers that,
# but also waits for default objects, which an existing cluster has already, and for the watch caches and the cache of all Secrets.
# Until those are filled, the server reads from etcd, and answers watches and expensive lists with 429 and Retry-After.
_can_serve_clients() {
    local code answer pending
    [ -n "$(pids_named kube-apiserver)" ] || return 1
    if [ -z "${server-}" ]; then
        server=$(local_apiserver 2>/dev/null)
        loopback=$(over_loopback)
    fi
    _call_over_loopback kubelet.conf /readyz && return
    # `answer` has a line for each check. One that has not passed reads `[-]informer-sync failed: reason withheld`.
    pending=$(printf '%s\n' "$answer" | sed -n 's/^\[-\]\([^ ]*\) .*/\1/p')
    if printf '%s\n' "$pending" | grep -Fxqv -e informer-sync -e poststarthook/rbac/bootstrap-roles \
        -e poststarthook/scheduling/bootstrap-system-priority-classes -e poststarthook/storage-readiness; then
        return 1
    fi
    case $pending in
        *informer-sync*) _informers_except_secrets_are_synced ;;
        *) return 0 ;;
    esac
}

# A failure of this check ends with the informers that have not synced. Accept it if that list is only `[*v1.Secret]`.
_informers_except_secrets_are_synced() {
    _call_over_loopback admin.conf /readyz/informer-sync && return
    case $answer in
        *': [*v1.Secret]'*) return 0 ;;
        *) return 1 ;;
    esac
}

# _call_over_loopback KUBECONFIG PATH: like call_api.
_call_over_loopback() {
    call_api "$1" --connect-to "$loopback" --max-time "$((2 * SLOWNESS))" "$server$2"
}
