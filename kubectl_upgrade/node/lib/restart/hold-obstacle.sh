# Decide whether this node can hold connections while its API server restarts (connection-hold.sh). It changes nothing.

include static-pod etcd-member apiserver-grace common hold-rules

# lease_key PID: print the key in etcd that makes this API server an endpoint of the Service `kubernetes`.
lease_key() {
    echo "/$(process_flag "$1" etcd-prefix | grep . || echo registry)/masterleases/$(process_flag "$1" advertise-address)" | tr -s /
}

# hold_obstacle [PID]: print why connections cannot be held, or nothing. PID is the API server's, if it is running.
hold_obstacle() {
    local firewall
    if [ ! -e "$etcd_manifest" ]; then
        echo "that requires deleting a key in etcd, and an external etcd is never changed"
    elif ! firewall=$(hold_firewall); then
        echo "$firewall"
    elif [ -n "${1-}" ]; then
        _apiserver_obstacle "$1"
    fi
}

# _apiserver_obstacle PID: print the reason, if any, that follows from this API server's settings or from the leases in etcd.
_apiserver_obstacle() {
    local reconciler key keys why
    reconciler=$(process_flag "$1" endpoint-reconciler-type)
    key=$(lease_key "$1")
    if [ "${reconciler:-lease}" != lease ]; then
        echo "the API server has --endpoint-reconciler-type=$reconciler"
    elif [ "$(apiserver_grace_period)" != 30 ] && [ -z "$(process_flag "$1" shutdown-watch-termination-grace-period)" ]; then
        echo "the API server's manifest sets terminationGracePeriodSeconds, so its shutdown is not shortened"
    elif ! find_member; then
        echo "$why"
    elif ! keys=$(etcdctl 3 get --prefix --keys-only "${key%/*}/"); then
        echo "etcd does not list the API servers' leases: $(last_line "$keys")"
    elif ! printf '%s\n' "$keys" | grep -Fxq "$key"; then
        echo "etcd has no key $key"
    elif keys=$(printf '%s\n' "$keys" | grep '^/' | grep -Fxv "$key"); then
        echo "clients can fail over to another API server, at ${keys##*/}"
    fi
}
