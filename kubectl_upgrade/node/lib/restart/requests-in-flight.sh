# Stop an API server as soon as it has answered its last request, instead of after a fixed time (apiserver-grace.sh).
#
# Its metrics count the requests in flight, without watches, and it serves them during its shutdown. But it closes its port, and
# accepts no new request on any established connection. So the connection is opened before SIGTERM, and its TLS handshake is completed
# afterwards: curl waits for the CA certificate. If that does not work, the fixed time applies.

include apiserver-grace exchange-undo kubeconfig local-apiserver

# stop_when_answered PID: call it shortly before stop_apiserver. A background job sends the second SIGTERM.
stop_when_answered() {
    find_apiserver "$1" >/dev/null || return 0
    awaited_apiserver=$1
    if _await_answers; then
        info "the old API server has answered its requests"
        # A response and its audit event are written just after the request has left the count. Batches of events are sent now.
        if _batches_audit_events; then sleep "$((2 * SLOWNESS))"; else sleep 0.1; fi
        [ "$(process_start "$1")" != "$apiserver_start" ] || kill -TERM "$1"
    else
        shorten_grace 2
    fi &
}

# All other clients are waiting, so the limit is the default timeout of a webhook.
# shellcheck disable=SC2016 # an awk program
_await_answers() {
    local limit="$((10 + SLOWNESS))"
    { retry_for_exactly "$limit" 0.1 _port_is_closed && kubeconfig_pem /etc/kubernetes/admin.conf certificate-authority; } | {
        curl_as /etc/kubernetes/admin.conf --cacert /dev/fd/5 --connect-to "$(over_loopback)" --max-time "$limit" --fail --fail-early \
            --no-buffer "$(local_apiserver 2>/dev/null)/metrics?[1-200]"
    } 5<&0 | timeout "$limit" awk '
        /^apiserver_flowcontrol_current_(executing|inqueue)_requests/ { requests += $NF }
        /^apiserver_flowcontrol_current_/ || /^#/ || !requests { next }
        # the request for these metrics is one of them
        requests == 1 { answered = 1; exit }
        { requests = 0; system("sleep 0.1") }
        END { exit !answered }
    '
}

_port_is_closed() {
    local listeners
    listeners=$(pids_listening kube-apiserver "$apiserver_port") && [ -z "$listeners" ]
}

_batches_audit_events() {
    [ "$(process_flag "$apiserver_pid" audit-log-mode)" = batch ] || [ -n "$(process_flag "$apiserver_pid" audit-webhook-config-file)" ]
}
