# The kube-proxy that runs on this node.

include common

# kube_proxy_mode: print the mode that the process reports, or `unknown`. Fails if no kube-proxy runs.
# Its mounted ConfigMap says neither that nor its address, because it may have been edited since the process started.
kube_proxy_mode() {
    local address
    [ -n "$(pids_named kube-proxy)" ] || return 1
    _mode_at 127.0.0.1:10249 && return
    for address in $(_proxy_addresses); do
        _mode_at "$address" && return
    done
    echo unknown
}

# Print the addresses at which kube-proxy listens, except for the health checks of Services, which have higher ports.
_proxy_addresses() {
    timeout "$((5 * SLOWNESS))" ss -Hltnp 'sport < :30000' </dev/null 2>/dev/null |
        awk '/"kube-proxy"/ && ++found <= 3 { sub(/^(\*|0\.0\.0\.0):/, "127.0.0.1:", $4); print $4 }'
}

# _mode_at HOST:PORT: print the mode that kube-proxy's metrics server reports at this address. Returns 1 for any other answer.
_mode_at() {
    curl -q --silent --fail --globoff --noproxy '*' --max-time "$((2 * SLOWNESS))" "http://$1/proxyMode" </dev/null 2>/dev/null |
        head -c 20 | grep -m 1 -xE 'iptables|ipvs|nftables'
}
