# Repeat a command that needs the API after an outage. The only API server of a busy node can restart at any time.

include kubeconfig kubelet-api

# Does the API server that the kubelet uses answer /readyz successfully?
_api_is_ready() {
    local answer why
    if lacks_client_certificate /etc/kubernetes/kubelet.conf; then
        kubectl_as_kubelet get --raw=/readyz >/dev/null
    else
        kubelet_api /readyz
    fi
}

# retry_after_api_outage COMMAND…: run a command that is safe to repeat, and return its last exit code. After a failure, wait up to
# 5 minutes in total for the API. If the API is ready, the command is repeated only once: an outage may just have ended.
retry_after_api_outage() {
    local deadline exit_code repeated=''
    "$@" && return
    exit_code=$?
    [ -n "$(kubeconfig_value /etc/kubernetes/kubelet.conf server)" ] || return "$exit_code"
    set_deadline 300
    while before_deadline; do
        if _api_is_ready; then
            [ -z "$repeated" ] || break
            repeated=yes
        else
            info "waiting for the API server"
            retry_for "$((deadline - wait_clock))" 3 _api_is_ready || break
        fi
        info "the API server is ready; trying again"
        "$@" && return
        exit_code=$?
    done
    return "$exit_code"
}
