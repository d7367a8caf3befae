# etcd members that run on this node without kubeadm, as systemd services or static pods. A worker has no client certificate
# for them, so they are queried at their peer URLs with the local member's own peer certificate.

include etcd-member

# Print /proc/PID of each such member; the functions below take that as PROCESS. Processes of users' sessions and of pods that a
# drain moves do not count, nor do etcd's proxies.
etcd_services() {
    # shellcheck disable=SC2034 # keeps find_member from changing those of the caller
    local process member why etcd_url etcd_bin static_pods=yes
    # kubeadm's member is a static pod too, so others can only be told from it if it is found
    if ! find_member && [ -e "$etcd_manifest" ]; then
        static_pods=
    fi
    for process in $(etcd_processes); do
        [ "$process" != "$member" ] || continue
        if grep -qs kubepods "$process/cgroup"; then
            # only static pods have a UID without dashes
            { [ -n "$static_pods" ] && grep -Eqs 'pod[0-9a-f]{32}' "$process/cgroup"; } || continue
        fi
        if grep -qs /user.slice/ "$process/cgroup" && [ "$(stat -c %u "$process")" != 0 ]; then
            continue
        fi
        tr '\0' '\n' 2>/dev/null <"$process/cmdline" | grep -Exq 'grpc-proxy|gateway' || echo "$process"
    done
}

# _service_option PROCESS NAME: as etcd_option; but with a configuration file, etcd ignores flags and environment.
_service_option() {
    local file
    file=$(etcd_option "$1" config-file)
    case $file:$2 in
        :*) etcd_option "$1" "$2" ;;
        *:peer-*) sed -n "/^peer-transport-security:/,/^[a-z]/ s/^  *${2#peer-}: *//p" "$(_path_in "$1" "$file")" ;;
        *) sed -n "s/^$2: *//p" "$(_path_in "$1" "$file")" ;;
    esac 2>/dev/null | sed "s/ *#.*//" | tr -d "\"'"
}

# _path_in PROCESS PATH: print how we reach a file that the process names; it may run in a container.
_path_in() {
    case $2 in '') ;; /*) echo "$1/root$2" ;; *) echo "$1/cwd/$2" ;; esac
}

# service_url PROCESS: print its peer URL.
service_url() {
    { _service_option "$1" initial-advertise-peer-urls && _service_option "$1" listen-peer-urls && echo http://localhost:2380; } |
        grep -Eo '^https?://[][A-Za-z0-9.:_-]+' | head -n 1
}

# _query_peer PROCESS URL: as query_member, with that member's peer credentials. Without a CA, etcd does not verify its peers either.
_query_peer() {
    local etcd_ca etcd_cert etcd_key kind=peer-client
    [ -n "$(_service_option "$1" "$kind-cert-file")" ] || kind=peer
    etcd_ca=$(_path_in "$1" "$(_service_option "$1" peer-trusted-ca-file)")
    etcd_cert=$(_path_in "$1" "$(_service_option "$1" "$kind-cert-file")")
    etcd_key=$(_path_in "$1" "$(_service_option "$1" "$kind-key-file")")
    # The peer port offers HTTP/2, but then expects gRPC.
    if [ -n "$etcd_ca" ]; then query_member "$2" --http1.1; else query_member "$2" --http1.1 --insecure; fi
}

# voting_peers PROCESS: print the peer URL of every voting member of its cluster, its own too; nothing if it does not answer.
voting_peers() {
    # The response is [{"id":1,"peerURLs":["https://192.0.2.11:2380"],…},…]. tr puts each member on its own line.
    _query_peer "$1" "$(service_url "$1")/members" | tr '}' '\n' | sed -n '/"isLearner":true/d; s/.*"peerURLs":\["\([^"]*\)".*/\1/p'
}

# peer_is_healthy PROCESS URL: succeed if the member at this peer URL is healthy. Members poll this path on each other, and it does
# a linearizable read, as /health does.
peer_is_healthy() {
    _query_peer "$1" "$2/downgrade/enabled" >/dev/null
}
