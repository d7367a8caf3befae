# The snapshot from which a copy is restored. In `prepare`, the trial leaves its snapshot to the forecast on the same node, so that the
# live etcd sends only one. helper.sh deletes that file when the node is released. `trial_dir` is the trial's directory (trial-stages.sh).

include etcd-member

# UPGRADE_CP_SNAPSHOT tells the later stages what to do with this file: `keep` writes it, and `use` reads and then deletes it. If
# the variable is unset, the snapshot is private to the action.
shared_snapshot=$UPGRADE_CP_KEEP/trial-snapshot

# Let the next stages save their snapshot outside the private disk, and keep it.
share_snapshot() {
    rm -f "$shared_snapshot"
    export UPGRADE_CP_SNAPSHOT=keep
}

# Let the next stages use up the shared snapshot, if it is recent enough to stand for the cluster's pods.
use_shared_snapshot() {
    if [ -n "$(find "$shared_snapshot" -mmin -30 2>/dev/null)" ]; then
        export UPGRADE_CP_SNAPSHOT=use
    else
        rm -f "$shared_snapshot"
    fi
}

# Set `snapshot` to the file, and take the snapshot unless a shared one is used. If that fails, set `output` to the error and return 1.
take_snapshot() {
    snapshot=$trial_dir/snapshot
    [ -z "${UPGRADE_CP_SNAPSHOT-}" ] || snapshot=$shared_snapshot
    if [ "${UPGRADE_CP_SNAPSHOT-}" = use ]; then
        info "using the trial's snapshot of etcd"
    else
        info "taking a snapshot of etcd"
        output=$(etcdctl 3000 snapshot save "$snapshot")
    fi
}

# Call this when the snapshot has been restored.
discard_snapshot() {
    rm -f "$trial_dir/snapshot"
    [ "${UPGRADE_CP_SNAPSHOT-}" != use ] || rm -f "$shared_snapshot"
}
