# Verify and restore snapshots of etcd, with whichever binary an image has for that.
#
# registry.k8s.io/etcd has no etcdutl up to 3.5.21-0, nor in 3.6 up to 3.6.4-0. The etcdctl of 3.5 has the same `snapshot status`
# and `snapshot restore`, which also read the snapshots of 3.6. Those 3.6 images include it as etcdctl-3.5.N.

include time-limits

# find_etcdutl DIRECTORY…: print the first binary in these directories, or else on the node's PATH, that restores snapshots.
find_etcdutl() {
    local directory binary
    for directory; do
        if [ -x "$directory/etcdutl" ]; then
            echo "$directory/etcdutl"
            return
        fi
        for binary in etcdctl $(cd "$directory" 2>/dev/null && printf '%s\n' etcdctl-3.* | sort -rV); do
            # The etcdctl of 3.6 prints the help of `snapshot` instead, and exits with 0.
            timeout "$((20 * SLOWNESS))" "$directory/$binary" snapshot restore --help 2>/dev/null </dev/null | grep -q -e --data-dir ||
                continue
            echo "$directory/$binary"
            return
        done
    done
    command -v etcdutl
}

# snapshot_is_intact FILE: does it match the SHA-256 hash that etcd has appended to it?
snapshot_is_intact() {
    [ "$(head -c -32 "$1" | sha256sum | cut -d ' ' -f 1)" = "$(tail -c 32 "$1" | od -An -v -tx1 | tr -d ' \n')" ]
}
