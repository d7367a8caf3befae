# The manifests of the new version and a copy of etcd's data.

include etcd-member own-manifests find-kubeadm render-manifests next-files static-pod pod-root

components='etcd kube-apiserver kube-controller-manager kube-scheduler'
# what runs now, for a rollback: the API server says what an earlier one would lose, and etcd hands over to one of an earlier
# minor
today='etcd-today kube-apiserver-today'

# Write each component's manifest, parts and image into its folder of $place.
write_pods() {
    local component
    find_kubeadm "$version"
    mkdir "$place/manifests"
    write_manifests "$version" "$place/manifests"
    hash_of_manifests "$place/manifests" >"$place/hash"
    for component in $components; do
        [ -e "$place/manifests/$component.yaml" ] || continue
        mkdir -p "$place/$component"
        mv "$place/manifests/$component.yaml" "$place/$component/manifest"
    done
    ! etcd_is_external || write_own_etcd
    read_pods
}

# The same from the manifests that this node had before an upgrade.
take_pods() {
    local component running
    find_endpoint || exit 1
    find_backup "$backup"
    taken_out etc/kubernetes/manifests
    for component in $components; do
        mkdir -p "$place/$component"
        cp "$before/etc/kubernetes/manifests/$component.yaml" "$place/$component/manifest" || exit 1
    done
    rm -r "$before"
    for component in $today; do
        running=$manifests/${component%-today}.yaml
        [ "$component" != etcd-today ] ||
            [ "$(etcd_minor "$(image_of "$place/etcd/manifest")")" != "$(etcd_minor "$(image_of "$running")")" ] || continue
        { mkdir "$place/$component" && cp "$running" "$place/$component/manifest"; } || exit 1
        components="$component $components"
    done
    read_pods
}

# etcd_minor IMAGE: 3.6 of registry.k8s.io/etcd:3.6.8-0
etcd_minor() {
    printf '%s' "${1##*:}" | cut -d . -f 1,2
}

read_pods() {
    local component inside
    for component in $components; do
        inside=$place/$component
        [ -e "$inside/manifest" ] || not_tried "kubeadm $version writes no manifest of $component"
        static_pod "$inside/manifest" "${component%-today}" >"$inside/pod"
        ! grep -q '^unreadable' "$inside/pod" || not_tried "the manifest of $component has a form that is not understood"
        image_of "$inside/manifest" >"$inside/image-name"
        # the copy has one etcd for all objects
        sed -n 's/^word --etcd-servers-overrides=//p' "$inside/pod" | tr ',' '\n' | sed 's/^\/*//; s/#.*//' >>"$place/kept-apart"
        sed -i '/^word --etcd-servers-overrides=/d' "$inside/pod"
    done
    ! grep -q '^word --wal-dir=' "$place/etcd/pod" || not_tried "etcd keeps its log in a folder of its own"
    data_folder=$(volume_path "$place/etcd/pod" etcd-data)
    # shellcheck disable=SC2034 # pod_root uses it
    data_folder=${data_folder:-/var/lib/etcd}
}

# emulate MINOR (1.36): give the argument to the programs, as kubeadm does once it stands in its configuration.
emulate() {
    local component
    for component in kube-apiserver kube-controller-manager kube-scheduler; do
        echo "word --emulated-version=kube=$1" >>"$place/$component/pod"
    done
}

# Print a hash of what the new programs are started with: their command lines, and the files that an administrator lets them
# read. Certificates and kubeconfigs are kubeadm's.
settings_hash() {
    local path
    {
        cat "$place"/*/manifest
        awk '$1 == "volume" && $2 !~ /^(ca-certs|etc-ca-certificates|usr-.*-ca-certificates|k8s-certs|etcd-certs|etcd-data|kubeconfig|flexvolume-dir)$/ {
            sub(/^[^ ]+ [^ ]+ [^ ]+ /, ""); print
        }' "$place"/*/pod | sort -u | while IFS= read -r path; do
            find "$path" -type f -size -1024k -exec sha256sum {} + 2>/dev/null | sort
        done
    } | sha256sum | cut -d ' ' -f 1
}

# tried_before HASH: did a trial with the same settings succeed on this node in the last seven days?
tried_before() {
    local tried
    tried=$(find "$UPGRADE_CP_KEEP/tried-$version${emulated:+-as-$emulated}" -mtime -7 2>/dev/null)
    [ -n "$tried" ] && [ "$(head -n 1 "$tried")" = "$1" ] &&
        say "Tried before, on $(date -u -r "$tried" '+%Y-%m-%d at %H:%M UTC'), with the same settings"
}

etcd_flag() {
    sed -n "s/^ *- [\"']\{0,1\}--$1=\([^\"']*\).*/\1/p" "$manifest" | head -n 1
}

# Restore a snapshot as a cluster of this member alone: the one of this run's backup, or a new one. A rollback is tried on the
# data of this minute: its last trial may come hours after the backup.
copy_data() {
    local run snapshot said peer name
    find_member || fail "$why" "see whether etcd runs on this node, then apply again"
    run=${UPGRADE_CP_KEEP##*/keep-}
    snapshot=/var/backups/upgrade-cp/$(printf '%.8s' "$run")-$version/etcd.db
    if [ -n "$backup" ] || [ ! -e "$snapshot" ]; then
        snapshot=$place/snapshot
        said=$(etcdctl 3000 snapshot save "$snapshot") || fail "etcdctl snapshot save: $said" \
            "see whether etcd is healthy on this node, then apply again"
    fi
    peer=$(etcd_flag initial-advertise-peer-urls)
    name=$(etcd_flag name)
    said=$(timeout 3000 "$member/root/usr/local/bin/etcdutl" snapshot restore "$snapshot" --data-dir "$place/data" \
        --name "$name" --initial-cluster "$name=$peer" --initial-advertise-peer-urls "$peer" 2>&1 </dev/null) ||
        fail "etcdutl snapshot restore: $(printf '%s' "$said" | tail -n 2)" "apply again: a new snapshot is taken"
    rm -f "$place/snapshot"
}
