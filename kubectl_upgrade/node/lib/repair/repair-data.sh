# Replace the data of this node's etcd member.
#
# With kubeadm's manifest, a member that starts without data creates a new, empty cluster. So the new data is completed in $staging,
# next to the old data, and both are renamed only while a systemd drop-in, $kubelet_hold, keeps the kubelet from starting, even
# after a reboot. The manifest is never changed. Loading this file sets `data_dir`, `member_name` and `peer_url` from it.

include etcd-member repair repair-database repair-member repair-ports

# prepare-etcd-repair copies these from etcd's image.
tools=$UPGRADE_CP_KEEP/etcd-tools
snapshot=$UPGRADE_CP_KEEP/snapshot.db
require_etcd_manifest
staging=$data_dir/upgrade-cp-new

# on_node SETTING: print a setting of etcd's manifest (--NAME=VALUE, NAME=VALUE or VALUE), with a path in the container replaced by
# the same file's path on the node.
on_node() {
    local value="${1#*=}" path=''
    case $value in /*) path=$(host_path etcd "$value") ;; esac
    printf '%s\n' "${1%"$value"}${path:-$value}"
}

# exec_etcd --NAME=VALUE…: replace this shell with etcd, with the flags and the environment of its manifest. These flags override
# both.
exec_etcd() {
    local word extra overridden
    set -- "$@" --log-outputs=stderr --enable-log-rotation=false
    extra=$#
    # etcd refuses to start if a setting is both a flag and a variable. So turn each --data-dir=… into the pattern ^ETCD_DATA_DIR=,
    # with which those variables are omitted below.
    overridden=$(printf '%s\n' "$@" | sed 's/^--/^ETCD_/; s/=.*/=/' | tr 'a-z-' 'A-Z_')
    set -- "$@" "$tools/etcd"
    while IFS= read -r word; do set -- "$@" "$(on_node "$word")"; done <<WORDS
$(manifest_value etcd word | sed 1d)
WORDS
    # Move our own flags from the start of the list to its end, where they override those of the manifest.
    while [ "$extra" -gt 0 ]; do
        set -- "$@" "$1"
        shift
        extra=$((extra - 1))
    done
    # Export the variables instead of passing them to env, whose arguments would appear in audit logs.
    while IFS= read -r word; do [ -z "$word" ] || export "${word?}"; done <<VARIABLES
$(manifest_environment etcd | grep -v -e "$overridden" | while IFS= read -r word; do on_node "$word"; done)
VARIABLES
    exec "$@" </dev/null
}

# peer_curl URL [OPTION…]: like etcd_curl, with the certificates of this member as a peer.
peer_curl() {
    local etcd_ca etcd_cert etcd_key
    etcd_ca=$(on_node "$(manifest_flag etcd peer-trusted-ca-file)")
    etcd_cert=$(on_node "$(manifest_flag etcd peer-client-cert-file | grep . || manifest_flag etcd peer-cert-file)")
    etcd_key=$(on_node "$(manifest_flag etcd peer-client-key-file | grep . || manifest_flag etcd peer-key-file)")
    # The peer port offers HTTP/2, but serves only gRPC with it.
    etcd_curl "$@" --fail --http1.1
}

# Print --initial-cluster for a cluster of this member alone.
own_initial_cluster() {
    echo "$member_name=$peer_url" | sed "s/,/,$member_name=/g"
}

# restore_snapshot DIRECTORY REVISION: create the data of a new cluster, with this member alone and at that revision. All earlier
# revisions count as compacted, so that every client lists its objects again. The token determines the cluster's ID.
restore_snapshot() {
    local output revision
    revision=$(database_revision "$snapshot") || fail "the snapshot $snapshot is missing or damaged" "$fix_plan_again"
    # copy-etcd-data has verified the hash, unless the file is a member's database, which has none.
    output=$("$tools/etcdutl" snapshot restore "$snapshot" --data-dir "$1" --skip-hash-check --name "$member_name" \
        --initial-cluster "$(own_initial_cluster)" --initial-advertise-peer-urls "$peer_url" \
        --initial-cluster-token "repair-$(cat /proc/sys/kernel/random/uuid)" \
        --bump-revision "$(($2 - revision))" --mark-compacted 2>&1 </dev/null) ||
        fail "etcdutl snapshot restore: $(printf '%s\n' "$output" | error_summary)" "$fix_error_above"
    [ "$(database_revision "$1/member/snap/db" || echo 0)" -ge "$2" ] ||
        fail "the restored data does not have the revision $2" "use an image of etcd 3.5.10 or later, then $fix_plan_again"
}

# Succeed if no etcd process is found, and nothing holds the lock on its database. find_member also fails if it finds two processes,
# but then leaves `member` set.
etcd_is_stopped() {
    ! find_member && [ -z "$member" ] && { [ ! -e "$data_dir/member/snap/db" ] || flock -n "$data_dir/member/snap/db" true; }
}

require_stopped() {
    if [ ! -e "$kubelet_hold" ] || [ "$(kubelet_property MainPID)" != 0 ] || ! (etcd_is_stopped); then
        fail "the kubelet or etcd was started on this node during the repair, so its data was not replaced" "$fix_plan_again"
    fi
}

is_staged() {
    [ -e "$UPGRADE_CP_KEEP/data-staged" ]
}

# Flush the new data to disk, and record that it is complete. From then on, a new attempt only finishes the replacement.
mark_staged() {
    local user
    user=$(manifest_value etcd user)
    { chown -R "${user:-0}" "$staging/member" && find "$staging" -exec sync -d {} + && flush "$data_dir"; } || fail_to_write "$staging"
    # A later restore has to exceed this revision, even if every database is lost by then.
    make_repair_records
    { database_revision "$staging/member/snap/db" >"$repair_records/revision.new" &&
        commit_file "$repair_records/revision.new" "$repair_records/revision"; } || fail_to_write "$repair_records/revision"
    save_state data-staged </dev/null
}

# Rename the old data to member.before-repair-TIME, move the new data into place, and start the kubelet. It is safe to call this
# again.
start_with_staged_data() {
    local old
    if [ -e "$staging/member" ]; then
        require_stopped
        if [ -e "$data_dir/member" ]; then
            old=$data_dir/member.before-repair-$(date -u +%Y%m%dT%H%M%S)
            if [ -n "$(find "$data_dir/member" -type l)" ]; then
                warn "the previous etcd data uses symbolic links, but all new data is in $data_dir"
            fi
            commit_file "$data_dir/member" "$old" || fail "cannot rename $data_dir/member" "$fix_error_above"
            warn "the previous etcd data is kept in $old; delete it when you no longer need it"
        fi
        commit_file "$staging/member" "$data_dir/member" || fail "cannot rename $staging/member" "$fix_error_above"
    fi
    [ -d "$data_dir/member/wal" ] || fail "the new data in $data_dir has disappeared, so the kubelet stays stopped" "$fix_plan_again"
    { flush "$data_dir" && rm -rf "$staging" "$kubelet_hold" && flush "${kubelet_hold%/*}" &&
        systemctl daemon-reload && systemctl start kubelet; } ||
        fail "cannot start the kubelet" "see journalctl -u kubelet on this node, then apply again"
}
