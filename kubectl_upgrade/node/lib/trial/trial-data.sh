# The manifests that a trial starts, and its copy of a stacked etcd's data.
# The action sets `version` to the version that is tried, `backup` to the name of a rollback's backup or to nothing, and
# `emulated` to the minor to emulate or to nothing.
# It also defines:
#   not_tried WHY  end the action without a trial

include error-logs etcd-external etcd-snapshot trial-external-etcd find-kubeadm render-manifests node-copy static-pod pod-root
include backup-files configuration-files etcd-member trial-snapshot

# The components that the trial starts from a manifest. trial-external-etcd.sh starts the copy of an external etcd.
components=$kubernetes_components
etcd_is_external || components="etcd $components"
# A rollback also starts what runs now: the API server tells what the earlier one would lose, and etcd converts the copy for its
# earlier minor.
today='etcd-today kube-apiserver-today'

# Put the manifest that kubeadm writes for each component into its directory in $trial_dir.
render_pods() {
    local component
    find_kubeadm "$version"
    mkdir "$trial_dir/manifests"
    write_manifests "$version" "$trial_dir/manifests"
    hash_of_manifests "$trial_dir/manifests" >"$trial_dir/hash"
    for component in $components; do
        add_pod "$component" "$trial_dir/manifests/$component.yaml"
    done
}

# The same with the manifests from the backup. Adds the running versions that the trial also starts to `components`.
extract_pods() {
    local component
    find_endpoint || exit 1
    extract_control_plane "$backup" ''
    for component in $components; do
        add_pod "$component" "$extracted$manifests/$component.yaml"
    done
    rm -r "$extracted"
    add_pod kube-apiserver-today "$manifests/kube-apiserver.yaml"
    components="kube-apiserver-today $components"
    if ! etcd_is_external && [ "$(etcd_minor "$(manifest_tag etcd)")" != "$(copy_etcd_minor)" ]; then
        add_pod etcd-today "$etcd_manifest"
        components="etcd-today $components"
    fi
}

# Print the minor of the etcd that serves the copy.
copy_etcd_minor() {
    etcd_minor "$(manifest_tag etcd "$trial_dir/etcd/manifest")"
}

# add_pod COMPONENT MANIFEST: write `manifest`, `image-name` and `pod` (see static_pod) into the component's directory.
add_pod() {
    local directory="$trial_dir/$1"
    [ -e "$2" ] || not_tried "$version has no manifest of $1"
    { mkdir "$directory" && cp "$2" "$directory/manifest"; } || not_tried "cannot write $directory"
    static_pod "$2" "${1%-today}" >"$directory/pod"
    if grep -q '^unreadable' "$directory/pod"; then
        not_tried "the manifest of $1 cannot be parsed"
    fi
    if grep -q '^word --wal-dir=' "$directory/pod"; then
        not_tried "etcd keeps its write-ahead log in a separate directory"
    fi
    manifest_image "${1%-today}" "$2" >"$directory/image-name"
    # The copy has one etcd for all objects. So remove the flag, whose entries read `GROUP/RESOURCE#SERVERS`, and list those
    # resources in the file kept-apart.
    sed -n 's/^word --etcd-servers-overrides=//p' "$directory/pod" | tr ',' '\n' | sed 's/^\/*//; s/#.*//' >>"$trial_dir/kept-apart"
    sed -i '/^word --etcd-servers-overrides=/d' "$directory/pod"
    if etcd_is_external; then
        sed -i "s,^word --etcd-servers=.*,word --etcd-servers=$private_etcd_url," "$directory/pod"
    fi
}

# add_emulation_flags MINOR (1.36): give the components the flag, as kubeadm does once it is in its configuration.
add_emulation_flags() {
    local component
    for component in $kubernetes_components; do
        echo "word --emulated-version=kube=$1" >>"$trial_dir/$component/pod"
    done
}

# Print a hash of what the components start with: their manifests and configuration files. The latter are listed in $trial_dir/files.
settings_hash() {
    local component
    for component in $components; do configuration_files <"$trial_dir/$component/pod"; done | sort -u | hash_files >"$trial_dir/files"
    cat "$trial_dir"/*/manifest "$trial_dir/files" | sha256sum | cut -d ' ' -f 1
}

# tried_before HASH: did a trial with the same settings succeed on this node in the last seven days?
tried_before() {
    local tried
    tried=$(find "$UPGRADE_CP_KEEP/tried-$version${emulated:+-as-$emulated}" -mtime -7 2>/dev/null)
    [ -n "$tried" ] && [ "$(head -n 1 "$tried")" = "$1" ] &&
        report_tried "the same settings passed on $(date -u -r "$tried" '+%Y-%m-%d at %H:%M UTC')"
}

# Restore a snapshot into $trial_dir/data, as a cluster of this member alone. It uses the snapshot in this run's backup, unless
# there is none or `new_snapshot` is set: a forecast, or a rollback's last trial, may come hours after the backup.
copy_data() {
    local snapshot output peer name etcdutl new_bin
    find_member || fail "$why" "check that etcd runs on this node, then apply again"
    new_bin=$trial_dir/etcd/image$(cat "$trial_dir/etcd/binaries")
    [ -x "$new_bin/etcdctl" ] ||
        fail "the image $(cat "$trial_dir/etcd/image-name") has no etcdctl, which is needed to check etcd's health" \
            "use an image that has etcdctl next to etcd, then apply again; nothing was changed"
    etcdutl=$(find_etcdutl "$etcd_bin" "$new_bin") ||
        not_tried "etcd's images have no binary that restores a snapshot; install etcdutl in /usr/local/bin on this node"
    snapshot=$backups/$short_run_id-$version/etcd.db
    if [ -n "$new_snapshot" ] || [ ! -e "$snapshot" ]; then
        take_snapshot || fail "etcdctl snapshot save: $output" "check that etcd is healthy on this node, then apply again"
    fi
    peer=$(manifest_flag etcd initial-advertise-peer-urls)
    name=$(manifest_flag etcd name)
    output=$(with_timeout 3000 "$etcdutl" snapshot restore "$snapshot" --data-dir "$trial_dir/data" \
        --name "$name" --initial-cluster "$name=$peer" --initial-advertise-peer-urls "$peer" 2>&1 </dev/null) ||
        fail "${etcdutl##*/} snapshot restore: $(printf '%s' "$output" | tail -n 2 | omit_records)" "apply again to take a new snapshot"
    discard_snapshot
}
