# Find out whether this node holds the endpoint's virtual IP, and what manages it.

include common endpoint static-pod

# Print the address of the endpoint in admin.conf if it is a virtual IP on an interface of this node. The API server's own
# address does not count, nor does an address on lo, which all nodes have at once (BGP, direct server return).
held_virtual_ip() (
    host=$(server_of /etc/kubernetes/admin.conf 2>/dev/null) || exit 1
    advertised=$(manifest_flag kube-apiserver advertise-address)
    for address in $(addresses_of "$(host_of "$host")"); do
        if [ "$address" != "$advertised" ] && is_assigned "$address"; then echo "$address" && exit; fi
    done
    exit 1
)

# is_assigned ADDRESS: is it on an interface other than lo?
is_assigned() {
    ip -o address show to "$1" 2>/dev/null </dev/null | awk '$2 != "lo" { found = 1 } END { exit !found }'
}

# Print the manifests of static pods that run kube-vip or keepalived.
virtual_ip_manifests() {
    local file
    for file in "$manifests"/*; do
        if [ -f "$file" ] && static_pod "$file" '' | grep -Eq '^image .*(kube-vip|keepalived)'; then
            echo "$file"
        fi
    done
}

keepalived_runs() {
    [ "$(systemctl show keepalived --property=SubState --value 2>/dev/null </dev/null)" = running ]
}

# Print what can be stopped to move the address, on one line: `kube-vip.yaml`, `keepalived.service`.
virtual_ip_managers() {
    {
        virtual_ip_manifests | sed 's,.*/,,'
        if keepalived_runs; then
            echo keepalived.service
        fi
    } | paste -s -d ' '
}

# has_kube_vip_option PID VARIABLE FLAG: was kube-vip started with this option, and with a value other than false?
has_kube_vip_option() {
    cat "/proc/$1/environ" "/proc/$1/cmdline" 2>/dev/null | tr '\0' '\n' | grep -E "^($2=|--$3(=|\$))" | grep -Eviq '=(false|f|0|)$'
}

# Does kube-vip on this node announce the control plane's address with BGP, whether or not the API server is running? The process is
# inspected, because it may belong to a static pod or to a DaemonSet. Versions before v1.2.0 ignore the health check's variable.
announces_without_health_check() {
    local pid health_check=control_plane_health_check_address
    for pid in $(pids_named kube-vip); do
        if ! has_kube_vip_option "$pid" bgp_enable bgp || ! has_kube_vip_option "$pid" cp_enable controlplane; then continue; fi
        has_kube_vip_option "$pid" "$health_check" controlPlaneHealthCheckAddress && grep -qsF "$health_check" "/proc/$pid/exe" || return 0
    done
    return 1
}
