# The API server that a kubeconfig names, as seen from this node.

include common static-pod kubeconfig

# server_of KUBECONFIG: print its server. Returns 1 unless that has the form https://HOST[:PORT].
server_of() {
    kubeconfig_value "$1" server | grep -x -m 1 'https://[][A-Za-z0-9.:-]*'
}

# host_of URL: print the host of https://HOST:PORT, without brackets.
host_of() {
    printf '%s\n' "${1#https://}" | sed 's/:[0-9]*$//; s/[][]//g'
}

# addresses_of HOST: print the IP addresses that it resolves to on this node, one per line.
addresses_of() {
    timeout "$((5 * SLOWNESS))" getent ahosts "$1" </dev/null | cut -d ' ' -f 1 | sort -u
}

# is_local_address HOST: does it resolve to an address of this node? Returns 2 if that is unknown.
is_local_address() {
    local addresses address
    command -v ip >/dev/null || return 2
    addresses=$(addresses_of "$1")
    [ -n "$addresses" ] || return 2
    for address in $addresses; do
        # the routing table also covers 127.0.0.0/8 and virtual IPs on this node
        case $(ip -o route get "$address" 2>/dev/null </dev/null) in "local "*) return 0 ;; esac
    done
    return 1
}

# readyz_of URL: print the answer of that API server's /readyz: ok, or an error.
readyz_of() {
    local pki
    pki=$(certificates_directory)
    curl -q --silent --show-error --noproxy '*' --connect-timeout "$((2 * SLOWNESS))" --max-time "$((4 * SLOWNESS))" --fail \
        --cacert "$pki/ca.crt" --cert "$pki/apiserver-kubelet-client.crt" --key "$pki/apiserver-kubelet-client.key" \
        "$1/readyz" 2>&1 </dev/null | one_line 300
}
