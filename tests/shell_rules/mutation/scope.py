"""The scripts that are mutated, and the test file that has to notice it."""

# test file -> scripts by their path on a node. Function names after a path restrict the mutants to those functions.
SCOPE = {
    "test_quorum.py": ["lib/etcd-quorum.sh", "lib/before-stop.sh"],
    "test_atomic_writes.py": ["lib/files.sh"],
    "test_exchange.py": ["lib/exchange.sh", "lib/exchange-undo.sh"],
    "test_one_restart.py": ["lib/one-restart.sh", "lib/interrupted-restart.sh", "actions/end-replacement.sh"],
    "test_confirm_configuration.py": ["lib/confirm-configuration.sh"],
    "test_suspension.py": ["lib/suspension.sh"],
    "test_kubelet_revert.py": ["lib/kubelet-revert.sh"],
    "test_containerd_guard.py": ["lib/containerd-guard.sh"],
    "test_backup_files.py": ["lib/backup-files.sh"],
    "test_backup_deletion.py": [
        "actions/remove-backups.sh",
        "actions/remove-leftovers.sh",
        "lib/on-demand-backups.sh",
        "lib/repair-copies.sh",
    ],
    "test_cleanup.py": ["actions/clean-up.sh", "lib/kubeadm-copies.sh"],
    "test_image_removal.py": ["lib/image-removal.sh"],
    "test_checksums.py": [
        "actions/backup-etcd.sh is_saved commit_backup",
        "actions/fetch-containerd.sh",
        "lib/binary.sh download_verified fetch_binary",
        "lib/containerd-release.sh is_fetched",
        "lib/etcd-snapshot.sh snapshot_is_intact",
    ],
    "test_watch.py": ["lib/watch.sh"],
    "test_watchdog.py": ["lib/watchdog.sh"],
}
