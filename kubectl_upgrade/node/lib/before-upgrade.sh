# Restore files from a backup that was made before an upgrade.

# find_backup NAME: set `backup` to its folder, after comparing its checksums.
find_backup() {
    local said
    argument BACKUP "$1" "[0-9a-f]{8}-v$version_pattern"
    backup=/var/backups/upgrade-cp/$1
    said=$(cd "$backup" 2>&1 && sha256sum --check --strict --quiet SHA256SUMS 2>&1) ||
        fail "the backup $backup is not as it was written: $(printf '%s' "$said" | head -n 1)" \
            "without it this node does not go back: see what happened to it, then apply again"
}

# taken_out PATH…: extract these files of the backup into a folder of the run's, and set `before` to it.
taken_out() {
    before=$UPGRADE_CP_KEEP/before
    { rm -rf "$before" && (umask 077 && mkdir "$before") && tar --extract --file "$backup/kubernetes.tar" --directory "$before" "$@"; } ||
        fail "cannot take $* out of $backup" "read tar's words above, then apply again"
}

# take_out_control_plane BACKUP PIN PATH…: extract kubeadm's manifests and these files. PIN is empty, or names the tag with
# which etcd runs instead of the backup's (etcd=3.6.11-0).
take_out_control_plane() {
    local pin file
    find_backup "$1"
    pin=$2
    shift 2
    [ -z "$pin" ] || argument PIN "$pin" 'etcd=3\.[0-9]{1,3}\.[0-9]{1,3}-[0-9]{1,3}'
    taken_out --wildcards 'etc/kubernetes/manifests/*.yaml' "$@"
    # pods that are none of kubeadm's are their owner's
    for file in "$before/etc/kubernetes/manifests"/*.yaml; do
        case ${file##*/} in etcd.yaml | kube-apiserver.yaml | kube-controller-manager.yaml | kube-scheduler.yaml) ;; *) rm "$file" ;; esac
    done
    [ -z "$pin" ] || sed -i "s#\(image: .*etcd:\)[^\"' ]*#\1${pin#etcd=}#" "$before/etc/kubernetes/manifests/etcd.yaml"
}

# put_back PATH: replace today's file by the one from the backup in one go; return 1 when they are the same.
put_back() {
    local new
    ! cmp -s "$before/$1" "/$1" || return 1
    new=/etc/kubernetes/.upgrade-cp-new
    case $1 in etc/kubernetes/*) ;; *) new=/$1.upgrade-cp ;; esac
    { cp --preserve=all "$before/$1" "$new" && flush "$new" && mv "$new" "/$1" && flush "/${1%/*}"; } ||
        fail "cannot write /$1" "make room on the disk of this node, then apply again"
}
