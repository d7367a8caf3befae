# Make clients wait instead of fail while the cluster's only API server restarts.
#
# A firewall rule drops the first packet of each new connection, which the client's kernel repeats. The rule expires within seconds
# unless this action renews it. The API server's lease is deleted from etcd, because it then leaves the endpoints of the Service
# `kubernetes` alone when it stops (RemoveEndpoints in pkg/controlplane/reconcilers/lease.go). Its successor writes a new lease.
#
# These files in the exchange's directory belong to the hold:
#   held       a rule may exist, so remove_exchange looks for it
#   renewing   the background job runs until this file is removed

include hold-obstacle exchange component-processes local-apiserver requests-in-flight apiserver-grace etcd-member exchange-undo
include kubeconfig

# Actions set `hold` if they have the argument hold-connections.
hold='' _hold_job=''
_longest_hold_seconds=120

# hold_connections COMPONENT…: call this immediately before these components are stopped. A failure is only a warning. Clients wait
# from the moment that the rules exist, so everything else is done first.
hold_connections() {
    local pid started='' key='' port required hold_from=-1 obstacle why
    [ -n "$hold" ] || return 0
    pid=$(pids_of kube-apiserver | head -n 1)
    # A revert continues the hold, although the new components may be unable to answer.
    if [ ! -e "$exchange/held" ] && obstacle=$(hold_obstacle "$pid" | grep .); then
        _cannot_hold "$obstacle"
        return 0
    fi
    port=$(secure_port kube-apiserver)
    required=$(iptables_for "$(manifest_flag kube-apiserver advertise-address)")
    # shellcheck disable=SC2046 # a list of words
    stop_all_except_etcd $(printf '%s\n' "$@" | grep -vx kube-apiserver)
    _stop_renewing
    if [ -n "$pid" ]; then
        started=$(process_start "$pid")
        # It still accepts connections during its shutdown delay.
        hold_from=$(($(shutdown_delay "$pid") - 1))
        ! find_member || { key=$(lease_key "$pid") && retry_for 6 0.5 _lease_is_fresh; }
        stop_when_answered "$pid"
    fi
    if [ -n "$key" ] && ! obstacle=$(etcdctl 2 del "$key"); then
        warn "pods may be refused while the API server restarts, because its lease was not deleted: $(last_line "$obstacle")"
    fi
    hold_from=$(($(date +%s) + hold_from))
    if ! obstacle=$(touch "$exchange/held" "$exchange/renewing" 2>&1 && _add_rules "$(_next_expiry)"); then
        remove_hold_rules
        _cannot_hold "$(printf '%s' "$obstacle" | one_line 300)"
        # With an endpoint but no rules, pods would get 403 from the starting server. So let the old one write its lease again.
        [ -z "$key" ] || retry_for 12 0.5 _lease_id >/dev/null
        return 0
    fi
    info "holding new connections to port $port"
    _hold_until_served "$pid" "$started" &
    _hold_job=$!
}

# End the hold, unless that has happened already.
release_connections() {
    _stop_renewing
    [ ! -e "$exchange/held" ] || remove_hold_rules
}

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

# The API server writes its lease every 10 s, with a time to live of 15 s. That must not happen between the deletion and SIGTERM.
# A lease that cannot be read is not worth waiting for.
_lease_is_fresh() {
    local lease left
    lease=$(_lease_id) || return 0
    left=$(json_number ttl "$(etcdctl 2 lease timetolive "$(printf '%x' "$lease")" -w json)")
    [ "${left:-15}" -ge 8 ]
}

_next_expiry() {
    local now
    now=$(date +%s)
    date -u -d "@$(((now > hold_from ? now : hold_from) + 10 + 5 * SLOWNESS))" +%FT%T
}

# _add_rules EXPIRY: add the rules for `port`, or print the error of the `required` command. They apply from `hold_from`, so that
# setting the clock back does not prolong them. The mangle table comes before firewalls and CNIs, which may accept the packet.
_add_rules() {
    local rule iptables error
    rule="-p tcp --dport $port --syn -m time --datestart $(date -u -d "@$hold_from" +%FT%T) --datestop $1"
    rule="$rule -m comment --comment $hold_comment -j DROP"
    for iptables in ip6tables iptables; do
        # The kubelet and the components connect over loopback, and must not wait. Pods in the host's network that use the Service do.
        # shellcheck disable=SC2086 # a list of words
        if error=$("$iptables" -w 2 -t mangle -I INPUT ! -i lo $rule 2>&1); then
            "$iptables" -w 2 -t mangle -I INPUT -i lo -m conntrack --ctstate DNAT --ctorigdstport 443 $rule 2>/dev/null || true
        elif [ "$iptables" = "$required" ]; then
            printf '%s\n' "$error"
            return 1
        fi
    done
}

# _hold_until_served OLD_PID OLD_START: the background job.
_hold_until_served() {
    local began renewed now expiry server='' loopback
    renewed=$(seconds_since_boot)
    began=$((renewed + hold_from + 1 - $(date +%s)))
    while sleep 0.2; do
        [ -e "$exchange/renewing" ] || return 0
        now=$(seconds_since_boot)
        if [ "$((now - began))" -ge "$_longest_hold_seconds" ] ||
            { { [ -z "$2" ] || [ "$(process_start "$1")" != "$2" ]; } && _can_serve_clients; }; then
            break
        elif [ "$((now - renewed))" -ge 5 ]; then
            measure_slowness
            expiry=$(_next_expiry)
            { owner_is_running "$exchange" && _add_rules "$expiry"; } || break
            remove_hold_rules "$expiry"
            renewed=$now
        fi
    done
    remove_hold_rules
    info "new connections are accepted again"
}

# A starting API server answers 403 until it has read the RBAC objects, and 404 or 503 until it knows all APIs. /readyz covers that,
# but also waits for default objects, which an existing cluster has already, and for the watch caches and the cache of all Secrets.
# Until those are filled, the server reads from etcd, and answers watches and expensive lists with 429 and Retry-After. Sets
# `server` to the URL of this node's API server, unless it is set.
_can_serve_clients() {
    local code answer pending
    [ -n "$(pids_named kube-apiserver)" ] || return 1
    [ -n "${server-}" ] || { server=$(local_apiserver 2>/dev/null); loopback=$(over_loopback); }
    _call_over_loopback kubelet.conf /readyz && return
    pending=$(printf '%s\n' "$answer" | sed -n 's/^\[-\]\([^ ]*\) .*/\1/p')
    ! printf '%s\n' "$pending" | grep -Fxqv -e informer-sync -e poststarthook/rbac/bootstrap-roles \
        -e poststarthook/scheduling/bootstrap-system-priority-classes -e poststarthook/storage-readiness || return 1
    case $pending in *informer-sync*) ;; *) return 0 ;; esac
    _call_over_loopback admin.conf /readyz/informer-sync || case $answer in *': [*v1.Secret]'*) ;; *) return 1 ;; esac
}

# _call_over_loopback KUBECONFIG PATH: like call_api.
_call_over_loopback() {
    call_api "$1" --connect-to "$loopback" --max-time "$((2 * SLOWNESS))" "$server$2"
}
