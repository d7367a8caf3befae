# Restore files from the backup that was made before an upgrade.
# A backup is a directory below `backups` with the files kubernetes.tar and SHA256SUMS.

include etcd-external etcd-member

# find_backup NAME: set `backup_dir` to the directory of this backup. Fails the action unless its checksums are correct.
find_backup() {
    local output
    check_argument BACKUP "$1" "[0-9a-f]{8}-v$version_pattern"
    backup_dir=$backups/$1
    output=$(cd "$backup_dir" 2>&1 && sha256sum --check --strict --quiet SHA256SUMS 2>&1) ||
        fail "the backup $backup_dir is missing or damaged: $(printf '%s' "$output" | head -n 1)" \
            "this node cannot be rolled back without it; restore it from a copy, then apply again"
}

# extract_backup PATH…: extract these files from the backup in `backup_dir` into a directory of the run, and set `extracted` to that
# directory. The paths have no leading slash.
extract_backup() {
    extracted=$UPGRADE_CP_KEEP/before
    { rm -rf "$extracted" && (umask 077 && mkdir "$extracted") &&
        tar --extract --file "$backup_dir/kubernetes.tar" --directory "$extracted" "$@"; } ||
        fail "cannot extract $* from $backup_dir" "$fix_error_above"
    [ ! -e /sys/fs/selinux/enforce ] || _copy_selinux_labels
}

# Extracted files inherit the label of the run's directory, and would keep it when they are moved. Give each the label of the file
# that it replaces, or else of its directory. Backups have no labels.
_copy_selinux_labels() {
    local file reference
    find "$extracted" -type f | while IFS= read -r file; do
        reference=${file#"$extracted"}
        [ -e "$reference" ] || reference=${reference%/*}
        chcon --reference="$reference" "$file" || warn "${file#"$extracted"} may get a wrong SELinux label: run restorecon on it afterwards"
    done
}

# Fail the action if etcd has moved since the backup in `extracted` was made. A rollback keeps etcd's data, so the restored API server
# must use the etcd that has them now. The old endpoints may be dead, or worse, serve outdated data.
_require_same_etcd() {
    local gone fix="upgrade to a later patch instead, or see \`kubectl upgrade-cp explain guides/recovery\`; this node was not changed"
    if [ -e "$extracted$etcd_manifest" ]; then
        if etcd_is_external; then
            fail "this node's etcd member was removed after the backup" "$fix"
        fi
        return 0
    fi
    etcd_is_external || fail "an etcd member was added to this node after the backup" "$fix"
    gone=$(etcd_endpoints "$extracted$manifests/kube-apiserver.yaml" | grep -Fxv -e "$(etcd_endpoints "$manifests/kube-apiserver.yaml")")
    [ -z "$gone" ] ||
        fail "the API server in the backup uses etcd endpoints that the running one does not: $(echo "$gone" | paste -s -d ' ')" "$fix"
}

# extract_control_plane BACKUP PIN PATH…: extract kubeadm's manifests and these files. PIN is empty, or names the tag with which etcd
# runs instead of the backup's (etcd=3.6.11-0).
extract_control_plane() {
    local pin="$2" file
    find_backup "$1"
    shift 2
    [ -z "$pin" ] || check_argument PIN "$pin" 'etcd=3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}'
    extract_backup --wildcards "${manifests#/}/*.yaml" "$@"
    # Other static pods are not rolled back.
    for file in "$extracted$manifests"/*.yaml; do
        case ${file##*/} in etcd.yaml | kube-apiserver.yaml | kube-controller-manager.yaml | kube-scheduler.yaml) ;; *) rm "$file" ;; esac
    done
    _require_same_etcd
    [ -z "$pin" ] || set_manifest_tag etcd "${pin#etcd=}" "$extracted$etcd_manifest" ||
        fail "cannot set etcd's image in the manifest from $backup_dir" "$fix_disk_space"
}
