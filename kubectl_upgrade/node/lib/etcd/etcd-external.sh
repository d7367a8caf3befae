# An external etcd, reached with the endpoints and credentials of this node's API server.

include etcd-member etcd-snapshot static-pod

etcd_is_external() {
    [ ! -e "$etcd_manifest" ]
}

# etcd_endpoints MANIFEST: print the endpoints in an API server's manifest, one on each line.
etcd_endpoints() {
    manifest_flag kube-apiserver etcd-servers "$1" | tr ',' '\n'
}

# use_credentials_of MANIFEST: let `etcdctl` and `query_member` connect as that API server does. Sets `etcd_ca`, `etcd_cert` and
# `etcd_key` to the paths of its CA, client certificate and key.
use_credentials_of() {
    etcd_ca=$(manifest_flag kube-apiserver etcd-cafile "$1")
    etcd_cert=$(manifest_flag kube-apiserver etcd-certfile "$1")
    etcd_key=$(manifest_flag kube-apiserver etcd-keyfile "$1")
}

# find_external_member MANIFEST: set `etcd_url`, `etcd_version`, `database_mib` and `in_use_mib`; or set `why` and return 1. A follower
# is preferred, because a snapshot would slow the leader down.
find_external_member() {
    local url found
    use_credentials_of "$1"
    # Each endpoint that answers prints `IS_LEADER MIB MIB_IN_USE VERSION URL`, so followers sort first.
    found=$(etcd_endpoints "$1" | while read -r url; do
        query_member "$url/metrics" | URL=$url awk '
            $1 == "etcd_server_is_leader" { leader = $2 }
            $1 == "etcd_mvcc_db_total_size_in_bytes" { size = int($2 / 1048576) + 1 }
            $1 == "etcd_mvcc_db_total_size_in_use_in_bytes" { in_use = int($2 / 1048576) + 1 }
            /^etcd_server_version[{]/ { split($1, quoted, "\""); version = quoted[2] }
            END { if (size && version ~ /^3[.][0-9]+[.][0-9]+$/) print leader + 0, size, in_use ? in_use : size, version, ENVIRON["URL"] }'
    done | sort -n | head -n 1)
    # shellcheck disable=SC2034 # for the caller
    why="no endpoint in --etcd-servers answers at /metrics with the API server's credentials"
    # shellcheck disable=SC2034 # for the caller
    read -r _ database_mib in_use_mib etcd_version etcd_url <<END
$found
END
    [ -n "$etcd_url" ]
}

# installed_etcd VERSION: print the directory of the etcd on PATH. Fails unless that has the same minor version, has etcdctl beside
# it, and a binary that restores snapshots is available.
installed_etcd() {
    local binary directory
    binary=$(command -v etcd) || return
    directory=${binary%/*}
    [ -x "$directory/etcdctl" ] || return
    find_etcdutl "$directory" >/dev/null || return
    timeout "$((5 * SLOWNESS))" "$directory/etcd" --version 2>/dev/null </dev/null |
        grep -Fq "etcd Version: $(etcd_minor "$1")." || return
    echo "$directory"
}
