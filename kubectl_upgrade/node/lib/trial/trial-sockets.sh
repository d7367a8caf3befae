# Keep a trial from using the Unix sockets of the live cluster. A network namespace does not isolate Unix sockets in a component's
# volumes. Konnectivity's, for example, is a tunnel into the live cluster. `trial_dir` is the trial's directory (trial-stages.sh).
# The action defines:
#   not_tried WHY  end the action without a trial

include pod-root yaml

# close_sockets COMPONENT: cover all sockets in its volumes, except for those of the KMS plugins and the signer of service account
# tokens, without which an API server does not start. Its flags stay, so that it still validates its egress configuration.
close_sockets() {
    local root="$trial_dir/$1/root" needed path socket
    if _tunnels_to_etcd "$root$(trial_flag "$1" egress-selector-config-file)"; then
        not_tried "the API server reaches etcd through an egress proxy, which would connect the trial to the live etcd"
    fi
    needed=$(_needed_sockets "$1")
    while read -r _ _ path; do
        find "$root$path" -maxdepth 6 -type s 2>/dev/null
    done <"$trial_dir/$1/mounts" | while IFS= read -r socket; do
        if [ -S "$socket" ] && ! printf '%s\n' "$needed" | grep -Fxq -e "${socket##*/}"; then
            mount --bind /dev/null "$socket" || exit 1
        fi
    done || not_tried "the sockets in the volumes of $1 cannot be isolated"
}

# _needed_sockets COMPONENT: print their file names. Their directories may be spelled in several ways, such as /run and /var/run.
_needed_sockets() {
    local root="$trial_dir/$1/root" path
    {
        trial_flag "$1" service-account-signing-endpoint
        grep -so "unix://[^\"',}[:space:]]*" "$root$(trial_flag "$1" encryption-provider-config)"
    } | while IFS= read -r path; do
        basename "$(readlink -m "$root/${path#unix://}")"
    done
}

# _tunnels_to_etcd FILE: succeed if this EgressSelectorConfiguration sends the traffic to etcd through a proxy.
_tunnels_to_etcd() {
    [ -f "$1" ] && parse_yaml "$1" 'END {
        selections = find(parse(), "egressSelections")
        for (n = 1; n <= size[selections]; n++) {
            selection = items[selections, n]
            if (tolower(get(selection, "name")) == "etcd" && get(selection, "connection/proxyProtocol") ~ /^(GRPC|HTTPConnect)$/) exit 0
        }
        exit 1
    }'
}
