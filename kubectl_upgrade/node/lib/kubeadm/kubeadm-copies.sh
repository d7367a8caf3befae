# The copies of etcd's data and of the manifests that kubeadm leaves on a control plane. A copy belongs to this run only if it has
# appeared while the run's own kubeadm was running. Those of an attempt that a reboot has interrupted are not recorded, and stay.

_kubeadm_tmp=/etc/kubernetes/tmp

# Print the name of each copy, such as kubeadm-backup-etcd-2026-03-01-10-15-00.
kubeadm_copies() {
    find "$_kubeadm_tmp/" -mindepth 1 -maxdepth 1 -type d -printf '%f\n' 2>/dev/null |
        grep -Ex 'kubeadm-backup-(etcd|manifests)-?[0-9-]+'
}

# record_kubeadm_copies BEFORE: record the new copies as this run's. BEFORE is what kubeadm_copies printed before kubeadm started.
record_kubeadm_copies() {
    kubeadm_copies | grep -Fxv -e "$1" >>"$UPGRADE_CP_KEEP/kubeadm-copies"
}

# Print the path of each recorded copy that still exists.
own_kubeadm_copies() {
    kubeadm_copies | grep -Fxs -f "$UPGRADE_CP_KEEP/kubeadm-copies" 2>/dev/null | sed "s,^,$_kubeadm_tmp/,"
}

forget_kubeadm_copies() {
    rm -f "$UPGRADE_CP_KEEP/kubeadm-copies"
}
