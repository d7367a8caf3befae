# Stop an API server as soon as it has answered its last request, instead of after a fixed time (apiserver-grace.sh).
#
# Its metrics count the requests in flight, without watches, and it serves them during its shutdown. But it closes its port, and
# accepts no new request on any established connection. So the connection is opened before SIGTERM, and its TLS handshake is completed
# afterwards: curl waits for the CA certificate. If that does not work, the fixed time applies.

include apiserver-grace exchange-undo kubeconfig local-apiserver

# stop_when_answered PID: start a background job that sends the second SIGTERM once this API server has answered its requests. Call
# it shortly before stop_apiserver, which sends the first. Sets `awaited_apiserver` to PID, so that stop_apiserver sends no second
# one.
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

# Succeed as soon as the API server has closed its port and has no other request in flight. All other clients are waiting meanwhile,
# so the limit is only the default timeout of a webhook.
#
# The pipeline's first part prints the CA certificate once the port is closed. curl has connected by then, reads the certificate
# from descriptor 5, and requests /metrics up to 200 times on that connection. In each response, awk adds up lines such as this one,
# and judges the sum at the first other metric that follows them:
#   apiserver_flowcontrol_current_executing_requests{flow_schema="exempt",priority_level="exempt"} 1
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
