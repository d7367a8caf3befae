# The etcd member on this node, and how to ask it with its own etcdctl.

include certificates-folder

manifest=/etc/kubernetes/manifests/etcd.yaml
etcd_pki=$(certificates_folder)/etcd

# Is this process the node's own etcd? It has to be in the node's network, and run as the user that the manifest names,
# root by default. A process in any pod may be called etcd, and its etcdctl would be run as root.
_is_the_machines() {
    local user
    user=$(sed -n 's/^ *runAsUser: *\([0-9]\{1,10\}\)$/\1/p' "$manifest" | head -n 1)
    [ "$(readlink "$1/ns/net")" = "$(readlink /proc/self/ns/net)" ] &&
        [ "$(awk '$1 == "Uid:" { print $2, $3, $4 }' "$1/status" 2>/dev/null)" = "${user:-0} ${user:-0} ${user:-0}" ]
}

_advertises() {
    tr '\0' '\n' <"$1/cmdline" 2>/dev/null | grep -Fq -- "--advertise-client-urls=$url"
}

# Set `member` (/proc/PID) and `url`; or set `why` and return 1. Other etcds may run on the node (a network plugin's, a
# nested cluster's): the right one advertises the address in the manifest.
find_member() {
    local comm name process
    member=
    why="no $manifest on this node"
    [ -e "$manifest" ] || return 1
    url=$(sed -n 's/^ *- --advertise-client-urls=\([^,]*\).*/\1/p' "$manifest" | head -n 1)
    why="no --advertise-client-urls in $manifest"
    [ -n "$url" ] || return 1
    for comm in /proc/[0-9]*/comm; do
        { read -r name <"$comm"; } 2>/dev/null || continue
        process=${comm%/comm}
        if [ "$name" = etcd ] && _advertises "$process" && _is_the_machines "$process"; then
            why="two etcd processes advertise $url"
            [ -z "$member" ] || return 1
            member=$process
        fi
    done
    # shellcheck disable=SC2034 # for the caller
    why="etcd is not running: no process advertises $url"
    [ -n "$member" ]
}

# SECONDS WORDS…: the member's own etcdctl, at this member
etcdctl() {
    limit=$1
    shift
    timeout "$limit" "$member/root/usr/local/bin/etcdctl" --endpoints "$url" --dial-timeout 3s \
        --cacert "$etcd_pki/ca.crt" --cert "$etcd_pki/healthcheck-client.crt" --key "$etcd_pki/healthcheck-client.key" "$@" </dev/null 2>&1
}

# ask_member URL [OPTION…]: what a member answers at an address like https://10.0.0.2:2379/metrics. Fails unless it answers well.
ask_member() {
    curl -q --silent --fail --noproxy '*' --connect-timeout 2 --max-time 4 --cacert "$etcd_pki/ca.crt" \
        --cert "$etcd_pki/healthcheck-client.crt" --key "$etcd_pki/healthcheck-client.key" "$@" 2>/dev/null </dev/null
}

# number KEY TEXT: the number that stands there in JSON
number() {
    printf '%s' "$2" | sed -n "s/.*\"$1\":\([0-9][0-9]*\).*/\1/p" | head -n 1
}
