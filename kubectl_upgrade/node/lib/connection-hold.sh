# Make clients wait instead of fail while the cluster's only API server restarts.
#
# A firewall rule drops the first packet of each new connection, which the client's kernel repeats. The rule expires within seconds
# unless this action renews it. The API server's lease is deleted from etcd, because it then leaves the endpoints of the Service
# `kubernetes` alone when it stops (RemoveEndpoints in pkg/controlplane/reconcilers/lease.go). Its successor writes a new lease.
#
# These files in the exchange's directory belong to the hold:
#   held       a rule may exist, so remove_exchange looks for it
#   renewing   the background job runs until this file is removed

include hold-obstacle exchange component-processes local-apiserver requests-in-flight

# Actions set `hold` if they have the argument hold-connections.
hold='' _hold_job=''
_longest_hold_seconds=120

# Call this immediately before the API server is stopped. A failure is only a warning.
hold_connections() {
    local pid started port hold_from obstacle why
    [ -n "$hold" ] || return 0
    pid=$(pids_of kube-apiserver | head -n 1)
    # A revert continues the hold, although the new components may be unable to answer.
    if [ ! -e "$exchange/held" ] && obstacle=$(hold_obstacle "$pid" | grep .); then
        _cannot_hold "$obstacle"
        return 0
    fi
    _stop_renewing
    port=$(secure_port kube-apiserver) started='' hold_from=-1
    if [ -n "$pid" ]; then
        started=$(process_start "$pid")
        ! find_member || retry_for 6 0.5 _lease_is_fresh "$pid"
        stop_when_answered "$pid"
        # It still accepts connections during its shutdown delay.
        hold_from=$(($(shutdown_delay "$pid") - 1))
    fi
    hold_from=$(($(date +%s) + hold_from))
    if ! obstacle=$(touch "$exchange/held" "$exchange/renewing" 2>&1 && _renew_rules); then
        remove_hold_rules
        _cannot_hold "$(printf '%s' "$obstacle" | one_line 300)"
        return 0
    fi
    if [ -n "$pid" ] && [ -n "$member" ] && ! obstacle=$(etcdctl 2 del "$(lease_key "$pid")"); then
        warn "pods may be refused while the API server restarts, because its lease was not deleted: $(last_line "$obstacle")"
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

# _lease_is_fresh PID: the API server writes its lease every 10 s, with a time to live of 15 s. That must not happen between the
# deletion and SIGTERM. A lease that cannot be read is not worth waiting for.
_lease_is_fresh() {
    local lease left
    lease=$(json_number lease "$(etcdctl 2 get "$(lease_key "$1")" -w json)")
    [ -n "$lease" ] || return 0
    left=$(json_number ttl "$(etcdctl 2 lease timetolive "$(printf '%x' "$lease")" -w json)")
    [ "${left:-15}" -ge 8 ]
}

# Replace the rules for `port` with ones that expire later, or print the error. They apply from `hold_from`, so that setting the
# clock back does not prolong them. The mangle table comes before the rules of firewalls and CNIs, which may accept the packet.
_renew_rules() {
    local now expires rule required iptables error
    now=$(date +%s)
    expires=$(date -u -d "@$(((now > hold_from ? now : hold_from) + 10 + 5 * SLOWNESS))" +%FT%T)
    rule="-p tcp --dport $port --syn -m time --datestart $(date -u -d "@$hold_from" +%FT%T) --datestop $expires"
    rule="$rule -m comment --comment $hold_comment -j DROP"
    required=$(iptables_for "$(manifest_flag kube-apiserver advertise-address)")
    for iptables in iptables ip6tables; do
        # The kubelet and the components connect over loopback, and must not wait. Pods in the host's network that use the Service do.
        # shellcheck disable=SC2086 # a list of words
        if error=$("$iptables" -w 2 -t mangle -I INPUT ! -i lo $rule 2>&1); then
            "$iptables" -w 2 -t mangle -I INPUT -i lo -m conntrack --ctstate DNAT --ctorigdstport 443 $rule 2>/dev/null
        elif [ "$iptables" = "$required" ]; then
            printf '%s\n' "$error"
            return 1
        fi
    done
    remove_hold_rules "$expires"
}

# _hold_until_served OLD_PID OLD_START: the background job.
_hold_until_served() {
    local began renewed now
    renewed=$(seconds_since_boot)
    began=$((renewed + hold_from + 1 - $(date +%s)))
    while sleep 0.1; do
        [ -e "$exchange/renewing" ] || return 0
        now=$(seconds_since_boot)
        if [ "$((now - began))" -ge "$_longest_hold_seconds" ] ||
            { { [ -z "$2" ] || [ "$(process_start "$1")" != "$2" ]; } && _can_serve_clients; }; then
            break
        elif [ "$((now - renewed))" -ge 5 ]; then
            measure_slowness
            { owner_is_running "$exchange" && _renew_rules; } || break
            renewed=$now
        fi
    done
    remove_hold_rules
    info "new connections are accepted again"
}

# A starting API server answers 403 until it has read the RBAC objects, and 404 or 503 until it knows all APIs. /readyz covers that,
# but also waits for two things that clients do not need: default objects, which an existing cluster has already, and the cache of
# all Secrets, without which the server reads them from etcd.
_can_serve_clients() {
    local code answer pending
    [ -n "$(pids_named kube-apiserver)" ] || return 1
    _call_over_loopback kubelet.conf /readyz && return
    pending=$(printf '%s\n' "$answer" | sed -n 's/^\[-\]\([^ ]*\) .*/\1/p')
    ! printf '%s\n' "$pending" | grep -Fxqv -e informer-sync -e poststarthook/rbac/bootstrap-roles \
        -e poststarthook/scheduling/bootstrap-system-priority-classes || return 1
    case $pending in *informer-sync*) ;; *) return 0 ;; esac
    _call_over_loopback admin.conf /readyz/informer-sync || case $answer in *': [*v1.Secret]'*) ;; *) return 1 ;; esac
}

# _call_over_loopback KUBECONFIG PATH: like call_api.
_call_over_loopback() {
    call_api "$1" --connect-to "$(over_loopback)" --max-time "$((2 * SLOWNESS))" "$(local_apiserver 2>/dev/null)$2"
}
