# This node's etcd member and its data, whether or not it runs or has quorum. Prints nothing on a node without a stacked etcd.

include common etcd-member repair-database repair-member static-pod

# Does the database file lack both of two keys that every kubeadm cluster has? Unlike member_is_empty, this needs neither a
# running member nor the API server's manifest.
database_is_empty() {
    timeout "$((10 * SLOWNESS))" grep -qaF -e /configmaps/kube-system/kubeadm-config \
        -e /clusterrolebindings/kubeadm:kubelet-bootstrap "$member_dir/snap/db"
    [ "$?" = 1 ]
}

# Print `backup-revision REVISION NAME` for the etcd snapshots of the three newest backups.
print_backup_revisions() {
    local directory revision
    find /var/backups/upgrade-cp -maxdepth 2 -name etcd.db -printf '%T@ %h\n' 2>/dev/null |
        sort -rn | head -n 3 | while read -r _ directory; do
            if revision=$(database_revision "$directory/etcd.db"); then
                echo "backup-revision $revision ${directory##*/}"
            fi
        done
}

[ -e "$etcd_manifest" ] || exit 0
read_etcd_manifest || die "$etcd_manifest does not specify etcd's name, peer URL and data directory"
echo "peer-url ${peer_url%%,*}"
echo "client-url $(manifest_flag etcd advertise-client-urls | cut -d , -f 1)"
echo "tag $(manifest_tag etcd)"
manifest_flag etcd initial-cluster | tr ',' '\n' | sed 's/^/initial-member /'
unsupported_settings | sed 's/^/unsupported /'

echo "directory $member_dir"
ls "$member_dir"/wal/*.wal >/dev/null 2>&1 || echo "no-log yes"
if database=$(read_database "$member_dir/snap/db"); then
    echo "$database" | grep -E '^(revision|removed) '
    echo "bytes $(stat -L -c %s "$member_dir/snap/db")"
elif [ -f "$member_dir/snap/db" ]; then
    stat -L -c 'unreadable %s %Y' "$member_dir/snap/db"
fi
read_identity "$member_dir"
members=$(echo "$database" | grep '^member ')
quorum=
if member_answers; then
    echo "status $(printf '%s\n' "$status" | tail -n 1)"
    # A wrong --etcd-prefix on one node must not make one member of several look empty.
    if member_is_empty && { [ "$(echo "$members" | wc -l)" = 1 ] || database_is_empty; }; then echo "empty yes"; fi
    if member_has_quorum; then
        quorum=yes
        echo "alarms $(printf '%s\n' "$alarms" | tail -n 1)"
        if listed=$(list_members); then
            members=$listed
        fi
    elif peers=$(query_member "${peer_url%%,*}/members" --http1.1); then
        printf 'peers %s\n' "$peers"
    fi
elif [ -n "$database" ] && database_is_empty; then
    echo "empty yes"
fi
# A member that crash-loops has already exited again.
if [ -n "$member" ] && [ -e "$member/exe" ]; then
    echo "running yes"
fi
# These take time, and matter only for a restore. An empty cluster's quorum does not count.
if [ -z "$quorum" ] || [ "$(echo "$members" | wc -l)" = 1 ]; then print_backup_revisions; fi
if [ -z "$quorum" ] && [ -n "$database" ]; then
    echo "written $(last_write "$member_dir/snap/db")"
fi
echo "$members"
